package backend

// Package distlock stores functions here that other packages of the library need and users do not, as package log does
// for log/slog. Their types are made of those of package distlock, which this package cannot import. Call them through
// package assemble, which restores the types.
var (
	NewLocker             any // makes a Locker of a Store
	PublicVote            any // converts a Vote to that of package distlock
	ConfigMajorityTimeout any // returns the Limits.MajorityTimeout for a Config and a TTL
	ListAny               any // is Locker.List, but also takes an empty prefix
)
