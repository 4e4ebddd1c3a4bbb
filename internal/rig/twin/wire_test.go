//go:build integration

package twin_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/twin"
)

// A pubSubServer is the server of some wires. It executes each command a millisecond after it was
// sent.
type pubSubServer struct {
	wires  []*twin.Wire
	closed int
}

func (s *pubSubServer) dial(context.Context) (net.Conn, error) {
	var w *twin.Wire
	w = twin.NewWire(
		func(words []string) { time.AfterFunc(time.Millisecond, func() { w.Deliver(w.Carry(words)) }) },
		func() { s.closed++ }, nil,
	)
	s.wires = append(s.wires, w)
	return w, nil
}

func (s *pubSubServer) publish(channel, message string) {
	for _, w := range s.wires {
		if w.Hears(channel) {
			w.Deliver(twin.Message(channel, message))
		}
	}
}

// withSubscription runs test with a subscription over a wire.
func withSubscription(t *testing.T, test func(t *testing.T, s *pubSubServer, sub *redis.PubSub)) {
	synctest.Test(t, func(t *testing.T) {
		s := &pubSubServer{}
		client := twin.Client("node", nil, s.dial)
		defer client.Close()
		sub := client.Subscribe(t.Context())
		defer sub.Close()
		require.NoError(t, sub.Subscribe(t.Context(), "channel"))
		got, err := sub.ReceiveTimeout(t.Context(), time.Second)
		require.NoError(t, err)
		require.Equal(t, &redis.Subscription{Kind: "subscribe", Channel: "channel", Count: 1}, got)
		test(t, s, sub)
	})
}

func TestASubscriptionReceivesMessagesInVirtualTime(t *testing.T) {
	withSubscription(t, func(t *testing.T, s *pubSubServer, sub *redis.PubSub) {
		start := time.Now()
		_, err := sub.ReceiveTimeout(t.Context(), time.Hour)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, time.Hour, time.Since(start))

		time.AfterFunc(time.Minute, func() { s.publish("channel", "one\r\n$3") })
		time.AfterFunc(time.Minute, func() { s.publish("another channel", "two") })
		got, err := sub.ReceiveTimeout(t.Context(), time.Hour)
		require.NoError(t, err)
		require.Equal(t, &redis.Message{Channel: "channel", Payload: "one\r\n$3"}, got)
		require.Equal(t, time.Hour+time.Minute, time.Since(start))

		require.NoError(t, sub.Ping(t.Context(), "payload"))
		got, err = sub.ReceiveTimeout(t.Context(), time.Second)
		require.NoError(t, err)
		require.Equal(t, &redis.Pong{Payload: "payload"}, got)
	})
}

func TestGoRedisReconnectsAfterABrokenWire(t *testing.T) {
	withSubscription(t, func(t *testing.T, s *pubSubServer, sub *redis.PubSub) {
		s.publish("channel", "one")
		s.wires[0].Break(io.EOF)
		got, err := sub.ReceiveTimeout(t.Context(), time.Second)
		require.NoError(t, err, "an earlier message is read first")
		require.Equal(t, "one", got.(*redis.Message).Payload)
		_, err = sub.ReceiveTimeout(t.Context(), time.Second)
		require.ErrorIs(t, err, io.EOF)
		got, err = sub.ReceiveTimeout(t.Context(), time.Second)
		require.NoError(t, err)
		require.Equal(t, "subscribe", got.(*redis.Subscription).Kind, "go-redis subscribes again")
		require.Len(t, s.wires, 2)
		s.publish("channel", "two")
		got, err = sub.ReceiveTimeout(t.Context(), time.Second)
		require.NoError(t, err)
		require.Equal(t, "two", got.(*redis.Message).Payload)
	})
}

func TestClosingASubscriptionEndsItsReader(t *testing.T) {
	withSubscription(t, func(t *testing.T, s *pubSubServer, sub *redis.PubSub) {
		time.AfterFunc(time.Minute, func() { _ = sub.Close() })
		_, err := sub.ReceiveTimeout(t.Context(), 0)
		require.ErrorIs(t, err, net.ErrClosed)
		require.Equal(t, 1, s.closed)
		_, err = s.wires[0].Write([]byte("*1\r\n$4\r\nping\r\n"))
		require.ErrorIs(t, err, net.ErrClosed)
	})
}

func TestASubscriptionFailsIfDialFails(t *testing.T) {
	refused := errors.New("refused")
	client := twin.Client("node", nil, func(context.Context) (net.Conn, error) { return nil, refused })
	defer client.Close()
	sub := client.Subscribe(t.Context())
	defer sub.Close()
	require.ErrorIs(t, sub.Subscribe(t.Context(), "channel"), refused)
}
