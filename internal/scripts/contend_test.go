package scripts_test

import (
	"slices"

	"github.com/lilith/distlock/internal/scripts"
)

// contend is an attempt of the process that has the entry caller. It has just begun to wait.
func contend(mode string) call { return contendWith(acquire(own, short, scripts.None), mode) }

func contendWith(c call, mode string) call {
	return call{scripts.Contend, c.token, append(c.keys, queue), c.args}.from(scripts.ContendArgs, caller, 0, long, 0, mode)
}

var contendScenarios = []scenario{
	{
		name:  "contend: a free lock is granted, and no queue is made",
		call:  contendWith(acquireUnfenced(short), scripts.Yield),
		want:  outcome{reply: 0, lock: text(own, short)},
		again: &outcome{reply: []any{"again", 0}, lock: text(own, short)},
	},
	{
		name:  "contend: without yielding, a free lock is granted although others wait",
		given: queued(long, first),
		call:  contendWith(acquireUnfenced(short), scripts.None),
		want:  outcome{reply: 0, lock: text(own, short), queue: queueOf(long, first)},
		again: &outcome{reply: []any{"again", 0}, lock: text(own, short), queue: queueOf(long, first)},
	},
	{
		name:  "contend: a process that is refused enters the queue",
		given: append(queued(short, first), set(lock, other, short)),
		call:  contend(scripts.Yield),
		want: outcome{
			reply: []any{"refused", within(short), other, "queued"}, lock: text(other, short), queue: queueOf(long, first, caller),
		},
	},
	{
		name:  "contend: a free lock is yielded to those that wait",
		given: queued(short, first, second),
		call:  contend(scripts.Yield),
		want:  outcome{reply: []any{"yielded", 2}, queue: queueOf(long, first, second, caller)},
		again: &outcome{reply: []any{"yielded", 3}, queue: queueOf(long, first, second, caller)},
	},
	{
		name:  "contend: a process does not yield to itself",
		given: queued(short, caller),
		call:  contendWith(acquireUnfenced(short), scripts.Yield),
		want:  outcome{reply: 0, lock: text(own, short), queue: queueOf(short, caller)},
		again: &outcome{reply: []any{"again", 0}, lock: text(own, short), queue: queueOf(short, caller)},
	},
	{
		name:  "contend: no process is queued behind a success",
		given: []command{set(lock, other+"/completed", short)},
		call:  contend(scripts.None),
		want:  outcome{reply: []any{"refused", within(short), other + "/completed"}, lock: text(other+"/completed", short)},
	},
	{
		name:  "contend: a refusal does not say that a process is queued in foreign data",
		given: slices.Concat([]command{set(lock, other, short)}, setList(queue, long)),
		call:  contend(scripts.None),
		want:  outcome{reply: []any{"refused", within(short), other}, lock: text(other, short), queue: list(long)},
	},
	{
		name:  "contend: a token that was released is refused",
		given: []command{set(scripts.TombstoneKey(lock, own), "1", short)},
		call:  contend(scripts.None),
		want:  outcome{reply: []any{"released"}, tombstone: text("1", short)},
	},
}
