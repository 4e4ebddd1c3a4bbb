package redistest

import (
	"io"
	"sync/atomic"
	"time"
)

// greetingSize is enough for a login and the next few commands, and for the header of a message on the bus of a Cluster.
const greetingSize = 512

// Sever stops the open and the future connections that matches accepts, for the rest of the test or until the next call. As in
// a partition, nothing passes in either direction, not even the end of a connection. The greeting is the beginning of what
// the client has sent so far, which tells a replica or a Sentinel from other clients.
func (p *Proxy) Sever(matches func(greeting string) bool) { p.severed.Store(&matches) }

// SeverAll is Sever for each connection.
func (p *Proxy) SeverAll() { p.Sever(func(string) bool { return true }) }

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(data []byte) (int, error) { return f(data) }

// severable returns the two sides of a connection as readers that wait while it is severed.
func (p *Proxy) severable(client, server io.Reader) (requests, replies io.Reader) {
	var greeting atomic.Pointer[string]
	greeting.Store(new(string))
	wait := func() {
		for matches := p.severed.Load(); matches != nil && (*matches)(*greeting.Load()); matches = p.severed.Load() {
			select {
			case <-p.tb.Context().Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}
	requests = readerFunc(func(data []byte) (int, error) {
		defer wait()
		n, err := client.Read(data)
		if known := *greeting.Load(); len(known) < greetingSize {
			known += string(data[:min(n, greetingSize-len(known))])
			greeting.Store(&known)
		}
		return n, err
	})
	replies = readerFunc(func(data []byte) (int, error) {
		defer wait()
		return server.Read(data)
	})
	return requests, replies
}
