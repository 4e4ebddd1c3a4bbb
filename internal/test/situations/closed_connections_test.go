//go:build integration

package situations_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A noticeService makes a server accept CLIENT MAINT_NOTIFICATIONS, as Redis Cloud does, and watches the connections.
type noticeService struct {
	accepted atomic.Int64 // requests for notices

	mu    sync.Mutex
	conns []weak.Pointer[noticeConn]
}

type noticeConn struct {
	net.Conn
	service  *noticeService
	isClosed atomic.Bool
}

func (s *noticeService) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := redistest.Dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c := &noticeConn{Conn: conn, service: s}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, weak.Make(c))
	return c, nil
}

// Write replaces the request for notices by another one that is answered with OK.
func (c *noticeConn) Write(request []byte) (int, error) {
	if !bytes.Contains(bytes.ToLower(request), []byte("maint_notifications")) {
		return c.Conn.Write(request)
	}
	c.service.accepted.Add(1)
	_, err := io.WriteString(c.Conn, "*2\r\n$6\r\nselect\r\n$1\r\n0\r\n")
	return len(request), err
}

func (c *noticeConn) Close() error {
	c.isClosed.Store(true)
	return c.Conn.Close()
}

// count returns how many connections were closed and are gone, and how many of the closed ones are still in memory.
func (s *noticeService) count() (gone, kept int) {
	runtime.GC()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.conns {
		if c := p.Value(); c == nil {
			gone++
		} else if c.isClosed.Load() {
			kept++
		}
	}
	return gone, kept
}

// logins returns how many connections of the user "app" the server has.
func logins(s *redistest.Server) int {
	return strings.Count(s.Do("CLIENT", "LIST").(string), " user=app ")
}

func TestNoConnectionOutsideThePoolsStaysInMemory(t *testing.T) {
	const poolSize = 6
	uses := map[string]func(*testing.T, *redistest.Server, *distlock.Locker){
		"a wait": func(t *testing.T, master *redistest.Server, l *distlock.Locker) {
			master.Do("SET", "job", "another owner")
			result := inBackground(func() error { return second(l.WaitForLock(background, "job", time.Minute)) })
			master.Await(func() bool { return len(master.Do("PUBSUB", "CHANNELS", "distlock*").([]any)) > 0 })
			master.Do("DEL", "job")
			require.NoError(t, <-result)
		},
		"Check": func(t *testing.T, _ *redistest.Server, l *distlock.Locker) {
			require.NoError(t, second(l.Check(background)))
		},
		"the last resort": func(t *testing.T, master *redistest.Server, l *distlock.Locker) {
			h := watch(t, l) // Its early renewals need the last resort within a second, because the pool is full.
			master.Do("CLIENT", "PAUSE", time.Hour.Milliseconds(), "WRITE")
			before := logins(master)
			master.Await(func() bool { return logins(master) > before })
			master.Do("CLIENT", "UNPAUSE")
			require.NoError(t, h.Release(background))
		},
	}
	onKinds(t, []string{"plain", "plain+nested", "plain+async", "Cluster", "Cluster+pointer"}, func(t *testing.T, d *deployment) {
		service, master := new(noticeService), d.masters[0]
		master.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
		client := d.clients(t, clientOptions{
			Dialer: service.dial, PoolSize: poolSize, ReadTimeout: time.Minute, StreamingCredentialsProvider: new(tokenService),
		})[0]
		for name, use := range uses {
			var commands sync.WaitGroup
			for range poolSize { // fills the pool
				commands.Go(func() { client.Do(background, "BLPOP", "nothing", 0.5) })
			}
			commands.Wait()
			before, _ := service.count()
			l := newLocker(t, distlock.Config{NoPipelining: true, TTL: 2 * time.Minute}, client)
			use(t, master, l)
			require.NoError(t, l.Close())
			require.Eventually(t, func() bool {
				gone, kept := service.count()
				return gone > before && kept == 0
			}, testTimeout, 50*time.Millisecond, name)
		}

		accepted := service.accepted.Load()
		subscription := client.Subscribe(background, "news")
		defer subscription.Close()
		require.Greater(t, service.accepted.Load(), accepted, "the program's own connections still ask for notices")
	})
}
