package transport

import (
	"context"
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/scripts"
)

// A command is one copy of a request, or a probe in its place.
type command struct {
	redis.Cmd
	words      [10]any // has room for those of a free lock
	flight     *flight
	request    *Request
	withSource bool // EVAL instead of EVALSHA
	isProbe    bool
	isWithheld bool // the hooks may have given it the keys of another caller: see hooks.go
}

// NoRetry implements redis.Cmder. A copy that go-redis sent on its own would not be reported to the
// Receiver.
func (*command) NoRetry() bool { return true }

// These scripts are comments in Lua. Unlike a PING, a probe waits in a pause of writes, and a proxy routes it by its key.
const (
	nothing     = "-- its caller has left, so do nothing --"
	probeScript = "-- a probe of the connection, which does nothing --"
)

// Args implements redis.Cmder. go-redis cannot drop a command that waits for a connection, but it calls Args
// again when it writes the command. The others stay in their places, because hooks rely on these.
func (c *command) Args() []any {
	args := c.Cmd.Args()
	if c.request == nil || c.isProbe {
		return args
	}
	if c.request.Direct == nil {
		c.checkKeys(args)
	}
	if c.isWithheld || !c.request.Receiver.IsWanted() {
		args[0], args[1] = "eval", nothing
	}
	return args
}

// prepare makes the go-redis command. Its arguments are its own, because hooks may change them.
func (c *command) prepare(ctx context.Context) {
	r := c.request
	if r.Direct != nil { // It is safe to repeat, so it can be its own probe.
		c.Cmd = *redis.NewCmd(ctx, slices.Clone(r.Direct.Words)...)
		return
	}
	words := r.Command(c.words[:], c.withSource)
	if c.isProbe {
		words[0], words[1] = "eval", probeScript
	}
	c.Cmd = *redis.NewCmd(ctx, words...)
	c.SetFirstKeyPos(scripts.FirstKey)
}

// A writeMark stands for the last argument of a flight's first command, and notes when go-redis
// writes it. Nothing else tells a request that waits for a connection from one that waits for its
// answer.
type writeMark struct {
	text   string
	flight *flight
	buffer [96]byte // for the bytes of a usual text
}

// MarshalBinary implements encoding.BinaryMarshaler.
func (m *writeMark) MarshalBinary() ([]byte, error) {
	m.flight.noteWritten()
	return append(m.buffer[:0], m.text...), nil
}

// String returns the argument for hooks that print it.
func (m *writeMark) String() string { return m.text }

// detach returns a context that has the values of ctx and never ends.
func detach(ctx context.Context) context.Context {
	if ctx.Done() == nil {
		return ctx
	}
	return context.WithoutCancel(ctx)
}

// send returns when each command has its value or error. It reports true if a hook has hidden the write mark.
func (f *flight) send(commands []command) (isMarkHidden bool) {
	l, ctx := f.lane, f.context()
	for i := range commands {
		commands[i].prepare(ctx)
	}
	args := commands[0].Cmd.Args()
	last := &args[len(args)-1]
	f.mark.text, f.mark.flight = (*last).(string), f
	*last = &f.mark

	c, waits := l.sender.client, f.replicas.Count > 0
	client, lackedShards := c.Commander, c.lacksShards()
	avoidsRing := f.isPipeline && l.sender.isClosedRing() && !c.RenamesKeys()
	if c.IsSharded() && (l.direct || waits || avoidsRing) {
		client = l.server // The program's client would choose a server of its own.
	}
	if f.isLastResort {
		client = l.server.withTimeout(lastResortTimeout)
	}
	switch {
	case waits:
		l.execAndWait(ctx, client, commands, f.replicas)
	case f.isPipeline:
		execPipeline(ctx, client.Pipeline(), commands, nil)
	default:
		commands[0].settle(client.Process(ctx, &commands[0]))
	}
	if c.Kind == Ring && !l.direct {
		l.voidMisrouted(commands, lackedShards || c.lacksShards())
	}
	if !l.direct && !f.isProbe && commands[0].request == f.requests[0] {
		commands[0].checkKeys(commands[0].Cmd.Args()) // A hook may have sent a copy of the renamed command.
		c.hooks.noteValues(f.requests[0].Context, commands[0].Err() == nil || IsAnswer(commands[0].Err()))
	}
	return *last != any(&f.mark)
}

// context returns the context that the hooks get for f.
func (f *flight) context() context.Context {
	s, ctx := f.lane.sender, f.requests[0].Context
	if s.options.NoPipelining { // Nothing is shared, so there is nothing to learn.
		return detach(ctx)
	}
	f.ctx = watchedContext{backend.Detached{Context: ctx}, &s.client.hooks}
	return &f.ctx
}

// ErrRenamedKey is the error of a request whose shard is not known: see voidMisrouted.
var ErrRenamedKey = errors.New("a shard of the Ring is down, and a hook renames keys")

// voidMisrouted fails the commands that a Ring may have sent to a substitute for their shard. The
// route of a key that a hook has renamed was not checked beforehand. Its errors stay, because the
// clean-up has to get past NOSCRIPT.
func (l *lane) voidMisrouted(commands []command, lacksShards bool) {
	for i := range commands {
		c := &commands[i]
		key := c.request.Key()
		if server, _ := l.sender.client.ServerOf(key); server != l.server {
			c.SetErr(errors.New("the Ring has changed its shards"))
		} else if lacksShards && c.Err() == nil && c.Args()[scripts.FirstKey] != any(key) {
			c.SetErr(ErrRenamedKey)
		}
	}
}

// execPipeline sends the commands, and then last unless it is nil.
func execPipeline(ctx context.Context, pipe Pipeline, commands []command, last redis.Cmder) {
	for i := range commands {
		_ = pipe.Process(ctx, &commands[i]) // only adds it to the pipeline
	}
	if last != nil {
		_ = pipe.Process(ctx, last)
	}
	_, err := pipe.Exec(ctx)
	for i := range commands {
		commands[i].settle(err)
	}
}

// settle gives the command either a value or an error. err is what go-redis returned.
func (c *command) settle(err error) {
	switch {
	case c.Val() != nil:
		c.SetErr(nil) // answered before the connection broke; go-redis sets the error in all commands
	case c.Err() == nil:
		c.SetErr(err) // of a hook
	}
}
