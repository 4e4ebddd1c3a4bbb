// Code generated from the exported names of commit cb0c885. DO NOT EDIT.

// Package released uses every exported name of an earlier version. It has to compile with every later one.
package released

import (
	distlock "github.com/lilith/distlock"
	redlock "github.com/lilith/distlock/redlock"
	redis "github.com/redis/go-redis/v9"
)

func useRedlock() {
	var _ func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) = redlock.New
}
