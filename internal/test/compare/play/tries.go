package play

import (
	"math/rand/v2"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// tries is a stream of TryDo calls for one key, all of which begin and end during the trouble. They arrive at random, so
// on a distant quorum new callers keep splitting the vote. A call that is skipped counts as a success.
type tries struct {
	processes, permits int
	rate               float64 // calls a second, in all processes together
	work               time.Duration
	options            []distlock.Option

	// hasHiddenOwner puts an owner's keys on only the second node. The trouble must take away the first.
	hasHiddenOwner bool
}

func (s tries) play(w *world) {
	const longestCall = 1200 * ms // a search for an owner
	for range s.processes {
		w.newProcess().do(background, "first", 0)
	}
	time.Sleep(time.Until(w.begins.Add(ms)))
	if s.hasHiddenOwner {
		for permit := range s.permits {
			w.servers[1].set(scripts.PermitKey("job", permit), "owner", time.Minute)
		}
	}
	options := append([]distlock.Option{distlock.WithPermits(s.permits)}, s.options...)
	for random := rand.New(rand.NewPCG(1, 2)); time.Until(w.ends) > longestCall; {
		l := w.processes[random.IntN(s.processes)].locker()
		w.running.Go(func() {
			w.call(func() error {
				_, err := l.TryDo(background, "job", workFor(s.work), options...)
				return err
			})
		})
		time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / s.rate))
	}
}
