// Package reword shows the library's errors to readers who have other words for its settings: the
// operator of the command, and the reader of a chaos report. The library itself does not need it.
package reword

import (
	"slices"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
)

// Error returns an error of a Locker or of a vote in the words of g, and without the library's name
// in front. The result unwraps to err. If g is nil, it is err itself.
func Error(err error, g wording.Glossary) error {
	if err == nil || g == nil {
		return err
	}
	return &reworded{strings.TrimPrefix(textOf(err, g), "distlock: "), err}
}

type reworded struct {
	text     string
	original error
}

func (e *reworded) Error() string { return e.text }
func (e *reworded) Unwrap() error { return e.original }

// textOf lets a copy of err with reworded votes format itself.
func textOf(err error, g wording.Glossary) string {
	switch e := err.(type) { //nolint:errorlint // errors.As would drop the text that a wrapper adds
	case *wording.Error:
		return e.Message.In(g)
	case *distlock.AcquisitionError:
		c := *e
		c.Votes = rewordVotes(e.Votes, g)
		return c.Error()
	case *distlock.OperationError:
		c := *e
		c.Votes = rewordVotes(e.Votes, g)
		return c.Error()
	case *distlock.InvalidLockError:
		c := *e
		c.Votes = rewordVotes(e.Votes, g)
		return c.Error()
	}
	// A wrapper may only mark the error, as that of a refused login does. One with text keeps it.
	if r, bare := remedy.Split(err); r.After(bare, nil) == err.Error() {
		return r.After(bare, g)
	}
	return err.Error()
}

func rewordVotes(votes []distlock.Vote, g wording.Glossary) []distlock.Vote {
	votes = slices.Clone(votes)
	for i := range votes {
		votes[i].Err = Error(votes[i].Err, g)
	}
	return votes
}
