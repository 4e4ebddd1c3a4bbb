package private

// A Call has the options of one acquisition that have no public name. The argument of a distlock.Option embeds it.
type Call struct {
	// SkipsIfHeld means that the caller skips its work if another owner has the key, as TryDo and the command do. It must
	// not take rivals for an owner, so the error of a vote that only they have split also matches health.ErrUndecided.
	SkipsIfHeld bool

	// HasOuterReader means that a parent process has a shared lease on the key. A writer that waits keeps new readers out.
	// But it waits for that outer reader, which waits for this one, so this one overtakes it.
	HasOuterReader bool

	// WaitOver, unless it is nil, stands for context.DeadlineExceeded in the error of a call whose WithWait is over, and
	// must match it. The command names its flag with it.
	WaitOver error
}

func (c *Call) set(to Call) { *c = to }

// AsOption returns c as an option, for the command: AsOption[distlock.Option](c). The other type parameters are inferred.
// They stand for the argument of an option, which only package distlock can name.
func AsOption[Option ~func(*Options), Options any, P hasCall[Options]](c Call) Option {
	return func(o *Options) { P(o).set(c) }
}

type hasCall[Options any] interface {
	*Options
	set(Call)
}
