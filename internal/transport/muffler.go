package transport

import (
	"context"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

// A muffler is the innermost hook of one connection. The program's hooks get an empty reply in place of an error, because circuit
// breakers do not take that for a failure. Otherwise a few Lockers on one client would open a breaker in the shortest outage.
type muffler struct {
	hidden       atomic.Pointer[error] // while there is one, nothing is sent
	hidesAnswers atomic.Bool           // the error replies too, which go-redis needs during a login
}

// reveal returns the hidden error, or else err.
func (m *muffler) reveal(err error) error {
	if hidden := m.hidden.Load(); hidden != nil {
		return *hidden
	}
	return err
}

func (m *muffler) muffle(send func() error, cmds ...redis.Cmder) error {
	if m.hidden.Load() == nil {
		err := send()
		if err == nil || IsAnswer(err) && !m.hidesAnswers.Load() && !redis.IsMaxClientsError(err) {
			return err
		}
		m.hidden.Store(&err)
	}
	var shown error = redis.Nil
	if len(cmds) == 1 && cmds[0].Name() == "hello" {
		shown = nil // go-redis would take redis.Nil, like the reply of a full server, for a refusal, and turn the client's cache off for good.
	}
	for _, cmd := range cmds {
		cmd.SetErr(shown)
	}
	return shown
}

// DialHook implements redis.Hook.
func (*muffler) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook.
func (m *muffler) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		return m.muffle(func() error { return next(ctx, cmd) }, cmd)
	}
}

// ProcessPipelineHook implements redis.Hook.
func (m *muffler) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		return m.muffle(func() error { return next(ctx, cmds) }, cmds...)
	}
}
