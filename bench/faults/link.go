package main

import (
	"bytes"
	"errors"
	"math"
	"net"
	"sync"
	"sync/atomic"

	"github.com/lilith/distlock/internal/rig/tcp"
)

// A link is the network between one process and one server. It is a proxy that can lose data.
type link struct {
	listener *tcp.Listener

	mu       sync.Mutex
	target   string
	opened   int    // connections so far, which numbers them from 1
	deadUpTo int    // connections up to this number carry no data, and stay open
	doomed   []byte // the next request with this text gets no reply; nil: none
	lost     bool   // a reply has been lost that way
}

func newLink(target string) (l *link, err error) {
	l = &link{target: target}
	l.listener, err = tcp.Listen(l.serve)
	if err != nil {
		return nil, err
	}
	return l, nil
}

func (l *link) addr() string { return l.listener.Addr() }

func (l *link) close() error {
	l.listener.Close()
	return nil
}

// cut silently drops all data from now on.
func (l *link) cut() { l.locked(func() { l.deadUpTo = math.MaxInt }) }

// forgetConnections silently drops the data of the connections that are open now.
func (l *link) forgetConnections() { l.locked(func() { l.deadUpTo = l.opened }) }

// moveTo leads new connections to another server.
func (l *link) moveTo(target string) { l.locked(func() { l.target = target }) }

// loseReply delivers the next request that contains text, and closes its connection instead of the reply.
func (l *link) loseReply(text string) { l.locked(func() { l.doomed = []byte(text) }) }

func (l *link) hasLostReply() (lost bool) {
	l.locked(func() { lost = l.lost })
	return lost
}

func (l *link) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

var errReplyLost = errors.New("the reply is lost")

func (l *link) serve(client net.Conn) {
	var number int
	var target string
	l.locked(func() {
		l.opened++
		number, target = l.opened, l.target
	})
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	forward := func(to net.Conn, data []byte) (err error) {
		var dead bool
		l.locked(func() { dead = number <= l.deadUpTo })
		if !dead {
			_, err = to.Write(data)
		}
		return err
	}
	var losesReply atomic.Bool
	request := func(data []byte) error {
		l.locked(func() {
			if l.doomed != nil && bytes.Contains(data, l.doomed) {
				l.doomed = nil
				losesReply.Store(true)
			}
		})
		return forward(server, data)
	}
	reply := func(data []byte) error {
		if losesReply.Load() {
			l.locked(func() { l.lost = true })
			return errReplyLost
		}
		return forward(client, data)
	}
	tcp.Join(client, server, func() { tcp.Copy(client, request) }, func() { tcp.Copy(server, reply) })
}
