package compare

import (
	"maps"
	"slices"
)

// A Finding is a figure that has become worse, with its means over the plays of one situation.
type Finding struct {
	Figure        Figure
	Before, After float64
}

// Backoffs and the order of goroutines are random, so one play proves nothing. A figure gains a point in
// each round in which it is worse, and loses points in all others. It is dropped at no points, and reported
// at enoughPoints. A figure that is worse in one round of four by chance, and better as often, gets that
// far less than once in 100,000 times.
const (
	ifWorse, ifEqual, ifBetter = 1, -0.5, -3

	enoughPoints = 12
	maxRounds    = 48
)

// Judge plays rounds of one situation until it knows which figures are worse, beyond what the trades allow.
// play returns the figures of both builds. No figure is dropped before minRounds.
func Judge(minRounds int, tolerances Tolerances, trades []Trade, play func(round int) (before, after Figures)) []Finding {
	var findings []Finding
	var befores, afters []Figures
	open, points := slices.Sorted(maps.Keys(tolerances)), make(map[Figure]float64)
	for round := 0; len(open) > 0 && round < maxRounds; round++ {
		before, after := play(round)
		befores, afters = append(befores, before), append(afters, after)
		open = slices.DeleteFunc(open, func(f Figure) bool {
			isTraded := slices.ContainsFunc(trades, func(t Trade) bool { return t.allows(f, before, after) })
			switch {
			case tolerances.isWorse(f, before, after) && !isTraded:
				points[f] += ifWorse
			case tolerances.isWorse(f, after, before):
				points[f] += ifBetter
			default:
				points[f] += ifEqual
			}
			if points[f] >= enoughPoints {
				findings = append(findings, Finding{f, f.mean(befores), f.mean(afters)})
				return true
			}
			return points[f] <= 0 && round+1 >= minRounds
		})
	}
	return findings
}

// mean returns the mean of f over the plays that have measured it.
func (f Figure) mean(plays []Figures) float64 {
	var sum, count float64
	for _, figures := range plays {
		if value, ok := figures[f]; ok {
			sum, count = sum+value, count+1
		}
	}
	return sum / count
}
