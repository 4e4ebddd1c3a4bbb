package transport

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"time"
	"weak"
)

var errInVain = errors.New("the server accepts connections, but does not answer")

// doubts has the *doubt of each client of a server, by a weak pointer to it. Its Lockers share one, as they share its hooks.
var doubts sync.Map

// A doubt says whether the login of an Aside may fail, which a circuit breaker in a hook would count. Such a login waits until
// acceptsInVain has had an answer. That never comes if a dial hook adds TLS, so a long outage gets a few logins anyway.
type doubt struct {
	mu        sync.Mutex
	since     time.Time // zero if there is no doubt
	nextLogin time.Time
}

func (s server) doubt() *doubt {
	key := weak.Make(s.client)
	d, exists := doubts.LoadOrStore(key, new(doubt))
	if !exists {
		runtime.AddCleanup(s.client, doubts.Delete, any(key))
	}
	return d.(*doubt)
}

// raise begins the doubt, and reports whether there was one already.
func (d *doubt) raise() (existed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if existed = !d.since.IsZero(); !existed {
		d.since = time.Now()
		d.nextLogin = d.since.Add(64 * time.Second)
	}
	return existed
}

// holdsLoginBack reports whether there is a doubt. It lets one login pass each time the length of the doubt has doubled.
func (d *doubt) holdsLoginBack() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	if d.since.IsZero() || now.Before(d.nextLogin) {
		return !d.since.IsZero()
	}
	d.nextLogin = now.Add(now.Sub(d.since))
	return false
}

// note is called with the result of each run of an Aside. A dial that fails ends the doubt, because no login follows it.
func (d *doubt) note(err error) {
	switch op, _ := errors.AsType[*net.OpError](err); {
	case errors.Is(err, errInVain):
	case err == nil, IsAnswer(err), op != nil && op.Op == "dial":
		d.mu.Lock()
		defer d.mu.Unlock()
		d.since = time.Time{}
	default:
		d.raise()
	}
}

// acceptsInVain reports whether a connection gets no answer, as from a server that hangs or from a proxy whose server is
// away. The client's hooks would see each login on such a connection fail. A dial that fails shows nothing, because a dial
// hook may know another way.
func (s server) acceptsInVain(ctx context.Context, timeout time.Duration) bool {
	const dialTime = time.Second
	o := s.client.Options()
	dialCtx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	conn, err := o.Dialer(dialCtx, o.Network, o.Addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer time.AfterFunc(timeout, func() { _ = conn.Close() }).Stop() // A dialer's connections may lack deadlines.
	if _, err = io.WriteString(conn, "*1\r\n$4\r\nping\r\n"); err == nil {
		_, err = bufio.NewReader(conn).ReadByte()
	}
	return err != nil
}
