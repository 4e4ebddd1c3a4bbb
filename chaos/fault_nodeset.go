package chaos

import (
	"context"
	"errors"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A NodeSet is a set of node indexes below 64.
type NodeSet uint64

// SetOf returns the set of the given nodes.
func SetOf(nodes ...int) NodeSet {
	var s NodeSet
	for _, i := range nodes {
		s |= 1 << i
	}
	return s
}

// Len returns the number of nodes in s.
func (s NodeSet) Len() int { return bits.OnesCount64(uint64(s)) }

// Has reports whether s contains node i.
func (s NodeSet) Has(i int) bool { return s>>i&1 == 1 }

// List returns the nodes of s in ascending order.
func (s NodeSet) List() []int {
	list := make([]int, 0, s.Len())
	for i := range 64 {
		if s.Has(i) {
			list = append(list, i)
		}
	}
	return list
}

func (s NodeSet) String() string {
	names := make([]string, 0, s.Len())
	for _, i := range s.List() {
		names = append(names, strconv.Itoa(i))
	}
	return strings.Join(names, ", ")
}

// randomSet returns a random set of size nodes out of n.
func randomSet(r *rand.Rand, n, size int) NodeSet { return SetOf(r.Perm(n)[:size]...) }

// inject calls one for each node of s. If a call fails, it heals the others.
func (s NodeSet) inject(ctx context.Context, w World, one func(i int) (step, error)) (step, error) {
	if s == 0 {
		return nil, noEffect("its set of nodes is empty")
	}
	if _, err := nodeAt(w, slices.Max(s.List())); err != nil {
		return nil, err
	}
	open := make(map[int]func(context.Context) error, s.Len())
	heal := func(ctx context.Context) error {
		var errs []error
		for _, i := range s.List() {
			if open[i] == nil {
				continue
			}
			if err := open[i](ctx); err != nil {
				errs = append(errs, err)
				continue
			}
			delete(open, i) // a retry heals only the rest
		}
		return errors.Join(errs...)
	}
	for _, i := range s.List() {
		h, err := one(i)
		if err != nil {
			return nil, errors.Join(err, heal(context.WithoutCancel(ctx)))
		}
		open[i] = h
	}
	return heal, nil
}

// A Wide fault acts on several nodes.
type Wide interface {
	Fault
	On() NodeSet
}

// A Lasting fault must last for a minimum duration to have its effect.
type Lasting interface {
	Fault
	Lasts() time.Duration
}

// An Aimed fault has the most effect at a certain moment, such as during a release. Aim waits for
// that moment, or until ctx is cancelled. The fault is injected in either case.
type Aimed interface {
	Fault
	Aim(ctx context.Context, w World) error
}
