package backend

// Package distlock stores functions here that other packages of the library need and users do not, as package log does
// for log/slog. Their types are made of those of package distlock, which this package cannot import. Call them through
// package assemble, which restores the types.
var NewLocker, PublicVote, ConfigPatience any
