package transport_test

import (
	"context"
	"encoding"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	timeout  = 200 * time.Millisecond
	forever  = time.Hour
	poolSize = 20
)

// A server is a hook that answers pipelines on virtual time, for a client without timeouts.
type server struct {
	*transport.Sender
	replicas      transport.Replicas // of the requests that start from now on
	login, answer atomic.Int64       // how long each takes, for pipelines that begin from now on
	cost          atomic.Int64       // of each command, for all connections together
	fails         atomic.Bool        // their connections break instead of answering

	inFlight, commands, probes, plain, cancellable atomic.Int64

	crowdedOut atomic.Int64 // attempts of offer whose error says that the node is overloaded

	mu     sync.Mutex
	freeAt time.Time // when the server has run the commands that it has got
}

// withServer runs test on virtual time.
func withServer(t *testing.T, test func(*testing.T, *server)) {
	s := new(server)
	client := redis.NewClient(&redis.Options{Addr: redistest.ClosedAddr(t), PoolSize: poolSize})
	defer client.Close()
	client.AddHook(s)
	synctest.Test(t, func(t *testing.T) {
		s.Sender = transport.New(transport.Of(client), transport.Options{})
		defer time.Sleep(3 * forever) // until the flights have ended
		test(t, s)
	})
}

func (s *server) takes(login, answer time.Duration) {
	s.login.Store(int64(login))
	s.answer.Store(int64(answer))
}

func (*server) DialHook(next redis.DialHook) redis.DialHook { return next }

func (s *server) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		s.plain.Add(1)
		return s.ProcessPipelineHook(nil)(ctx, []redis.Cmder{cmd})
	}
}

func (s *server) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		s.inFlight.Add(1)
		defer s.inFlight.Add(-1)
		if ctx.Done() != nil {
			s.cancellable.Add(1)
		}
		login, answer := s.login.Load(), s.answer.Load()
		time.Sleep(time.Duration(login))
		for _, cmd := range cmds {
			if wait, is := cmd.(*redis.IntCmd); is {
				wait.SetVal(1)
				continue
			}
			if strings.Contains(cmd.Args()[1].(string), "probe") {
				s.probes.Add(1)
			} else {
				s.commands.Add(1)
			}
			if m, is := cmd.Args()[len(cmd.Args())-1].(encoding.BinaryMarshaler); is {
				_, _ = m.MarshalBinary() // as go-redis does when it writes
			}
			if s.fails.Load() {
				cmd.SetErr(io.EOF)
			} else {
				cmd.(interface{ SetVal(any) }).SetVal(int64(1))
			}
		}
		time.Sleep(s.backlogAfter(len(cmds)) + time.Duration(answer))
		return cmds[0].Err()
	}
}

// backlogAfter adds commands to the backlog, and returns how long the server needs for all of it.
func (s *server) backlogAfter(commands int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	backlog := max(time.Until(s.freeAt), 0) + time.Duration(commands)*time.Duration(s.cost.Load())
	s.freeAt = time.Now().Add(backlog)
	return backlog
}

// pause makes the server answer nothing for d.
func (s *server) pause(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.freeAt = time.Now().Add(d)
}

// A call is a request and its receiver.
type call struct {
	transport.Request
	result     chan transport.Result
	resendings atomic.Int64
}

func newCall(ctx context.Context) *call {
	c := &call{result: make(chan transport.Result, 1)}
	c.Eval, c.Context, c.Timeout, c.Receiver = scripts.Extend.EvalOn("job", "token"), ctx, timeout, c
	return c
}

func (c *call) MayCopy() bool {
	c.resendings.Add(1)
	return true
}

func (*call) IsWanted() bool { return true }

func (*call) CopyRan() {}

func (c *call) Receive(res transport.Result) {
	c.result <- res
	close(c.result) // a second result panics
}

func (s *server) start(t *testing.T) *call {
	c := newCall(t.Context())
	c.Replicas = s.replicas
	s.Send(&c.Request)
	return c
}

// attempt makes an attempt with a deadline, and returns the error that its caller gets.
func (s *server) attempt(deadline time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	c := newCall(ctx)
	c.Patience, c.MaxDelay = time.Minute, time.Minute
	s.Send(&c.Request)
	select {
	case res := <-c.result:
		return res.Err
	case <-ctx.Done():
		return c.GiveUp(ctx.Err()).Err
	}
}

// offer makes attempts at a rate for the given time. It returns how many have succeeded, and the last error.
func (s *server) offer(rate int, lasts, deadline time.Duration) (served int, last error) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for range int(lasts.Seconds() * float64(rate)) {
		calls.Go(func() {
			err := s.attempt(deadline)
			if errors.Is(err, health.ErrOverloaded) {
				s.crowdedOut.Add(1)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				last = err
			} else {
				served++
			}
		})
		time.Sleep(time.Second / time.Duration(rate))
	}
	calls.Wait()
	return served, last
}

// wait returns the result that a caller gets, and after what time.
func (c *call) wait() (transport.Result, time.Duration) {
	began := time.Now()
	for sleep := c.TimeLeft(); sleep > 0; sleep = c.TimeLeft() {
		select {
		case res := <-c.result:
			return res, time.Since(began)
		case <-time.After(sleep):
		}
	}
	return c.GiveUp(transport.ErrTimeout), time.Since(began)
}

// renew sends renewals at a rate for the given time.
func (s *server) renew(rate int, lasts, leaseLeft time.Duration) {
	var calls sync.WaitGroup
	for range int(lasts.Seconds() * float64(rate)) {
		calls.Go(func() {
			c := newCall(context.Background())
			c.Patience, c.LeaseLeft = time.Minute, leaseLeft
			s.Send(&c.Request)
			c.wait()
		})
		time.Sleep(time.Second / time.Duration(rate))
	}
	calls.Wait()
}

// longestBacklog watches the server for the given time, and returns the longest backlog that it has had.
func (s *server) longestBacklog(lasts time.Duration) (longest time.Duration) {
	for end := time.Now().Add(lasts); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		longest = max(longest, s.backlogAfter(0))
	}
	return longest
}
