//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// serverWithout returns a server that refuses a command in the given way, and a client that meets the refusal.
func serverWithout(t *testing.T, command, how string) (*redistest.Server, *redis.Client) {
	if how == "renamed" {
		server := redistest.Start(t, append([]string{"--rename-command", command, "hidden"}, durable...)...)
		return server, server.Client()
	}
	server := redistest.Start(t, durable...)
	if how == "denied" {
		server.Do("ACL", "SETUSER", "default", "-"+command)
		return server, server.Client()
	}
	// No script may call UNSUBSCRIBE, which takes any number of arguments.
	return server, redistest.NewClient(t, rewriting(t, server, "('"+command+"'", "('UNSUBSCRIBE'"))
}

// useEachFeature returns the errors of calls that use all scripts.
func useEachFeature(l *distlock.Locker) (errs []error) {
	for i, kind := range []distlock.Option{distlock.WithPermits(1), distlock.WithPermits(2), distlock.WithShared()} {
		key := fmt.Sprint("k", i)
		h, err := l.TryAcquire(background, key, kind, distlock.WithTTL(time.Minute))
		if errs = append(errs, err); err == nil {
			errs = append(errs, h.Extend(background, time.Hour), second(l.Inspect(background, key)),
				second(l.List(background, key)), h.Release(background))
		}
	}
	if h, err := l.TryAcquire(background, "job"); err == nil {
		errs = append(errs, h.Complete(background, time.Hour))
	}
	return errs
}

func TestEachRefusedCommandIsNamedWithItsRemedy(t *testing.T) {
	inParallel(t, []string{"renamed", "not in scripts", "denied"}, func(t *testing.T, how string) {
		for command := range strings.FieldsSeq("GET SET DEL EXISTS PTTL PEXPIRE TIME INFO ZADD ZREM ZRANGE ZSCORE PUBLISH") {
			t.Run(command, func(t *testing.T) {
				_, client := serverWithout(t, command, how)
				remedy := `(needs?|the command|accept) ` + command + `\b`
				if how == "denied" {
					remedy = `ACL SETUSER .* \+` + strings.ToLower(command)
				}
				cfg := patientConfig()
				if command == "INFO" {
					cfg.RestartGuard = cfg.TTL
				}
				rejections := 0
				for _, err := range useEachFeature(newLocker(t, cfg, client)) {
					if err != nil {
						require.ErrorIs(t, err, distlock.ErrRejected)
						require.Regexp(t, remedy, err.Error())
						rejections++
					}
				}
				require.Equal(t, command == "PUBLISH" || command == "ZREM", rejections == 0, "whether a lone holder can do without it")
				findings := findingsOf(t, cfg, client)
				require.Regexp(t, remedy, findings)
				require.NotContains(t, findings, "server's log")
			})
		}
	})
}

func TestTheFailoverGuardNamesItsRefusedCommand(t *testing.T) {
	t.Parallel()
	for command, remedy := range map[string]string{
		"TIME": "the failover guard and fencing tokens need TIME.*appendfsync always.*only then leave the guard out.*NoFencing",
		"INFO": "FailoverGuard need INFO.*appendfsync always.*only then leave the guard out",
		"GET":  "all locks need the command GET",
	} {
		_, client := serverWithout(t, command, "renamed")
		require.Regexp(t, remedy, tryOnce(newLocker(t, guardedConfig(), client), "k"))
		require.Regexp(t, remedy, findingsOf(t, guardedConfig(), client))
	}
}

func TestListNamesARefusedCommandOrDoesWithoutIt(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"SCAN", "TYPE", "STRLEN"} {
		_, client := serverWithout(t, command, "renamed")
		l := newLocker(t, patientConfig(), client)
		mustLock(t, l, "job")
		if entries, err := l.List(background, "j"); command == "SCAN" {
			require.ErrorContains(t, err, "listings need the command SCAN")
			require.Contains(t, findingsOf(t, patientConfig(), client), "listings need the command SCAN")
		} else {
			require.Len(t, entries, 1)
		}
	}
}

func TestWithNoFencingNoCallNeedsTheServersClock(t *testing.T) {
	t.Parallel()
	server, client := serverWithout(t, "TIME", "not in scripts")
	cfg, waits := patientConfig(), make(chan struct{}, 1000)
	cfg.NoFencing, cfg.Trace = true, &distlock.Trace{Waiting: func(distlock.Event) { waits <- struct{}{} }}
	cfg.RetryDelay, cfg.MaxRetryDelay = 0, 0
	holder, waiter := newLocker(t, cfg, client), newLocker(t, cfg, client)
	for _, err := range useEachFeature(holder) {
		require.NoError(t, err)
	}
	h, got := mustLock(t, holder, "contended"), make(chan error)
	go func() { got <- second(waiter.WaitForLock(background, "contended", time.Minute)) }()
	<-waits
	require.NoError(t, h.Release(background))
	require.NoError(t, <-got)

	addReplica(t, server)
	findings := findingsOf(t, cfg, client)
	require.Regexp(t, "waiters poll.*accept TIME", findings)
	require.NotContains(t, findings, "FailoverGuard", "that would not work either")
}

func TestAProcessThatMayNotSetExpiriesBlocksNoOtherForEver(t *testing.T) {
	t.Parallel()
	server, cfg := redistest.Start(t), distlock.Config{NodeTimeout: 10 * time.Second}
	server.Do("ACL", "SETUSER", "app", "on", ">secret", "allkeys", "+@all", "-pexpire")
	client := closedAfterCheck(t, redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "app", Password: "secret"}))
	restricted, other := newLocker(t, cfg, client), newLocker(t, cfg, server.Client())
	require.ErrorIs(t, restricted.Do(background, "k", noWork, distlock.WithShared()), distlock.ErrRejected)
	require.NoError(t, lockOnce(other, "k"))

	read := make(chan error)
	require.NoError(t, restricted.Do(background, "k", func(context.Context) error { // Its release would reserve the lock.
		go func() {
			read <- other.Do(background, "k", noWork, distlock.WithShared(), distlock.WithWait(time.Minute))
		}()
		server.Await(func() bool { return server.Do("EXISTS", scripts.ReadersKey("k")) == int64(1) })
		return nil
	}))
	require.NoError(t, <-read)
}
