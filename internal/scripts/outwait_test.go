package scripts_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

// outwait is an attempt of a waiter that has seen the holder other beside a counter with this value and expiry.
func outwait(counter, expiry int64) call {
	c := contendWith(acquire(own, short, 0), scripts.None)
	return call{scripts.Outwait, own, append(c.keys, scripts.TombstoneKey(lock, other)), append(c.args, other, counter, expiry)}
}

func TestOutwaitTellsALossFromADeletion(t *testing.T) {
	vanished, deleted := []any{"vanished"}, command{"DEL", lock}
	cases := map[string]struct {
		happens []command
		want    any
	}{
		"a deletion":                    {[]command{deleted}, 42},
		"a deletion after a renewal":    {[]command{deleted, set(fence, 41, week)}, 42},
		"a later holder that has gone":  {[]command{deleted, set(fence, 42, short)}, 43},
		"a flush":                       {[]command{{"FLUSHALL"}}, vanished},
		"a snapshot without the grant":  {[]command{set(lock, "earlier", short), set(fence, 40, week)}, vanished},
		"a snapshot without a renewal":  {[]command{deleted, set(fence, 41, long-time.Second)}, vanished},
		"a holder that has released it": {[]command{deleted, set(fence, 40, long), set(scripts.TombstoneKey(lock, other), 1, short)}, 41},
		"a newcomer after a loss":       {[]command{set(lock, "new", short), set(fence, 50, long)}, "new"},
		"a holder that has put it back": {[]command{{"DEL", fence}}, other},
	}
	onEachServer(t, func(t *testing.T, s server) {
		if !s.isRedis {
			t.Skip("the library does not send this script to miniredis, whose expiries ignore its clock")
		}
		for name, c := range cases {
			t.Run(name, func(t *testing.T) {
				r := &runner{T: t, server: s}
				r.do("FLUSHALL")
				r.do(set(lock, other, short)...)
				r.do(set(fence, 41, long)...)
				seen, _ := r.eval(outwait(0, 0)).([]any)
				require.Len(t, seen, 6)
				require.EqualValues(t, 41, seen[4])
				for _, each := range c.happens {
					r.do(each...)
				}
				answer := r.eval(outwait(41, r.number(seen[5])))
				if holder, isRefusal := c.want.(string); isRefusal {
					require.Subset(t, answer, []any{"refused", holder})
				} else {
					r.match(c.want, answer, "reply")
				}
				require.Empty(t, r.keysWithoutExpiry())
			})
		}
	})
}
