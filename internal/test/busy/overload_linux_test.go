//go:build integration && long

package busy_test

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// Twenty programs, each with a client of its own, overload one server.
const (
	fleetSize       = 20
	overloadSeconds = 10
)

// An overload is a limit of the server, and the calls a second that arrive at it. Without a limit, the callers run out of CPU.
type overload struct {
	name     string
	requests int     // a second, of any kind; 0: no limit
	cpu      float64 // the share of one processor; 0: no limit
	calls    int
}

var overloads = []overload{
	{name: "few_requests", requests: 1000, calls: 1000},
	{name: "little_cpu", cpu: 0.03, calls: 3000},
	{name: "busy_callers", calls: 50_000},
}

// The test prints the table of design/costs.md. Where CPU is the limit, the winner depends on the machine. So the library
// has to win only under a limit of requests, and must not collapse on a server with little CPU.
func TestTwentyLockersOverloadOneServer(t *testing.T) {
	for _, o := range overloads {
		t.Run(o.name, func(t *testing.T) {
			plain, library := o.play(t, plainSide), o.play(t, librarySide)
			t.Logf("of %d calls a second, the plain lock served %d, and the library %d", o.calls, plain, library)
			switch {
			case o.requests > 0:
				require.Greater(t, library, plain)
			case o.cpu > 0:
				require.Greater(t, library, plain/10)
			}
		})
	}
}

// play returns how many calls a second were served.
func (o overload) play(t *testing.T, side side) int {
	server := redistest.Start(t)
	defer server.Kill()
	addr := server.Addr()
	if o.requests > 0 {
		addr = startSlowRelay(t, addr, time.Second/time.Duration(o.requests))
	}
	locks := make([]lock, fleetSize)
	for i := range locks {
		client := redis.NewClient(&redis.Options{Addr: addr, PoolSize: 20}) // the default on two processors
		defer client.Close()
		locks[i] = plainLock{client}.do
		if side == librarySide {
			locker, err := single.New(client, distlock.Config{})
			require.NoError(t, err)
			defer locker.Close()
			locks[i] = lockOf(locker)
		}
		require.NoError(t, warmUp(locks[i]))
	}
	if o.cpu > 0 {
		pid := server.Client().InfoMap(t.Context(), "server").Item("Server", "process_id")
		ctx, cancel := context.WithCancel(t.Context())
		var limiting sync.WaitGroup
		limiting.Go(func() { assert.NoError(t, limitCPU(ctx, server, pid, o.cpu)) })
		defer limiting.Wait()
		defer cancel()
	}
	var served atomic.Int64
	began := time.Now()
	atRate(o.calls)(o.calls*overloadSeconds, func(i int) {
		arrived := began.Add(time.Duration(i) * time.Second / time.Duration(o.calls)) // a busy process begins the call later
		if left := oneSecond - time.Since(arrived); left > 0 && call(locks[i%fleetSize], "job:"+strconv.Itoa(i), left, 0) == nil {
			served.Add(1)
		}
	})
	return int(served.Load()) / overloadSeconds
}

// limitCPU acts like the quota of a container until ctx ends: the server is stopped while it has used more than its share.
func limitCPU(ctx context.Context, server *redistest.Server, pid string, share float64) error {
	used := func() (time.Duration, error) {
		stat, err := os.ReadFile("/proc/" + pid + "/schedstat")
		if err != nil {
			return 0, fmt.Errorf("reading the server's processor time: %w", err)
		}
		nanoseconds, _, _ := strings.Cut(string(stat), " ")
		return time.ParseDuration(nanoseconds + "ns")
	}
	before, err := used()
	for began := time.Now(); err == nil && ctx.Err() == nil; server.Thaw() {
		time.Sleep(time.Millisecond)
		server.Freeze()
		var total time.Duration
		total, err = used()
		time.Sleep(time.Until(began.Add(time.Duration(float64(total-before) / share))))
	}
	return err
}
