package main

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/owner"
)

// A nodeHolder says whose key one server has. The JSON names are stable.
type nodeHolder struct {
	Owner     string `json:"owner,omitempty"`
	Token     string `json:"token,omitempty"`     // "" for readers
	Completed bool   `json:"completed,omitempty"` // the key is the record of a job that has succeeded
	Shared    bool   `json:"shared,omitempty"`    // readers have the key
}

// holderOf returns the holder of a key for which a server has reported value.
func holderOf(value string) nodeHolder {
	if value == owner.Readers {
		return nodeHolder{Shared: true}
	}
	return nodeHolder{Owner: owner.Name(value), Token: value, Completed: owner.IsCompleted(value)}
}

// text returns the whole token, because two leases of one owner differ only in its UUID.
func (h nodeHolder) text() string {
	switch {
	case h.Shared:
		return "readers"
	case owner.IsValue(h.Token):
		return output.Quote(h.Token)
	}
	return output.QuoteAlways(h.Token) + " (another library or program)"
}

// A disagreement is a way in which the servers differ about one key. Larger values are more serious.
type disagreement uint8

const (
	noDisagreement disagreement = iota
	minorityHolder              // the only holder cannot have a majority
	severalHolders
)

// disagreementOf judges one key. values has an entry for each server that has the key. Of all servers,
// free have answered that they lack it.
func disagreementOf(values []string, free, servers int) disagreement {
	holders := make(map[string]bool)
	for _, value := range values {
		holders[owner.WithoutCompletion(value)] = true // A server may have missed the success of its holder.
	}
	switch {
	case len(holders) > 1:
		return severalHolders
	case len(holders) == 1 && servers-free < majority.Of(servers):
		return minorityHolder
	}
	return noDisagreement
}

// text says what d can mean. It has no text from a server.
func (d disagreement) text() string {
	const meaning = ". A rival's attempt may be under way, or a server has missed a release, and such a key just expires. " +
		"If the key is renewed, processes may have different lists of nodes, and two may be at work."
	switch d {
	case minorityHolder:
		return "some servers have the key of a holder without a majority" + meaning
	case severalHolders:
		return "the servers have the keys of different holders" + meaning
	}
	return ""
}

// addHolders adds to r whose key each server has, and how the servers disagree about the key or its permits.
func (r *statusReport) addHolders(votes []backend.Vote, permits permitSurvey) {
	var values []string
	free := 0
	for i, v := range votes {
		switch v.Outcome {
		case backend.Granted:
			free++
		case backend.Refused:
			values = append(values, v.Value)
			r.Nodes[i].nodeHolder = holderOf(v.Value)
		}
		r.Nodes[i].DisputedPermits = permits.disputed[i]
	}
	ofKey := disagreementOf(values, free, len(votes))
	r.Disagreement = max(ofKey, permits.disagreement).text()
	isUnnamed := len(values) > 0 && !r.Locked // The lines above the table name only a majority's holder.
	r.showsHolders = ofKey != noDisagreement || isUnnamed
}

// writeDisputedPermits writes a table with the holder on each server, for the permits about which they disagree.
func (r *statusReport) writeDisputedPermits(w io.Writer) {
	rows := make(map[int]string) // by permit
	for _, n := range r.Nodes {
		for _, p := range n.DisputedPermits {
			holder := holderOf(p.Token).text()
			rows[p.Permit] += fmt.Sprintf("%d\t%s\t%s\t%s\n", p.Permit, n.name(), lasting(p.RemainingMS), holder)
		}
	}
	if len(rows) > 0 {
		fmt.Fprintln(w, "\nPERMIT\tNODE\tREMAINING\tHOLDER")
	}
	for _, permit := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprint(w, rows[permit])
	}
}
