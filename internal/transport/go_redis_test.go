package transport_test

// These tests pin down behaviour of go-redis that its documentation does not promise. design/go-redis.md says
// what depends on each.

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

// startEcho starts a server that answers a script with its last argument, and counts the scripts. If that argument is
// redistest.Break, it closes the connection instead. If it is "hang", it does not answer.
func startEcho(t *testing.T) (addr string, scripts *atomic.Int64) {
	scripts = new(atomic.Int64)
	return redistest.NewFilter(t, redistest.Start(t).Addr(), func(request []string, forward func([]string) string) string {
		if !redistest.IsScript(request) {
			return forward(request)
		}
		scripts.Add(1)
		switch last := request[len(request)-1]; last {
		case redistest.Break:
			return last
		case "hang":
			return ""
		default:
			return "+" + last + "\r\n"
		}
	}), scripts
}

// echo returns a script for the server of startEcho.
func echo(t *testing.T, last any) *redis.Cmd {
	cmd := redis.NewCmd(t.Context(), "eval", "return ARGV[1]", 1, "job", last)
	cmd.SetFirstKeyPos(3)
	return cmd
}

// pipelined sends the commands in one pipeline, and returns the first error.
func pipelined(ctx context.Context, client transport.Commander, commands ...redis.Cmder) error {
	pipe := client.Pipeline()
	for _, cmd := range commands {
		_ = pipe.Process(ctx, cmd)
	}
	_, err := pipe.Exec(ctx)
	return err
}

// oneMaster returns the slots of a Cluster that has one server.
func oneMaster(addr string) []redis.ClusterSlot {
	return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: addr}}}}
}

// A path is one of the ways in which go-redis carries a command to the server of startEcho.
type path struct {
	send    func(redis.Cmder) error
	scripts *atomic.Int64 // that the server has got
	onLogin func()        // called at the end of each login
}

// onEachPath runs test for each kind of client, with a plain command and with a pipeline.
func onEachPath(t *testing.T, test func(*testing.T, *path)) {
	for _, name := range []string{"plain", "plain pipeline", "Cluster", "Cluster pipeline", "Ring", "Ring pipeline"} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			addr, scripts := startEcho(t)
			p := &path{scripts: scripts, onLogin: func() {}}
			connect := func(o *redis.Options) *redis.Client {
				o.OnConnect = func(context.Context, *redis.Conn) error {
					p.onLogin()
					return nil
				}
				return redistest.Connect(t, o)
			}
			var client redis.UniversalClient
			kind, isPipeline := strings.CutSuffix(name, " pipeline")
			switch kind {
			case "plain":
				client = connect(&redis.Options{Addr: addr})
			case "Cluster":
				client = redis.NewClusterClient(&redis.ClusterOptions{
					NewClient:    connect,
					ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) { return oneMaster(addr), nil },
				})
			case "Ring":
				client = redis.NewRing(&redis.RingOptions{NewClient: connect, Addrs: map[string]string{"a": addr}})
			}
			defer client.Close()
			p.send = func(cmd redis.Cmder) error {
				if isPipeline { // The second command stands for WAIT, which is not a type of the library.
					return pipelined(t.Context(), transport.Of(client), cmd, echo(t, "second"))
				}
				return client.Process(t.Context(), cmd)
			}
			test(t, p)
		})
	}
}

// A watchedArgument has the methods of the transport's writeMark.
type watchedArgument struct{ isMarshaled atomic.Bool }

func (a *watchedArgument) MarshalBinary() ([]byte, error) {
	a.isMarshaled.Store(true)
	return []byte("marshaled"), nil
}

func (*watchedArgument) String() string { return "printed" }

func TestGoRedisMarshalsAnArgumentOnlyWhenItWritesIt(t *testing.T) {
	onEachPath(t, func(t *testing.T, p *path) {
		argument := new(watchedArgument)
		var wasEarly atomic.Bool
		p.onLogin = sync.OnceFunc(func() { wasEarly.Store(argument.isMarshaled.Load()) })
		cmd := echo(t, argument)
		require.NoError(t, p.send(cmd))
		require.Equal(t, "marshaled", cmd.Val())
		require.False(t, wasEarly.Load(), "it was marshaled before the end of the login")
	})
}

// A rewritingCmd changes its last argument when Args is called after a login.
type rewritingCmd struct {
	*redis.Cmd
	hasLoggedIn atomic.Bool
}

func (c *rewritingCmd) Args() []any {
	args := c.Cmd.Args()
	if c.hasLoggedIn.Load() {
		args[len(args)-1] = "rewritten"
	}
	return args
}

func TestGoRedisCallsArgsOnceItHasAConnection(t *testing.T) {
	onEachPath(t, func(t *testing.T, p *path) {
		cmd := &rewritingCmd{Cmd: echo(t, "original")}
		p.onLogin = func() { cmd.hasLoggedIn.Store(true) }
		require.NoError(t, p.send(cmd))
		require.Equal(t, "rewritten", cmd.Val())
	})
}

type noRetryCmd struct{ *redis.Cmd }

func (noRetryCmd) NoRetry() bool { return true }

// A Ring repeats no pipeline today, with or without NoRetry.
func TestGoRedisDoesNotRepeatACommandThatOverridesNoRetry(t *testing.T) {
	onEachPath(t, func(t *testing.T, p *path) {
		require.Error(t, p.send(noRetryCmd{echo(t, redistest.Break)}))
		require.EqualValues(t, 1, p.scripts.Load())
	})
}

func TestGoRedisKeepsTheAnswersOfAPipelineThatBreaks(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		addr, _ := startEcho(t)
		answered, lost := noRetryCmd{echo(t, "answer")}, noRetryCmd{echo(t, redistest.Break)}
		require.Error(t, pipelined(t.Context(), transport.Of(redistest.NewClient(t, addr)), answered, lost))
		require.Equal(t, "answer", answered.Val())
		require.Error(t, answered.Err())
		require.Nil(t, lost.Val())
		require.Error(t, lost.Err())
	})
}

func TestGoRedisCountsEachCallInThePoolThatServesIt(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		addr, _ := startEcho(t)
		require.Nil(t, redistest.Connect(t, &redis.Options{Addr: addr, PipelinePoolSize: -1}).PoolStats().PipelineStats)

		client := redistest.Connect(t, &redis.Options{Addr: addr, PoolSize: 1, PipelinePoolSize: 1})
		var calls sync.WaitGroup
		defer calls.Wait()
		// The first pipeline fills its own pool, the second one fills the main pool, and the third one waits for that.
		for wantInMain := range uint32(3) {
			calls.Go(func() { _ = pipelined(t.Context(), transport.Of(client), noRetryCmd{echo(t, "hang")}) })
			synctest.Wait()
			main := client.PoolStats()
			own := main.PipelineStats
			require.EqualValues(t, 1, own.TotalConns-own.IdleConns+own.PendingRequests)
			require.Equal(t, wantInMain, main.TotalConns-main.IdleConns+main.PendingRequests)
		}
	})
}

func TestGoRedisUsesUpIdleConnectionsBeforeItDials(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const idle = 3
		proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
		client := proxy.Client()
		redistest.FillPools(t, client, idle)
		proxy.DropOpen()
		impatient, _ := transport.Of(client.WithTimeout(time.Second)).ServerOf("") // as in pingIdle
		ping := func() redis.Cmder { return noRetryCmd{redis.NewCmd(t.Context(), "ping")} }
		for range idle {
			require.Error(t, impatient.Process(t.Context(), ping()))
			require.Error(t, pipelined(t.Context(), impatient, ping()))
		}
		require.Zero(t, client.PoolStats().TotalConns+client.PoolStats().PipelineStats.TotalConns, "each timeout drops one")
		require.NoError(t, impatient.Process(t.Context(), ping()))
		require.NoError(t, pipelined(t.Context(), impatient, ping()))
	})
}

func TestGoRedisShowsWhetherAClientSetsDeadlines(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		shownFor := func(option time.Duration) time.Duration {
			client := redistest.Connect(t, &redis.Options{Addr: redistest.ClosedAddr(t), ReadTimeout: option})
			server, _ := transport.Of(client).ServerOf("")
			return transport.ReadTimeoutOf(server)
		}
		require.Zero(t, shownFor(-1), "no timeout")
		require.Negative(t, shownFor(-2), "no deadlines")
	})
}

func TestGoRedisGivesACloneOptionsOfItsOwn(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client := redistest.NewClient(t, redistest.Start(t).Addr())
		notices := client.Options().MaintNotificationsConfig
		subscription, err := transport.Of(client).PubSub(t.Context(), "news")
		require.NoError(t, err)
		require.NoError(t, subscription.Close())
		require.Same(t, notices, client.Options().MaintNotificationsConfig)
	})
}

func TestGoRedisKeepsTheConnOfASubscriptionsLogin(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		client := s.Client()
		var aside transport.Aside
		run := func() error {
			_, err := aside.Run(t.Context(), t.Context(), transport.Of(client), scripts.Watch.EvalOn("k", "1 0 0"), false)
			return err
		}
		for range 3 {
			require.NoError(t, run())
		}
		require.Equal(t, 1, s.Requests()["ping"], "one connection serves all scripts")
		require.Zero(t, client.PoolStats().TotalConns)

		require.NoError(t, client.Close())
		require.Error(t, run())
		require.ErrorIs(t, run(), redis.ErrClosed)
	})
}

func TestGoRedisRunsACommandInTheLoginOfASubscription(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		addr, _ := startEcho(t)
		client := redistest.Connect(t, &redis.Options{Addr: addr, PoolSize: 1, PipelinePoolSize: -1})
		taken := client.Conn()
		defer taken.Close()
		require.NoError(t, taken.Ping(t.Context()).Err()) // The pool is full now.

		server, _ := transport.Of(client).ServerOf("")
		cmd := echo(t, "answer")
		_, err := transport.ProcessOutsidePools(server, t.Context(), cmd, time.Second)
		require.NoError(t, err)
		require.Equal(t, "answer", cmd.Val())
		require.Nil(t, client.Options().OnConnect, "the program's options stay as they are")
	})
}

func TestGoRedisFindsTheMasterOfAKeyWithoutWaitingForNewSlots(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		addr := redistest.Start(t).Addr()
		cluster := redis.NewClusterClient(&redis.ClusterOptions{
			NewClient: func(o *redis.Options) *redis.Client { return redistest.Connect(t, o) },
			ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
				time.Sleep(time.Second)
				return oneMaster(addr), nil
			},
		})
		defer cluster.Close()
		first, err := cluster.MasterForKey(t.Context(), "job")
		require.NoError(t, err)
		for range 2 { // The second turn gets the slots that were reloaded after the first.
			time.Sleep(time.Hour)
			require.Zero(t, redistest.Took(t, func() {
				master, err := cluster.MasterForKey(t.Context(), "job")
				require.NoError(t, err)
				require.Same(t, first, master)
			}))
		}
	})
}

// behindSentinel returns the options of a client whose only Sentinel names master.
func behindSentinel(t *testing.T, master string) *redis.FailoverOptions {
	host, port, _ := net.SplitHostPort(master)
	sentinel := redistest.NewMock(t, func(request []string) string {
		switch {
		case request[0] != "sentinel":
			return "-ERR unknown command\r\n"
		case request[1] == "get-master-addr-by-name":
			return resp.Array(host, port)
		}
		return resp.Array()
	})
	return &redis.FailoverOptions{
		MasterName: "main", SentinelAddrs: []string{sentinel},
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := redistest.Dial(ctx, network, addr)
			if err != nil { // As a socket's error does, this one has the address.
				return nil, &net.OpError{Op: "dial", Addr: &net.UnixAddr{Name: addr}, Err: err}
			}
			return conn, nil
		},
	}
}

func TestGoRedisMarksTheClientAndTheConnectionsOfASentinelsMaster(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		var toMaster, toSentinel atomic.Int64
		o := behindSentinel(t, redistest.Start(t).Addr())
		o.OnConnect = func(_ context.Context, conn *redis.Conn) error {
			if strings.Contains(conn.String(), transport.SentinelAddr) {
				toMaster.Add(1)
			} else {
				toSentinel.Add(1)
			}
			return nil
		}
		client := redis.NewFailoverClient(o)
		defer client.Close()
		require.Equal(t, transport.Sentinel, transport.Of(client).Kind)
		require.NoError(t, client.Ping(t.Context()).Err())
		require.EqualValues(t, 1, toMaster.Load())
		require.Positive(t, toSentinel.Load())
	})
}

func TestGoRedisNamesTheSlotsFunctionOfAFailoverClusterClient(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client := redis.NewFailoverClusterClient(behindSentinel(t, redistest.ClosedAddr(t)))
		defer client.Close()
		require.True(t, transport.Of(client).Settings.UsesSentinels)
	})
}

func TestGoRedisShowsADialHookTheMasterButNoSentinel(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		nameAfterADial := func(o *redis.FailoverOptions) string {
			client := redis.NewFailoverClient(o)
			defer client.Close()
			c := transport.Of(client)
			c.TrackMaster("")
			_ = client.Ping(t.Context())
			return c.ServerName(nil)
		}
		up, down := redistest.Start(t).Addr(), redistest.ClosedAddr(t)
		require.Contains(t, nameAfterADial(behindSentinel(t, up)), up)
		require.Contains(t, nameAfterADial(behindSentinel(t, down)), down)

		o := behindSentinel(t, up)
		o.SentinelAddrs = []string{down}
		require.Equal(t, transport.UnknownMaster, nameAfterADial(o))
	})
}
