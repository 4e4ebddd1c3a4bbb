package sim

import (
	"context"
	"time"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

// activeFaults has, for each injected fault of the plan, the function that heals it.
type activeFaults map[int]func()

// schedulePlan schedules the injection of all planned faults.
func (r *run) schedulePlan() activeFaults {
	active := make(activeFaults)
	for i := range r.config.Plan {
		p := r.config.Plan[i]
		r.net.schedule(p.At, func() { r.inject(i, p, active) })
	}
	return active
}

func (r *run) inject(i int, p chaos.Planned, active activeFaults) {
	switch f := p.Fault.(type) {
	case chaos.Pause: // A simulation does not aim at an operation, so the record must not name one.
		p.Fault = chaos.Pause{Client: f.Client}
	case chaos.Kill:
		p.Fault = chaos.Kill{Client: f.Client}
	case chaos.Lasting:
		p.For = max(p.For, f.Lasts())
	}
	heal, err := chaos.Inject(context.Background(), p.Fault, r, r.recorder)
	if err != nil {
		return // The history has it, unless the fault is unsupported.
	}
	active[i] = func() {
		if _, still := active[i]; !still {
			return
		}
		if heal() != nil { // retry; healAll tries again at the end
			r.net.schedule(10*time.Millisecond, active[i])
			return
		}
		delete(active, i)
	}
	r.net.schedule(p.For, active[i])
}

// RetriesHealing tells chaos.Inject to try a healing only once, because inject schedules the retries.
func (r *run) RetriesHealing() {}

// healAll heals all faults and ends the random network faults.
func (r *run) healAll(active activeFaults) error {
	r.net.faultRate = 0
	for try := 0; len(active) > 0; try++ {
		if try == 100 {
			return errUnhealed
		}
		for i := range r.config.Plan {
			if end := active[i]; end != nil {
				end()
			}
		}
		r.net.run(r.config.Duration + time.Duration(try+1)*20*time.Millisecond)
	}
	r.recorder.Amend(func(h *history.History) { h.Healed = r.net.now() })
	return nil
}
