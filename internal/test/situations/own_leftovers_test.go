//go:build integration

package situations_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
)

// An outage breaks each connection that sends a request about leftoverKey.
type outage struct {
	on           atomic.Bool
	executeFirst bool     // each server executes the first request, and only the answer is lost
	reached      sync.Map // when the first request came, by the server's address
}

func (o *outage) wasReachedAfter(limit time.Time) bool {
	for _, first := range o.reached.Range {
		if first.(time.Time).After(limit) {
			return true
		}
	}
	return false
}

const leftoverKey = "monthly-report"

type outageConn struct {
	net.Conn
	*outage
}

func (c outageConn) Write(request []byte) (int, error) {
	if !c.on.Load() || !bytes.Contains(request, []byte(leftoverKey)) {
		return c.Conn.Write(request)
	}
	if _, again := c.reached.LoadOrStore(c.RemoteAddr().String(), time.Now()); c.executeFirst && !again {
		_, _ = c.Conn.Write(request)
		_, _ = c.Read(make([]byte, 1))
	}
	_ = c.Close()
	return 0, io.ErrUnexpectedEOF
}

func TestALockerDoesNotTakeItsLeftoverForAnOwner(t *testing.T) {
	inParallel(t, []string{"acquire", "release", "hand-over"}, func(t *testing.T, failed string) {
		for _, kind := range []string{"plain", "redlock", "Cluster"} {
			t.Run(kind, func(t *testing.T) {
				t.Parallel()
				testOwnLeftover(t, startDeployment(t, kind, false), failed)
			})
		}
	})
}

func testOwnLeftover(t *testing.T, d *deployment, failed string) {
	network := &outage{executeFirst: failed != "release"}
	cfg := patientConfig()
	cfg.RetryDelay, cfg.MaxRetryDelay, cfg.NoWakeups = never, never, true
	waits := logWaits(&cfg)
	dial := wrapConns(func(c net.Conn) net.Conn { return outageConn{c, network} })
	l := d.locker(t, cfg, clientOptions{Dialer: dial})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	h := mustLock(t, l, "warm-up") // the servers cache the scripts
	result := waits.startWaiter(ctx, t, l, "warm-up")
	require.NoError(t, errors.Join(h.Release(ctx), <-result))

	call, began := func() error { return tryOnce(l, leftoverKey) }, time.Now()
	if failed != "acquire" {
		h = mustLock(t, l, leftoverKey)
		call = func() error { return h.Release(ctx) }
	}
	if failed == "hand-over" {
		result = waits.startWaiter(ctx, t, l, leftoverKey)
	}
	network.on.Store(true)
	require.ErrorIs(t, call(), distlock.ErrUnavailable)
	if failed == "hand-over" {
		cancel()
		require.Error(t, <-result)
		if copies(leftoverKey, d.masters...) == 0 && network.wasReachedAfter(began.Add(100*time.Millisecond)) {
			t.Skip("the machine was so slow that the lease was too old for a hand-over")
		}
	}
	time.Sleep(time.Second) // the clean-up backs off, so that the next attempt comes first
	require.Positive(t, copies(leftoverKey, d.masters...), "the leftover")
	network.on.Store(false)

	require.NoError(t, whenAvailable(func() error { return second(l.TryAcquire(background, leftoverKey)) }))
	require.ErrorIs(t, tryOnce(l, leftoverKey), distlock.ErrHeld, "a lease of the same Locker is no leftover")
}

// The servers execute the first attempts after their callers have given up. The test is not
// parallel because it keeps the processors busy.
func TestABurstAfterAPauseMeetsNoOwner(t *testing.T) {
	d := startDeployment(t, "redlock", false)
	l := d.locker(t, distlock.Config{TTL: time.Hour}, clientOptions{})
	mustLock(t, l, "warm-up") // the servers cache the script
	thaw := freeze(t, d.masters...)
	var firstAttempts sync.WaitGroup
	var calls errgroup.Group
	for i := range 1000 {
		firstAttempts.Add(1)
		calls.Go(func() error {
			attempt := func() error { return second(l.TryAcquire(background, fmt.Sprint("order:", i))) }
			_ = attempt()
			firstAttempts.Done()
			return whenAvailable(attempt)
		})
	}
	firstAttempts.Wait()
	thaw()
	require.NoError(t, calls.Wait())
}
