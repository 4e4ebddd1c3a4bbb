package main

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
)

// verdictOf returns what the votes of all nodes say about a key: Agreed if a majority has granted,
// Denied if a majority has granted or refused, and otherwise Unanswered.
func verdictOf(votes []distlock.Vote) backend.Verdict {
	granted, refused := 0, 0
	for _, v := range votes {
		switch v.Outcome {
		case distlock.Granted:
			granted++
		case distlock.Refused:
			refused++
		}
	}
	switch quorum := majority.Of(len(votes)); {
	case granted >= quorum:
		return backend.Agreed
	case granted+refused >= quorum:
		return backend.Denied
	default:
		return backend.Unanswered
	}
}
