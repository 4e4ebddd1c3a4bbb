//go:build integration

package twin_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/twin"
)

// A subscriber of channels compares the messages of a server and of its twin.
type subscriber struct {
	server   *redis.PubSub
	received chan any // what the server has sent
	twins    []string // what the twin has sent
}

func subscribe(tb testing.TB, client *redis.Client) *subscriber {
	ctx := context.Background()
	s := &subscriber{server: client.Subscribe(ctx, channels...), received: make(chan any, 1000)}
	for range channels {
		_, err := s.server.Receive(ctx)
		require.NoError(tb, err)
	}
	go func() { // ends when the test closes the subscription
		defer close(s.received)
		for {
			got, err := s.server.Receive(ctx)
			if err != nil {
				return
			}
			s.received <- got // never wait here: miniredis blocks until a message is read
		}
	}()
	tb.Cleanup(func() {
		_ = s.server.Close()
		for range s.received {
		}
	})
	return s
}

// follow subscribes to the channels of a new twin.
func (s *subscriber) follow(n *twin.Node) {
	s.twins = nil
	n.Published = func(channel, message string) int {
		if !slices.Contains(channels, channel) {
			return 0
		}
		s.twins = append(s.twins, channel+" "+message)
		return 1
	}
}

// requireSame requires that both have sent the same messages since the last call.
func (s *subscriber) requireSame(tb testing.TB) {
	for _, want := range s.twins {
		require.Equal(tb, want, s.next(tb))
	}
	s.twins = nil
	require.NoError(tb, s.server.Ping(context.Background(), "end"))
	require.Empty(tb, s.next(tb))
}

// next returns the server's next message, or "" for the reply to a ping.
func (s *subscriber) next(tb testing.TB) string {
	select {
	case got := <-s.received:
		if m, ok := got.(*redis.Message); ok {
			return m.Channel + " " + m.Payload
		}
		require.IsType(tb, &redis.Pong{}, got)
	case <-time.After(time.Minute):
		require.Fail(tb, "a message is missing")
	}
	return ""
}
