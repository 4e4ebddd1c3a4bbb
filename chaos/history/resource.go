package history

import (
	"cmp"
	"slices"
	"sync"
)

// A Register is a resource protected by fencing tokens. It has one number for each key, and refuses
// tokens older than the newest one that it has seen. It is a model for a resource of your own. All
// numbers of the zero value are 0. All methods are safe for concurrent use and do not block.
type Register struct {
	mu    sync.Mutex
	cells map[string]cell
}

// A cell is the value of one key, and the newest fencing token that was shown for it.
type cell struct {
	mark  int64  // the newest fencing token that was shown
	owner string // the token's owner
	value int64
}

// passes reports whether the resource accepts a fencing token. It accepts an equal token only from
// the same owner. From another owner it means that a lock gave one token to two holders.
func (c *cell) passes(owner string, fencing int64) bool {
	return fencing > c.mark || fencing == c.mark && fencing > 0 && owner == c.owner
}

// Open shows the fencing token to the resource and returns the value of key. It returns false if
// the resource has seen a newer token, or an equal one of another holder. A holder calls it before
// it reads the value. Writes of earlier holders are refused from then on, so none is lost.
func (r *Register) Open(key, owner string, fencing int64) (value int64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.cells[key]
	if !c.passes(owner, fencing) {
		return 0, false
	}
	// Update the mark first, so that no earlier holder can write after this read.
	c.mark, c.owner = fencing, owner
	r.keep(key, c)
	return c.value, true
}

// Write sets the value of key. It reports whether the resource accepted the token. The check and
// the write are one atomic step; otherwise a newer holder could write in between.
func (r *Register) Write(key, owner string, fencing, value int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.cells[key]
	if !c.passes(owner, fencing) {
		return false
	}
	r.keep(key, cell{mark: fencing, owner: owner, value: value})
	return true
}

func (r *Register) keep(key string, c cell) {
	if r.cells == nil {
		r.cells = make(map[string]cell)
	}
	r.cells[key] = c
}

// A Ledger is a resource without fencing tokens. It has a list of numbers for each key. A client
// reads the whole list and writes it back with one number appended. If two critical sections
// overlap, the last write removes the other's number. This shows overlaps without comparing clocks.
// Each number may be put only once. The zero value is empty. All methods are safe for concurrent
// use.
type Ledger struct {
	mu   sync.Mutex
	keys map[string]*ledgerKey
}

type ledgerKey struct {
	now    []int64
	erased map[int64]struct{} // numbers that were put and are missing now

	// eraser has, for each number that was ever missing, the number with which it was first
	// overwritten. That writer had read the list before the number was put. Later writers may only
	// have read the result.
	eraser map[int64]int64
}

// Read returns the list of key. The caller may append to it, but must not change its elements.
func (l *Ledger) Read(key string) []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.keys[key]
	if p == nil {
		return nil
	}
	return p.now[:len(p.now):len(p.now)]
}

// Put replaces the list of key by a list that was read before, with one number appended. It keeps
// list, and takes time proportional to its length.
func (l *Ledger) Put(key string, list []int64) {
	if len(list) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.keys[key]
	if p == nil {
		p = &ledgerKey{erased: make(map[int64]struct{}), eraser: make(map[int64]int64)}
		if l.keys == nil {
			l.keys = make(map[string]*ledgerKey)
		}
		l.keys[key] = p
	}
	same := 0
	for same < len(p.now) && same < len(list) && p.now[same] == list[same] {
		same++
	}
	by := list[len(list)-1]
	for _, v := range p.now[same:] {
		p.erased[v] = struct{}{}
		if _, before := p.eraser[v]; !before {
			p.eraser[v] = by
		}
	}
	for _, v := range list[same:] {
		delete(p.erased, v) // a client that had read it earlier put it back
	}
	p.now = list
}

// Lost returns the numbers of key that were put and are missing now, sorted.
func (l *Ledger) Lost(key string) []int64 {
	var lost []int64
	for _, e := range l.Erased() {
		if e.Key == key {
			lost = append(lost, e.Value)
		}
	}
	return lost
}

// Erased returns all missing numbers, sorted by key and number, for History.Erased.
func (l *Ledger) Erased() []Erasure {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []Erasure
	for key, p := range l.keys {
		for value := range p.erased {
			all = append(all, Erasure{Key: key, Value: value, By: p.eraser[value]})
		}
	}
	slices.SortFunc(all, func(a, b Erasure) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value))
	})
	return all
}
