package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// Planned is one fault of a plan. A plan is a list of them. It can be printed, repeated, and
// reduced to the faults that make a run fail.
type Planned struct {
	At    time.Duration // since the start of the plan
	For   time.Duration // from its injection to its healing; a Lasting fault takes at least its own time
	Fault Fault
}

func (p Planned) String() string {
	return fmt.Sprintf("at %v for %v: %v", p.At.Round(time.Millisecond), p.For.Round(time.Millisecond), p.Fault)
}

// Plan draws faults from kinds for the given numbers of nodes and clients, and returns them in
// order of time. The same arguments give the same plan.
//
// lease is the TTL of a typical lease. Faults last from 1/40 to 3/2 of it, and about a dozen start
// in each. They come in phases of one to three leases. Most phases leave a majority of the nodes
// healthy and keep all assumptions of the protocol. Some phases disable a majority. In some, nodes
// lose data or clocks jump, which breaks the assumptions of mutual exclusion. Mutual exclusion is
// checked in all other phases. A node or a client has at most one fault at a time.
//
// [Run] draws fewer faults than that, and disables a majority only briefly.
func Plan(seed uint64, kinds []Kind, nodes, clients int, lease, duration time.Duration) []Planned {
	return densePace.plan(seed, kinds, nodes, clients, lease, duration)
}

// A pace says how hard a plan is on the nodes.
type pace struct {
	phases []phase // of one round; each comes once, in random order

	// faultsPerLease is the number of faults that are tried for each lease. Those that the phase does
	// not allow are left out.
	faultsPerLease float64

	// abstention is how many leases a restart guard is taken to keep a restarted node from voting.
	abstention float64
}

// densePace is the pace of Plan, StartNemesis and the simulation. Faults that coincide find the most bugs.
var densePace = pace{faultsPerLease: 20, abstention: 1.6, phases: []phase{
	{theme: safeTheme, faults: true},
	{theme: safeTheme, faults: true},
	{theme: safeTheme, faults: true},
	{theme: safeTheme, faults: true, majority: true},
	{theme: dataLossTheme, faults: true},
	{theme: dataLossTheme, faults: true, majority: true},
	{theme: clockTheme, faults: true},
	{theme: keyTheme, faults: true},
	{},
}}

// lightPace is the pace of Run. A run has only seconds of real time, and tests no holder while the lock is
// unavailable. So it disables a majority only briefly.
var lightPace = pace{faultsPerLease: 6, abstention: 2.5, phases: []phase{
	{theme: safeTheme, faults: true},
	{theme: safeTheme, faults: true},
	{theme: safeTheme, faults: true},
	{theme: safeTheme, faults: true, majority: true, brief: true},
	{theme: dataLossTheme, faults: true},
	{theme: dataLossTheme, faults: true},
	{theme: dataLossTheme, faults: true, majority: true, brief: true},
	{theme: clockTheme, faults: true},
	{theme: keyTheme, faults: true},
}}

// plan draws faults at this pace. Plan describes the arguments.
func (pc *pace) plan(seed uint64, kinds []Kind, nodes, clients int, lease, duration time.Duration) []Planned {
	p := newPlanner(pc, seed, kinds, nodes, clients, lease)
	if len(p.themes) == 0 {
		return nil
	}
	for now := time.Duration(0); now < duration; {
		phase := p.nextPhase()
		length := share(p.rand, lease, 1, 3)
		if phase.brief && nodes > 2 { // with fewer, only such phases have faults that cost a vote
			length /= 6
		}
		end := min(now+length, duration)
		for phase.faults {
			now += time.Duration(p.rand.ExpFloat64() * float64(lease) / pc.faultsPerLease).Truncate(time.Microsecond)
			if now >= end {
				break
			}
			p.add(now, phase)
		}
		now = end
	}
	slices.SortStableFunc(p.plan, func(a, b Planned) int { return cmp.Compare(a.At, b.At) })
	return p.plan
}

// A theme is the assumption that the faults of a phase may break.
type theme uint8

const (
	safeTheme     theme = iota // none
	dataLossTheme              // nodes lose data in a restart, which a restart guard covers
	clockTheme                 // clocks run ahead
	keyTheme                   // running nodes lose keys
)

func themeOf(f Fault) theme {
	switch f.Breaks() {
	case "":
		return safeTheme
	case history.SoundClocks:
		return clockTheme
	}
	if traits := f.Row().Traits(); traits.Restarts && traits.MayLoseKeys {
		return dataLossTheme
	}
	return keyTheme
}

// A phase determines which faults are allowed.
type phase struct {
	theme    theme
	faults   bool // false: a time for recovery
	majority bool // faults may disable a majority
	brief    bool // it lasts at most half a lease
}

// allows reports whether the phase allows faults of theme t.
func (p phase) allows(t theme) bool { return t == safeTheme || t == p.theme }
