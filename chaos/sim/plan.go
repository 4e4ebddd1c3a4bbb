package sim

import (
	"context"
	"errors"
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
	ctx := context.Background()
	in := history.Injection{Row: p.Fault.Row(), Fault: p.Fault.String(), Breaks: p.Fault.Breaks(), Start: r.net.now()}
	in.Node, in.Client = p.Fault.Target(r)
	if multi, ok := p.Fault.(chaos.Wide); ok {
		for _, n := range multi.On().List() {
			in.Nodes = append(in.Nodes, r.nodes[n].name)
		}
	}
	heal, err := p.Fault.Inject(ctx, r)
	if errors.Is(err, chaos.ErrUnsupported) {
		return // the fault had no target
	}
	if err != nil {
		in.Err = err.Error()
		r.recorder.Injection(in)()
		return
	}
	healed := r.recorder.Injection(in)
	active[i] = func() {
		if _, still := active[i]; !still {
			return
		}
		if heal(ctx) != nil { // retry; healAll tries again at the end
			r.net.schedule(10*time.Millisecond, active[i])
			return
		}
		delete(active, i)
		healed()
	}
	r.net.schedule(p.For, active[i])
}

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
