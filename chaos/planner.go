package chaos

import (
	"math"
	"math/rand/v2"
	"time"
)

// A planner makes a plan.
type planner struct {
	pace   *pace
	rand   *rand.Rand
	kinds  []Kind
	lease  time.Duration
	world  planWorld
	themes map[theme]bool // themes for which there are faults
	chosen []int          // how often each kind was chosen
	phases []phase        // remaining phases of this round
	plan   []Planned

	idleAt  map[string]time.Duration // end of the last fault of each node and client, by name
	votesAt map[int]time.Duration    // when each node can vote again
}

func newPlanner(pc *pace, seed uint64, kinds []Kind, nodes, clients int, lease time.Duration) *planner {
	p := &planner{
		pace: pc, rand: rand.New(rand.NewPCG(seed, 0xfa017)), kinds: kinds, lease: lease,
		world: newPlanWorld(nodes, clients), chosen: make([]int, len(kinds)), themes: make(map[theme]bool),
		idleAt: make(map[string]time.Duration), votesAt: make(map[int]time.Duration),
	}
	if lease <= 0 {
		return p
	}
	// What a fault breaks may depend on its random values, so look at a few samples.
	sample := rand.New(rand.NewPCG(seed, 0x7a57e))
	for _, k := range kinds {
		for range 8 {
			if f := k.New(sample, nodes, clients, lease); f != nil {
				p.themes[themeOf(f)] = true
			}
		}
	}
	return p
}

// nextPhase returns the next phase. It skips phases for whose theme there are no faults.
func (p *planner) nextPhase() phase {
	for {
		if len(p.phases) == 0 {
			p.phases = append(p.phases, p.pace.phases...)
			p.rand.Shuffle(len(p.phases), func(i, j int) { p.phases[i], p.phases[j] = p.phases[j], p.phases[i] })
		}
		next := p.phases[0]
		p.phases = p.phases[1:]
		if !next.faults || p.themes[next.theme] {
			return next
		}
	}
}

// add adds one fault to the plan, if it finds one that is allowed now.
func (p *planner) add(now time.Duration, in phase) {
	// Half of the faults of a phase are of its theme.
	onTheme := p.rand.IntN(2) == 0
	for try := range 12 {
		i := p.choose()
		f := p.kinds[i].New(p.rand, len(p.world.nodes), len(p.world.clients), p.lease)
		if f == nil || !in.allows(themeOf(f)) || onTheme && try < 8 && themeOf(f) != in.theme {
			continue
		}
		long := p.length(f)
		nodes, names := p.targets(f)
		if p.isBusy(now, names) || !p.mayBreak(now, f, nodes, in) {
			continue
		}
		if back, ok := f.(GoBack); ok && !p.addSnapshot(now, back, names) {
			continue
		}
		p.chosen[i]++
		p.reserve(now, long, f, nodes, names)
		p.plan = append(p.plan, Planned{At: now, For: long, Fault: f})
		return
	}
}

// choose returns a random kind by weight. Of three candidates it takes the one that was chosen
// least often, so that short plans have rare kinds too.
func (p *planner) choose() int {
	best, least := 0, math.Inf(1)
	for range 3 {
		i := p.randomKind()
		if n := float64(p.chosen[i]) / float64(max(p.kinds[i].Weight, 1)); n < least {
			best, least = i, n
		}
	}
	return best
}

// randomKind returns the index of a random kind, by weight.
func (p *planner) randomKind() int {
	total := 0
	for i := range p.kinds {
		total += max(p.kinds[i].Weight, 1)
	}
	at := p.rand.IntN(total)
	for i := range p.kinds {
		if at -= max(p.kinds[i].Weight, 1); at < 0 {
			return i
		}
	}
	return len(p.kinds) - 1
}

// length returns a random duration for f. It is distributed on a logarithmic scale.
func (p *planner) length(f Fault) time.Duration {
	longest := 1.5
	if f.Row().Traits().Instant && isBuiltIn(f) {
		longest = 0.5 // such faults have no duration, only consequences
	}
	low, high := math.Log(float64(p.lease)/40), math.Log(float64(p.lease)*longest)
	long := time.Duration(math.Exp(low + (high-low)*p.rand.Float64())).Truncate(time.Microsecond)
	if f, ok := f.(Lasting); ok {
		long = max(long, f.Lasts())
	}
	return long
}

// targets returns the nodes that a fault acts on, and the names of these nodes and clients.
func (p *planner) targets(f Fault) (nodes NodeSet, names []string) {
	if f, ok := f.(Wide); ok {
		nodes = f.On()
		for _, i := range nodes.List() {
			names = append(names, nodeName(p.world, i))
		}
		return nodes, names
	}
	node, client := f.Target(p.world)
	for i, n := range p.world.nodes {
		if n.Name() == node {
			return SetOf(i), []string{node}
		}
	}
	return 0, []string{client}
}

func (p *planner) isBusy(now time.Duration, names []string) bool {
	for _, name := range names {
		if now < p.idleAt[name] {
			return true
		}
	}
	return false
}

// mayBreak reports whether the phase allows f to disable its nodes now.
func (p *planner) mayBreak(now time.Duration, f Fault, nodes NodeSet, in phase) bool {
	if in.majority || !f.Row().Traits().CostsVotes {
		return true
	}
	broken := nodes
	for i := range p.world.nodes {
		if now < p.votesAt[i] {
			broken |= SetOf(i)
		}
	}
	minority := (len(p.world.nodes) - 1) / 2
	if minority > 0 {
		return broken.Len() <= minority
	}
	// With one or two nodes, each is needed for a majority, so all need times without faults.
	for _, i := range nodes.List() {
		if now < p.votesAt[i]+p.lease {
			return false
		}
	}
	return broken == nodes
}

func (p *planner) reserve(now, long time.Duration, f Fault, nodes NodeSet, names []string) {
	for _, name := range names {
		p.idleAt[name] = now + long + p.lease/40
	}
	if !f.Row().Traits().CostsVotes {
		return
	}
	whole := now + long
	if f.Row().Restarts() {
		whole += time.Duration(float64(p.lease) * p.pace.abstention)
	}
	for _, i := range nodes.List() {
		p.votesAt[i] = max(p.votesAt[i], whole)
	}
}

// addSnapshot adds the Remember for a GoBack, at an earlier time when the node is up. It reports
// whether there is such a time.
func (p *planner) addSnapshot(now time.Duration, f GoBack, names []string) bool {
	since := p.idleAt[names[0]]
	before := share(p.rand, p.lease, 0.02, 0.7)
	if now-since < p.lease/50 {
		return false
	}
	p.plan = append(p.plan, Planned{At: max(now-before, since), Fault: Remember(f)})
	return true
}
