package scripts_test

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// subscribers are the subscriptions to the channels of some queue entries.
type subscribers struct {
	*runner
	channels      []string
	subscriptions []*redis.PubSub
}

func (r *runner) subscribe(entries []string) *subscribers {
	all := &subscribers{runner: r}
	for _, entry := range entries {
		channel := entry[1:]
		s := r.client.Subscribe(context.Background(), channel)
		r.Cleanup(func() {
			defer s.Close()
			require.NoError(r, s.Unsubscribe(context.Background(), channel))
			for { // wait for the confirmation, otherwise the next scenario could still have the subscriber
				got, err := s.Receive(context.Background())
				require.NoError(r, err)
				if change, ok := got.(*redis.Subscription); ok && change.Kind == "unsubscribe" {
					return
				}
			}
		})
		_, err := s.Receive(context.Background()) // the confirmation
		require.NoError(r, err)
		all.channels = append(all.channels, channel)
		all.subscriptions = append(all.subscriptions, s)
	}
	return all
}

// separator separates the messages of one call.
const separator = "\n\n"

// received requires that the subscribers received these messages and no others.
func (s *subscribers) received(messages string) {
	s.Helper()
	for want := range strings.SplitSeq(messages, separator) {
		if want == "" {
			continue
		}
		channel, _, _ := strings.Cut(want, " ")
		i := slices.Index(s.channels, channel)
		require.GreaterOrEqual(s, i, 0, "the channel of %q has no subscriber", want)
		require.Equal(s, want, s.next(s.subscriptions[i]))
	}
	for i, subscription := range s.subscriptions {
		// A server sends pending messages before its reply to a ping.
		require.NoError(s, subscription.Ping(context.Background(), "end"))
		require.Empty(s, s.next(subscription), s.channels[i])
	}
}

// next returns the next message, or "" for the reply to a ping.
func (s *subscribers) next(subscription *redis.PubSub) string {
	got, err := subscription.ReceiveTimeout(context.Background(), 30*time.Second)
	require.NoError(s, err)
	if m, ok := got.(*redis.Message); ok {
		return m.Channel + " " + m.Payload
	}
	require.IsType(s, &redis.Pong{}, got)
	return ""
}
