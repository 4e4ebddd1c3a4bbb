package remedy

import (
	"errors"
	"slices"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/wording"
)

// Reword returns an error of a Locker or of a vote in the words of g, and without the library's name
// in front. The result unwraps to err. If g is nil, it is err itself.
func Reword(err error, g wording.Glossary) error {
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
	if e, ok := errors.AsType[*explained](err); ok && e.Error() == err.Error() {
		return withRemedy(e.error, e.remedy, g)
	}
	return err.Error()
}

func rewordVotes(votes []distlock.Vote, g wording.Glossary) []distlock.Vote {
	votes = slices.Clone(votes)
	for i := range votes {
		votes[i].Err = Reword(votes[i].Err, g)
	}
	return votes
}
