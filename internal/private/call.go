// Package private has the options that the command gives to a call, and that have no public name.
package private

// A Call has the options of one acquisition that have no public name. The argument of a distlock.Option embeds it.
type Call struct {
	// SkipsIfHeld means that the caller skips its work if another owner has the key, as TryDo and the command do. It must
	// not skip if nobody has won the vote, so the error of such a split vote also matches health.ErrUndecided.
	SkipsIfHeld bool

	// HasOuterReader means that a parent process has a shared lease on the key. A writer that waits keeps new readers out.
	// But it waits for the outer reader, which waits for this call. So this call overtakes the writer.
	HasOuterReader bool

	// WaitOver, unless it is nil, replaces context.DeadlineExceeded in the error of a call whose WithWait is over.
	// It must wrap that error. The command uses it to name its flag.
	WaitOver error
}

func (c *Call) set(to Call) { *c = to }

// AsOption returns c as an option, for the command: AsOption[distlock.Option](c). The other type parameters are inferred.
// Options is the struct that an option changes, which only package distlock can name, and P is the pointer to it.
func AsOption[Option ~func(*Options), Options any, P interface {
	*Options
	set(Call)
}](c Call) Option {
	return func(o *Options) { P(o).set(c) }
}
