// Package timeouts tests how long calls and leases last while servers hang, fail or are far away. It
// uses the public API and the real go-redis on virtual time, so it can assert the bounds that
// distlock.Config and internal/retry/timeout.go state. It has only tests.
package timeouts
