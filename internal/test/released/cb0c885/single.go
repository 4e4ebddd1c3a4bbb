// Code generated from the exported names of commit cb0c885. DO NOT EDIT.

// Package released uses every exported name of an earlier version. It has to compile with every later one.
package released

import (
	distlock "github.com/lilith/distlock"
	single "github.com/lilith/distlock/single"
	redis "github.com/redis/go-redis/v9"
)

func useSingle() {
	var _ func(client redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) = single.New
}
