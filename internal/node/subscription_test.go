package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/node/wake"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// subscribe subscribes to the release of a lock and waits until the server has the process in its queue.
func subscribe(t *testing.T, server *redistest.Server, n *node.Node) (*wake.Subscription, <-chan string) {
	t.Helper()
	notified := make(chan string, 100)
	before := server.Do("ZCARD", scripts.QueueKey(key))
	sub := n.Subscribe(awaiting(key), func(token string) { notified <- token })
	sub.Enqueue()
	server.Await(func() bool { return server.Do("ZCARD", scripts.QueueKey(key)) != before })
	return sub, notified
}

func receive(t *testing.T, notified <-chan string) string {
	t.Helper()
	select {
	case token := <-notified:
		return token
	case <-time.After(testTimeout):
		require.Fail(t, "no notification")
		return ""
	}
}

// The waiters of the releasing process are woken without Redis.
func TestAReleaseDoesNotNotifyItsOwnProcess(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := newNode(t, server.Client())
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
		sub, notified := subscribe(t, server, n)
		defer sub.Stop()
		require.False(t, n.Do(background, release(request("mine"))).Notified)
		require.Empty(t, notified)
		require.EqualValues(t, 0, server.Do("EXISTS", scripts.QueueKey(key)))
	})
}

func TestASubscriptionWithoutKeysIsClosed(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		requireGranted(t, newNode(t, server.Client()).Do(background, node.Acquire(request("mine"))))
		sub, _ := subscribe(t, server, newNode(t, server.Client()))
		sub.Stop()
		server.Await(func() bool { return len(server.Do("PUBSUB", "CHANNELS").([]any)) == 0 })
	})
}

func TestARingCannotNotify(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newNode(t, newRing(t, redistest.Start(t)))
		require.False(t, n.CanNotify())
		sub := n.Subscribe(awaiting(key), func(string) {})
		require.Nil(t, sub)
		sub.Enqueue()
		sub.Stop()
	})
}

func TestAStoppedSubscriptionLeavesItsSuccessorAlone(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		owner, waiting := newNode(t, server.Client()), newNode(t, server.Client())
		requireGranted(t, owner.Do(background, node.Acquire(request("mine"))))
		first, firstNotified := subscribe(t, server, waiting)
		notified := make(chan string, 100)
		second := waiting.Subscribe(awaiting(key), func(token string) { notified <- token })
		defer second.Stop()
		first.Stop()
		require.Equal(t, backend.Granted, owner.Do(background, release(request("mine"))).Outcome)
		require.Equal(t, "mine", receive(t, notified))
		require.Empty(t, firstNotified)
	})
}

func TestAProcessCountsOnItsEntryUntilItMayBeGone(t *testing.T) {
	for name, remove := range map[string]func(t *testing.T, n, owner *node.Node, notified <-chan string){
		"a notification": func(t *testing.T, _, owner *node.Node, notified <-chan string) {
			requireGranted(t, owner.Do(background, release(request("mine"))))
			receive(t, notified)
		},
		"its own release": func(t *testing.T, n, _ *node.Node, _ <-chan string) {
			requireGranted(t, n.Do(background, release(request("mine"))))
		},
		"time, because a notification may be lost": func(*testing.T, *node.Node, *node.Node, <-chan string) {
			time.Sleep(250 * time.Millisecond)
		},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			server := redistest.Start(t)
			n, owner := newNode(t, server.Client()), newNode(t, server.Client())
			requireGranted(t, owner.Do(background, node.Acquire(request("mine"))))
			sub, _ := subscribe(t, server, n)
			notified := make(chan string, 100)
			server.Await(func() bool {
				sub.Enqueue()
				sub = n.Subscribe(awaiting(key), func(token string) { notified <- token }) // as after a poll
				return sub.IsQueued()
			})
			remove(t, n, owner, notified)
			require.False(t, sub.IsQueued())
		})
	}
}

// subscribeSlowly returns a subscription whose entry does not reach the server before letGo is called.
func subscribeSlowly(t *testing.T, server *redistest.Server) (n *node.Node, sub *wake.Subscription, letGo func()) {
	asked, noteQuestion := context.WithCancel(t.Context())
	held, letGo := context.WithCancel(t.Context())
	n = newNode(t, redistest.NewClient(t, redistest.NewFilter(t, server.Addr(),
		func(request []string, forward func([]string) string) string {
			if redistest.IsScript(request) {
				noteQuestion()
				<-held.Done()
			}
			return forward(request)
		})))
	sub = n.Subscribe(awaiting(key), func(string) {})
	<-asked.Done()
	noteQuestion()
	return n, sub, letGo
}

// A waiter subscribes anew after each attempt. The new subscription counts on the entry of the old one.
func TestTheAnswerThatALockIsFreeReachesTheNextSubscription(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n, old, letGo := subscribeSlowly(t, redistest.Start(t))
		notified := make(chan string, 100)
		defer n.Subscribe(awaiting(key), func(token string) { notified <- token }).Stop()
		old.Stop()
		letGo()
		require.Empty(t, receive(t, notified))
	})
}

func TestALateEntryOnAFreeLockDoesNotHoldUpTheNextProcess(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		_, late, letGo := subscribeSlowly(t, server)
		late.Stop()
		letGo()
		server.Await(func() bool { return server.Requests()["zadd"] > 0 })
		notified := make(chan string, 100)
		defer newNode(t, server.Client()).Subscribe(awaiting(key), func(token string) { notified <- token }).Stop()
		require.Empty(t, receive(t, notified))
	})
}
