//go:build integration

package gocronlock_test

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

func TestARunKeepsItsLockWhenRedisRestartsEmpty(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	instance := func() gocron.Locker {
		locker, err := single.New(server.Client(), distlock.Config{})
		require.NoError(t, err)
		t.Cleanup(func() { redistest.Close(t, locker) })
		return gocronlock.New(locker, time.Hour)
	}
	run, err := instance().Lock(background, "job")
	require.NoError(t, err)

	server.Kill()
	server.Restart()
	other := instance()
	_, err = other.Lock(background, "job")
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.NoError(t, run.Unlock(background))
	_, err = other.Lock(background, "job")
	require.ErrorIs(t, err, distlock.ErrCompleted)
}
