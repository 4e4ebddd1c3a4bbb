// Package compare finds the situations in which one build of the library does worse than another.
//
// Fixed limits cannot see that a correction for one kind of trouble has made another kind worse. So
// .ci/compare builds the program in ./runner twice, and both builds play the same situations. This package
// chooses the situations and judges the figures. It knows nothing of locks, and stores no figures.
//
// A sample has each program with each trouble for every second length, and with each setting
// without trouble. Each other pair of values occurs in it too. Programs in which one kind of call
// harms another are played only with the trouble that they are aimed at: see play.Aimed. Leases
// have the library's default grace period, except with the settings grace and no-grace, and in the
// program ttls.
//
// Without trouble the tolerances are fine, so that a slower hand-over shows. In trouble they are
// coarse, such as a time that has doubled and grown by a second. Only a take-over well after the
// trouble must be as quick as before. Many small losses show in the sums over all situations, which
// each run prints.
//
// Each client has a Limiter that counts failures as a circuit breaker would. So the comparison also
// sees a timeout that the library causes in the program's client and hides from its own callers.
//
// A run that passes keeps the commit's figures in ~/.cache/distlock, which nearly halves the time
// of the next one. Before a release, "bash .ci/long samples" plays three more samples, and both
// libraries anew.
package compare

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// The dimensions of a situation.
const (
	Program = iota
	Trouble
	Length
	Struck
	Deployment
	Setting
	dimensions
)

// A Situation has one value of each dimension.
type Situation [dimensions]string

func (s Situation) String() string { return strings.Join(s[:], "/") }

// A Space has the values of each dimension. A value that is listed twice is chosen twice as often.
type Space [dimensions][]string

// Parse is the inverse of Situation.String.
func (sp Space) Parse(name string) (Situation, error) {
	values := strings.Split(name, "/")
	if len(values) != dimensions {
		return Situation{}, fmt.Errorf("%q is not program/trouble/length/struck/deployment/setting", name)
	}
	for d, value := range values {
		if !slices.Contains(sp[d], value) {
			return Situation{}, fmt.Errorf("%q is none of %q", value, slices.Compact(slices.Clone(sp[d])))
		}
	}
	return Situation(values), nil
}

// Sample returns situations in which each pair of values occurs. Each program meets each trouble for every second
// length. It also runs with each setting and the first trouble, which should be none, because trouble drowns
// small delays. The seed decides the rest.
func (sp Space) Sample(seed uint64) []Situation {
	random := rand.New(rand.NewPCG(seed, 0))
	var sample []Situation
	add := func(s Situation) {
		for d, value := range s {
			if value == "" {
				s[d] = sp[d][random.IntN(len(sp[d]))]
			}
		}
		sample = append(sample, s)
	}
	for _, s := range sp.product(Program, Trouble) {
		if lengths := sp[Length]; s[Trouble] != sp[Trouble][0] {
			for i := random.IntN(2); i < len(lengths); i += 2 {
				s[Length] = lengths[i]
				add(s)
			}
		}
	}
	for _, s := range sp.product(Program, Setting) {
		s[Trouble], s[Length] = sp[Trouble][0], sp[Length][0]
		add(s)
	}
	for a := range dimensions {
		for b := range a {
			for _, pair := range sp.product(a, b) {
				if !slices.ContainsFunc(sample, func(s Situation) bool { return s[a] == pair[a] && s[b] == pair[b] }) {
					add(pair)
				}
			}
		}
	}
	return sample
}

// product returns all combinations of the given dimensions, and leaves the other dimensions empty.
func (sp Space) product(of ...int) []Situation {
	if len(of) == 0 {
		return []Situation{{}}
	}
	var all []Situation
	for _, s := range sp.product(of[1:]...) {
		for _, s[of[0]] = range sp[of[0]] {
			all = append(all, s)
		}
	}
	return all
}
