// Package migration has only tests. They try the rows of docs/migration.md with the real libraries, beside
// distlock on a real server.
package migration
