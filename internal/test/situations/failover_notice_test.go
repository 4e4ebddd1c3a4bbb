//go:build integration

package situations_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A server announces maintenance and then stops answering. On such a notice go-redis raises
// its timeouts, here to an hour. Calls have to end all the same.
func TestCallsEndAfterAMaintenanceNotice(t *testing.T) {
	t.Parallel()
	for _, notice := range []string{"MOVING", "MIGRATING", "FAILING_OVER"} {
		for _, c := range []struct{ nodes, silent int }{{1, 1}, {3, 1}, {3, 3}} {
			t.Run(fmt.Sprintf("%s from %d of %d", notice, c.silent, c.nodes), func(t *testing.T) {
				t.Parallel()
				var clients []redis.UniversalClient
				servers := redistest.StartN(t, c.nodes)
				cfg := distlock.Config{NodeTimeout: time.Second, NoRecovery: true} // The first answer must be a grant, and not a pause.
				first := newLocker(t, distlock.Config{NodeTimeout: 2 * time.Second, NoRecovery: true}, redistest.Clients(servers)...)
				require.NoError(t, lockOnce(first, "warm-up"))
				for i, s := range servers {
					addr := s.Addr()
					if i < c.silent {
						addr = announcingServer(t, addr, notice)
					}
					relaxed := &maintnotifications.Config{RelaxedTimeout: never}
					clients = append(clients, redistest.Connect(t, &redis.Options{Addr: addr, MaintNotificationsConfig: relaxed}))
				}
				l := newLocker(t, cfg, clients...)
				h, err := l.TryAcquire(background, "held") // its reply comes with the notice
				require.NoError(t, err)
				for _, s := range servers { // the call has returned at a majority, and the extension needs each other node
					s.Await(func() bool { return s.Do("EXISTS", "held") == int64(1) })
				}

				check := func(err error) {
					t.Helper()
					switch {
					case c.silent < c.nodes:
						require.NoError(t, err)
					case err != nil || notice != "MOVING": // which names another address of the server
						require.ErrorIs(t, err, distlock.ErrUnavailable)
					}
				}
				for _, call := range []struct {
					name string
					run  func() error
				}{
					{"acquire", func() error { _, err := l.TryAcquire(background, "new"); return err }},
					{"extend", func() error { return h.Extend(background, time.Minute) }},
					{"inspect", func() error { _, err := l.Inspect(background, "held"); return err }},
					{"release", func() error { return h.Release(background) }},
				} {
					result := inBackground(call.run)
					await(t, call.name, func() bool { return len(result) > 0 })
					check(<-result)
				}
			})
		}
	}
}

// announcingServer forwards to a server, adds a notice to the reply of the first script that
// succeeds, and answers nothing after that.
func announcingServer(t *testing.T, server, notice string) (addr string) {
	var silent atomic.Bool
	return redistest.NewFilter(t, server, func(request []string, forward func([]string) string) string {
		switch {
		case silent.Load():
			return ""
		case request[0] == "client" && len(request) > 1 && strings.EqualFold(request[1], "maint_notifications"):
			return "+OK\r\n"
		}
		reply := forward(request)
		if redistest.IsScript(request) && reply[0] != '-' {
			silent.Store(true)
			reply += fmt.Sprintf(">4\r\n$%d\r\n%s\r\n:1\r\n:15\r\n$%d\r\n%s\r\n", len(notice), notice, len(server), server)
		}
		return reply
	})
}
