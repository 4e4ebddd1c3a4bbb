package remedy

import (
	"cmp"
	"context"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/transport"
)

const (
	defaultUser = "default"
	unknownUser = "<user>"

	// providerWait lets a provider that has its credentials at hand name the user in the first
	// error. It counts from the start of a lookup, so later errors do not wait at all.
	providerWait = 20 * time.Millisecond

	// lookupRetention limits calls of a provider, and the age of a name that rotates.
	lookupRetention = time.Minute
)

var deniedUser = regexp.MustCompile(`User (\S+) has no permissions`) // not in Redis 7.0 and older

// A lookup is one call of a client's plain CredentialsProvider, on a goroutine of its own.
type lookup struct {
	began time.Time
	done  chan struct{}
	user  atomic.Pointer[string] // nil until done is closed
}

var lookups sync.Map // *transport.Client to *lookup

// userOf returns the user whom Redis has denied something with the given text.
//
// Redis 7.0 and older do not name the user, and tell one without permissions nothing. So the name comes from the client. A
// provider that fetches or streams credentials is never called for that, because it may cost a request to a token service.
// The plain CredentialsProvider is, or the printed command would not work as it stands. userOf waits for it until both ctx
// and providerWait have ended.
func userOf(ctx context.Context, c *transport.Client, denial string) string {
	if user := submatch(deniedUser, denial); user != "" {
		return user
	}
	login := c.Settings.Login
	if c.Kind == transport.Unknown || login.IsFetched {
		return unknownUser
	}
	if login.Provider == nil {
		return cmp.Or(login.User, defaultUser)
	}
	entry, started := lookups.LoadOrStore(c, &lookup{began: time.Now(), done: make(chan struct{})})
	l := entry.(*lookup)
	if !started {
		go func() { // ends when the provider returns
			user, _ := login.Provider()
			l.user.Store(new(cmp.Or(user, defaultUser)))
			close(l.done)
			time.AfterFunc(lookupRetention, func() { lookups.Delete(c) })
		}()
	}
	brief, cancel := context.WithDeadline(context.Background(), l.began.Add(providerWait))
	defer cancel()
	for _, limit := range []context.Context{brief, ctx} {
		select {
		case <-l.done:
		case <-limit.Done():
		}
	}
	return *cmp.Or(l.user.Load(), new(unknownUser))
}
