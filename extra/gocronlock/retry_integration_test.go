//go:build integration

package gocronlock_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

func TestARotatingPasswordNeitherSkipsNorRepeatsARun(t *testing.T) {
	server := redistest.Start(t)
	setPassword := func(password string) {
		server.Do("ACL", "SETUSER", "app", "on", "resetpass", ">"+password, "~*", "&*", "+@all")
		server.Do("CLIENT", "KILL", "USER", "app")
	}
	restoreAfterRejection := func(e distlock.Event) {
		if errors.Is(e.Err, distlock.ErrRejected) {
			setPassword("known")
		}
	}
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "app", Password: "known"})
	t.Cleanup(func() { _ = client.Close() })
	locker, err := single.New(client, distlock.Config{
		NoRecovery: true, // The server has just started.
		Trace:      &distlock.Trace{GaveUp: restoreAfterRejection, Released: restoreAfterRejection},
	})
	require.NoError(t, err)
	defer redistest.Close(t, locker)
	l := gocronlock.New(locker, time.Hour)

	setPassword("unknown")
	run, err := l.Lock(background, "job")
	require.NoError(t, err)
	setPassword("unknown")
	require.NoError(t, run.Unlock(background))
	_, err = l.Lock(background, "job")
	require.ErrorIs(t, err, distlock.ErrCompleted)
}
