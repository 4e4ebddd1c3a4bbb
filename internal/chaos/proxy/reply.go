package proxy

import (
	"time"

	"github.com/lilith/distlock/internal/rig/resp"
)

// A chunk is data to be sent to the client.
type chunk struct {
	due   time.Time
	bytes []byte
	reset bool // reset the connection after it
	end   bool // the server has closed its connection
}

// queueOwnRepliesLocked queues the proxy's own replies that are next in order.
func (l *link) queueOwnRepliesLocked(delay time.Duration) {
	for len(l.awaited) > 0 && l.awaited[0].ownReply != "" {
		l.queueLocked(chunk{due: time.Now().Add(delay), bytes: []byte(l.awaited[0].ownReply)})
		l.awaited = l.awaited[1:]
	}
}

func (l *link) queueLocked(c chunk) {
	if l.repliesDropped && !c.end {
		return
	}
	l.queue = append(l.queue, c)
	select {
	case l.more <- struct{}{}:
	default:
	}
}

// collectReplies reads from the server without delay. So a delay does not block the server, and
// delays do not add up.
func (l *link) collectReplies() {
	from := reader{conn: l.server}
	var rest []byte
	for {
		data, err := from.read()
		if rest = append(rest, data...); len(rest) > 0 {
			rest = l.replies(rest)
		}
		if err != nil {
			l.mu.Lock()
			l.queueLocked(chunk{end: true})
			l.mu.Unlock()
			return
		}
	}
}

func (l *link) replies(b []byte) []byte {
	for len(b) > 0 {
		_, n := resp.Parse(b)
		if n < 0 {
			l.stopMatching()
			n = len(b)
		}
		if n == 0 {
			break
		}
		if l.reply(append([]byte{}, b[:n]...)) == replyLost {
			l.end(true)
			return nil
		}
		b = b[n:]
	}
	return append([]byte{}, b...)
}

func (l *link) reply(b []byte) replyAction {
	l.mu.Lock()
	defer l.mu.Unlock()
	counted := l.oneWay
	if !l.oneWay && b[0] != '>' && len(l.awaited) > 0 {
		if l.awaited[0].lost {
			return replyLost
		}
		counted = !l.awaited[0].uncounted
		l.awaited = l.awaited[1:]
	}
	action, delay := l.p.action(counted)
	c := chunk{due: time.Now().Add(delay), bytes: b}
	switch action {
	case replyLost:
		return action
	case replyDropped:
		l.repliesDropped = true
	case replyCut:
		c.bytes, c.reset = b[:1], true
	case replyPasses:
	}
	l.queueLocked(c)
	l.queueOwnRepliesLocked(delay)
	return action
}

func (l *link) forwardReplies() {
	broken := false // the client's connection has failed, but the server's has not ended
	for {
		c, ok := l.next()
		if !ok || !l.await(c.due) || !l.p.waitUnstalled(l.ended) {
			return
		}
		if l.halfOpen.Load() {
			continue
		}
		if len(c.bytes) > 0 && !broken {
			_, err := l.client.Write(c.bytes)
			broken = err != nil
		}
		if c.reset || c.end {
			l.end(c.reset)
			return
		}
	}
}

// next waits for a chunk. It returns false if the link has ended.
func (l *link) next() (chunk, bool) {
	for {
		l.mu.Lock()
		if len(l.queue) > 0 {
			c := l.queue[0]
			l.queue = l.queue[1:]
			l.mu.Unlock()
			return c, true
		}
		l.mu.Unlock()
		select {
		case <-l.more:
		case <-l.ended:
			return chunk{}, false
		}
	}
}

func (l *link) await(due time.Time) bool {
	wait := time.Until(due)
	if wait <= 0 {
		return true
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.ended:
		return false
	}
}

// A replyAction is what the proxy does with a reply.
type replyAction uint8

const (
	replyPasses  replyAction = iota
	replyDropped             // dropped; the connection stays open
	replyLost                // dropped; the connection is reset
	replyCut                 // cut after one byte; the connection is reset
)

// action returns what to do with a reply. counted is false for replies of a handshake and of the watch,
// which are neither lost nor cut.
func (p *Proxy) action(counted bool) (replyAction, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.trouble
	switch {
	case t.DropReplies:
		return replyDropped, 0
	case counted && t.LoseReplies > 0:
		t.LoseReplies--
		p.reportSpentLocked()
		return replyLost, 0
	case counted && t.CutReplies > 0:
		t.CutReplies--
		p.reportSpentLocked()
		return replyCut, t.Delay
	}
	return replyPasses, t.Delay
}

func (p *Proxy) reportSpentLocked() {
	if p.trouble == (Faults{}) && p.spent != nil {
		p.spent()
	}
}
