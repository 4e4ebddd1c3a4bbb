package node_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// newProxiedNode returns a server, a proxy before it, and the node behind the proxy. The node has a
// connection, and the server knows the scripts, so that the next reply is that of the next call.
func newProxiedNode(t *testing.T) (*redistest.Server, *redistest.Proxy, *node.Node) {
	t.Helper()
	server := redistest.Start(t)
	proxy := redistest.NewProxy(t, server.Addr())
	n := newNode(t, proxy.Client())
	for _, call := range calls {
		req := request("other")
		req.Key = "another key"
		require.NoError(t, n.Do(background, call(req)).Err)
	}
	return server, proxy, n
}

func TestAForgottenScriptCostsOneMoreRequestOnce(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := newNode(t, server.Client())
		for name, call := range calls {
			require.NoError(t, n.Do(background, call(request("mine"))).Err, name)
			server.Do("SCRIPT", "FLUSH")
			server.ForgetRequests()
			r := n.Do(background, call(request("mine")))
			require.NoError(t, r.Err, name)
			require.False(t, r.Resent, "%s: the first request changed nothing", name)
			require.False(t, r.MaySet, name)
			require.NoError(t, n.Do(background, call(request("mine"))).Err, name)
			counts := server.Requests()
			require.Equal(t, 2, counts["evalsha"], name)
			require.Equal(t, 1, counts["eval"], name)
		}
	})
}

// The server executes the first request, but the connection breaks before the reply. The second request must
// have the same result.
func TestARequestWhoseConnectionBreaksIsSentAgain(t *testing.T) {
	for name, breakNext := range map[string]func(*redistest.Proxy){
		"no reply":        (*redistest.Proxy).DropNextReply,
		"half of a reply": (*redistest.Proxy).CutNextReply,
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			server, proxy, n := newProxiedNode(t)
			counter := time.Now().Add(time.Minute).UnixMicro() // above any hint
			server.Do("SET", scripts.FenceKey(key), counter, "PX", 60_000)

			breakNext(proxy)
			r := n.Do(background, node.Acquire(request("mine")))
			requireGranted(t, r)
			require.Equal(t, counter+1, r.Counter, "the counter rises once")
			require.True(t, r.Resent)
			require.True(t, r.MaySet, "the first request may still be in flight")
			require.False(t, r.HeldAlready, "that is for a second client of the server")

			breakNext(proxy)
			r = n.Do(background, extend(request("mine")))
			requireGranted(t, r)
			require.True(t, r.Resent)
			require.False(t, r.MaySet, "an extension never sets the key")

			breakNext(proxy)
			r = n.Do(background, release(request("mine")))
			require.Equal(t, backend.Refused, r.Outcome, "%v", r.Err)
			require.True(t, r.Absent)
			require.True(t, r.Resent, "otherwise the caller would report a lost lease")
			require.Nil(t, server.Do("GET", key))
		})
	}
}

func TestAReplyRevealsASecondClientOfTheServer(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		requireGranted(t, newNode(t, server.Client()).Do(background, node.Acquire(request("mine"))))
		r := newNode(t, server.Client()).Do(background, node.Acquire(request("mine")))
		requireGranted(t, r)
		require.True(t, r.HeldAlready)
		require.False(t, r.Resent)
	})
}

// A copy of an acquisition may arrive after the release. It must not set the key again.
func TestTheReleaseOfACopiedTokenLeavesATombstone(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server, proxy, n := newProxiedNode(t)
		tombstones := func(token string) any { return server.Do("EXISTS", scripts.TombstoneKey(key, token)) }

		requireGranted(t, n.Do(background, node.Acquire(request("sent once"))))
		requireGranted(t, n.Do(background, release(request("sent once"))))
		require.EqualValues(t, 0, tombstones("sent once"))

		proxy.DropNextReply()
		requireGranted(t, n.Do(background, node.Acquire(request("copied"))))
		requireGranted(t, n.Do(background, release(request("copied"))))
		require.EqualValues(t, 1, tombstones("copied"))
		r := newNode(t, server.Client()).Do(background, node.Acquire(request("copied"))) // n would not write it any more
		require.Equal(t, backend.Refused, r.Outcome)
		require.True(t, r.Absent)

		proxy.DropNextReply()
		requireGranted(t, n.Do(background, node.Acquire(request("handed over"))))
		requireGranted(t, n.Do(background, handOver(request("handed over"), request("next"))))
		require.EqualValues(t, 1, tombstones("handed over"))
	})
}

// The lock may have been released when the connection breaks. Then a second request would set it again.
func TestAnUnwantedCallIsNotSentAgain(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server, proxy, n := newProxiedNode(t)
		server.ForgetRequests()
		call := node.Acquire(request("mine"))
		call.Wanted = func() bool { return false }
		proxy.DropNextReply()
		r := start(n, call)
		require.Equal(t, backend.Unreachable, r.Outcome)
		require.True(t, r.MaySet)
		require.Equal(t, 1, server.Requests()["evalsha"])
	})
}

// The first copy is held up until the lock has been released and its tombstone has expired.
func TestACopyThatOutlivesTheTombstoneIsCleanedUp(t *testing.T) {
	redistest.RunVirtual(t, "release", func(t *testing.T) { testLateCopy(t, release) })
	redistest.RunVirtual(t, "complete", func(t *testing.T) { testLateCopy(t, complete) })
}

func testLateCopy(t *testing.T, end func(*backend.AcquireRequest) *node.Call) {
	server := redistest.Start(t)
	server.Do("SCRIPT", "LOAD", scripts.Acquire.Source())
	var held atomic.Bool
	proceed := make(chan struct{})
	addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		if redistest.IsScript(request) && !held.Swap(true) {
			<-proceed
		}
		return forward(request)
	})
	n := newNode(t, redistest.Connect(t, &redis.Options{Addr: addr, ReadTimeout: time.Minute}))
	req := request("mine")
	req.TTL, req.NodeTimeout = 3*time.Second, 2*time.Second
	requireGranted(t, n.Do(background, node.Acquire(req)))
	require.NoError(t, n.Do(background, end(req)).Err)
	server.Await(func() bool { return server.Do("EXISTS", scripts.TombstoneKey(key, "mine")) == int64(0) })
	close(proceed)
	awaitTombstone(server, key, "mine")
	require.Nil(t, server.Do("GET", key))
}

func TestANodeThatRestartedAnswersTheNextRequest(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := newNode(t, server.Client())
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
		server.Kill()
		server.Restart()
		requireGranted(t, n.Do(background, node.Acquire(request("theirs"))))
	})
}

// A hiddenClient may be a Cluster, as far as the library can tell.
type hiddenClient struct {
	redis.UniversalClient
	inner *redis.Client
}

// Process implements redis.UniversalClient.
func (c hiddenClient) Process(ctx context.Context, cmd redis.Cmder) error {
	return c.inner.Process(ctx, cmd)
}

// While a slot moves, one script sets the lock and another raises its counter.
func TestAnAcquisitionWhoseSecondScriptFailsMayHaveSetTheKey(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newNode(t, hiddenClient{inner: redistest.NewClient(t, redistest.NewMock(t, func(request []string) string {
			switch {
			case !redistest.IsScript(request):
				return "-ERR unknown command\r\n"
			case request[1] == scripts.Raise.SHA():
				return "-OOM command not allowed\r\n"
			case request[2] != "1":
				return "-TRYAGAIN Multiple keys request during rehashing of slot\r\n"
			}
			return ":0\r\n"
		}))})
		r := n.Do(background, node.Acquire(request("mine")))
		requireNoVote(t, r, "OOM")
		require.True(t, r.MaySet)
	})
}
