package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
)

// sharedState is the state that all clients of a run share.
type sharedState struct {
	config   workloadConfig // without Name, Index, Life and Workers
	label    string         // the label of this run's goroutines
	recorder *Recorder
	register Register
	ledger   Ledger

	mu   sync.Mutex
	keys []string // to lock from now on
}

func (s *sharedState) lockKeys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys
}

func (s *sharedState) setKeys(keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys = keys
}

// workersOf returns how many workers share the Locker of a client. Half of the clients have one. In
// the others, workers can hand a lock to one another.
func workersOf(seed uint64, index int) int {
	r := rand.New(rand.NewPCG(seed, uint64(index)))
	return []int{1, 1, 2, 3}[r.IntN(4)]
}

// configFor returns the configuration of a client. life counts the clients that were killed at this
// index.
func (s *sharedState) configFor(index, life int) workloadConfig {
	c := s.config
	c.Keys = s.lockKeys()
	c.Index, c.Life, c.Name = index, life, fmt.Sprintf("client-%d", index+1)
	c.Workers = workersOf(c.Seed, index)
	if life > 0 {
		c.Name += fmt.Sprintf(".%d", life+1)
	}
	return c
}

// ledgerReads holds, for each worker of a client, the list that it last read from the Ledger. The
// zero value is empty.
type ledgerReads struct {
	mu       sync.Mutex
	byWorker map[int][]int64
}

func (r *ledgerReads) read(from *Ledger, worker int, key string) {
	list := from.Read(key)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byWorker == nil {
		r.byWorker = make(map[int][]int64)
	}
	r.byWorker[worker] = list
}

// put writes back the list that the worker last read, with value appended.
func (r *ledgerReads) put(to *Ledger, worker int, key string, value int64) {
	r.mu.Lock()
	list := append(slices.Clip(r.byWorker[worker]), value)
	r.mu.Unlock()
	to.Put(key, list)
}
