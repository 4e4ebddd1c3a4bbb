//go:build integration

package situations_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestALoginMayTakeLongerThanNodeTimeout(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		d.do("ACL", "SETUSER", "app", "on", ">token", "~*", "&*", "+@all")
		fetch := func(ctx context.Context) (string, string, error) {
			select {
			case <-time.After(500 * time.Millisecond):
				return "app", "token", nil
			case <-ctx.Done():
				return "", "", ctx.Err()
			}
		}
		cfg := distlock.Config{NodeTimeout: 100 * time.Millisecond, MaxRetryDelay: 200 * time.Millisecond}
		mustLock(t, d.locker(t, cfg, clientOptions{CredentialsProviderContext: fetch}), "report")
	})
}

func TestACandidateOutlivesAPasswordRotation(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		d.do("ACL", "SETUSER", "app", "on", ">old", "~*", "&*", "+@all")
		leader := mustLock(t, d.locker(t, patientConfig(), clientOptions{}), "leader")
		var password atomic.Value
		password.Store("old")
		options := clientOptions{CredentialsProviderContext: func(context.Context) (string, string, error) {
			return "app", password.Load().(string), nil
		}}
		cfg, ctx := patientConfig(), boundedContext(t)
		cfg.MaxRetryDelay = 100 * time.Millisecond
		waits := logWaits(&cfg)
		var rejections atomic.Int64
		cfg.Trace.Attempt = func(e distlock.Event) {
			if e.Err != nil && !isHeld(e.Err) {
				rejections.Add(1)
			}
		}
		standby := d.locker(t, cfg, options)
		result := inBackground(func() error { return standby.Lead(ctx, "leader", noWork) })
		await(t, "the candidate waits", func() bool { return waits.is("leader", distlock.ErrHeld) })

		d.do("ACL", "SETUSER", "app", "resetpass", ">new")
		d.do("CLIENT", "KILL", "USER", "app")
		await(t, "rejections", func() bool { return rejections.Load() >= 3 || len(result) > 0 })
		err := d.locker(t, patientConfig(), options).Lead(ctx, "leader", noWork)
		require.ErrorIs(t, err, distlock.ErrRejected, "a candidate that has never logged in")
		password.Store("new")
		require.NoError(t, leader.Release(ctx))
		require.NoError(t, <-result)
	})
}

// During a rotation, open connections work and new ones are refused, so any request may fail alone.
func TestOnceOutlivesRefusedLoginsBetweenItsRequests(t *testing.T) {
	onKinds(t, []string{"plain", "redlock"}, func(t *testing.T, d *deployment) {
		dial := d.via(func(master string) string {
			var inspections atomic.Int64
			return redistest.NewFilter(t, master, func(request []string, forward func([]string) string) string {
				if slices.Contains(request, scripts.Inspect.SHA()) && inspections.Add(1) <= 3 {
					return "-WRONGPASS invalid username-password pair\r\n"
				}
				return forward(request)
			})
		})
		l := d.locker(t, patientConfig(), clientOptions{Dialer: dial})
		ran, err := l.Once(boundedContext(t), "report", time.Hour, noWork)
		require.NoError(t, err)
		require.True(t, ran)
	})
}
