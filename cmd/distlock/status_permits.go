package main

import (
	"context"
	"slices"
	"time"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// maxPermitKeysSize is the limit of [distlock.WithPermits] for the keys of all permits, in bytes.
const maxPermitKeysSize = 8 << 20

// A permitReport is a held permit other than 0, which is the key itself. The JSON names are stable.
type permitReport struct {
	Permit      int    `json:"permit"`
	Owner       string `json:"owner"`
	Token       string `json:"token"`
	RemainingMS int64  `json:"remaining_ms"`
}

// A permitSurvey has what the servers say about the permits from 1 on.
type permitSurvey struct {
	held         []permitReport         // by one owner on a majority of the servers
	disputed     map[int][]permitReport // by the index of a server: what it has of the permits about which they disagree
	disagreement disagreement           // the most serious one
}

// surveyPermits reads all permits that the key can have, because the servers do not know how many it has.
func surveyPermits(ctx context.Context, conn *connect.Conn, t *connect.Target) permitSurvey {
	count := min(maxPermits, maxPermitKeysSize/len(t.Key))
	survey := node.Survey(&backend.FreePermitsRequest{Limits: t.Limits(), Key: t.Key, Permits: count})
	answers := connect.AskAll(ctx, conn.Clients, survey)
	s := permitSurvey{disputed: make(map[int][]permitReport)}
	for permit := 1; permit < count; permit++ {
		s.add(permit, answers)
	}
	return s
}

func (s *permitSurvey) add(permit int, answers []connect.Answer) {
	var tokens []string
	free := 0
	onServer := make(map[int]permitReport)
	remaining := make(map[string][]time.Duration) // by token
	for i, a := range answers {
		switch {
		case permit >= len(a.Details().Permits): // The server has not answered.
		case a.Details().Permits[permit].Free:
			free++
		default:
			p := a.Details().Permits[permit]
			tokens = append(tokens, p.Owner)
			onServer[i] = permitReport{permit, owner.Name(p.Owner), p.Owner, millis(p.Remaining)}
			remaining[p.Owner] = append(remaining[p.Owner], p.Remaining)
		}
	}
	quorum := majority.Of(len(answers))
	for token, times := range remaining {
		if len(times) >= quorum {
			slices.Sort(times)
			s.held = append(s.held, permitReport{permit, owner.Name(token), token, millis(times[len(times)-quorum])})
		}
	}
	if d := disagreementOf(tokens, free, len(answers)); d != noDisagreement {
		s.disagreement = max(s.disagreement, d)
		for i, p := range onServer {
			s.disputed[i] = append(s.disputed[i], p)
		}
	}
}

// permitsForJSON returns a copy of permits with texts that are valid UTF-8.
func permitsForJSON(permits []permitReport) []permitReport {
	valid := slices.Clone(permits)
	for i := range valid {
		p := &valid[i]
		p.Owner, p.Token = output.JSONString(p.Owner), output.JSONString(p.Token)
	}
	return valid
}
