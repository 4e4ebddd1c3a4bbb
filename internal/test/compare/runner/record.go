//go:build integration

package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"sync"

	"github.com/lilith/distlock/internal/test/compare"
)

// A record has the baseline's figures in the first round of each situation. The baseline rarely changes, and playing
// those rounds is nearly half of a comparison. Both builds play all later rounds, which a finding needs.
type record struct {
	Program string                     // the hash of the baseline, which includes the situations and Go itself
	Figures map[string]compare.Figures // by situation

	mu sync.Mutex
}

// readRecord returns the record in a file. It is empty if the file is missing, damaged, or of another program.
func readRecord(file, program string) *record {
	hash := fmt.Sprintf("%x", sha256.Sum256(must(os.ReadFile(program))))
	r := new(record)
	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, r) != nil || r.Program != hash {
		return &record{Program: hash, Figures: make(map[string]compare.Figures)}
	}
	return r
}

// play returns the baseline's figures in a round, from the record if it has them.
func (r *record) play(baseline player, s compare.Situation, round int) compare.Figures {
	if round > 0 {
		return baseline.play(s, round)
	}
	r.mu.Lock()
	figures, isKnown := r.Figures[s.String()]
	r.mu.Unlock()
	if isKnown {
		return figures
	}
	figures = baseline.play(s, round)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Figures[s.String()] = figures
	return figures
}

func (r *record) write(file string) error { return os.WriteFile(file, must(json.Marshal(r)), 0o600) }
