// Package phrase formats times, counts and foreign text for reports and for the messages of tests.
package phrase

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/wording"
)

// Duration rounds a duration to about three digits.
func Duration(d time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Hour, time.Minute, time.Second, time.Millisecond, time.Microsecond} {
		switch {
		case d >= 100*unit:
			return d.Round(unit)
		case d >= 10*unit:
			return d.Round(unit / 10)
		case d >= unit:
			return d.Round(unit / 100)
		}
	}
	return d
}

// Time rounds a time of the history so that events remain distinguishable.
func Time(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(time.Microsecond)
	}
	return d.Round(time.Millisecond)
}

// Plural returns n with a noun that takes an s.
func Plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Truncate shortens s to at most the given number of runes, with an ellipsis. It ends at a word if it can.
func Truncate(s string, runes int) string {
	if r := []rune(s); len(r) > runes {
		s = string(r[:runes-1])
		if i := strings.LastIndexByte(s, ' '); i > len(s)/2 {
			s = s[:i+1]
		}
		return s + "…"
	}
	return s
}

// Printable returns s on one line, without characters that control a terminal.
func Printable(s string) string {
	return strings.Map(func(c rune) rune {
		switch {
		case c == '\n' || c == '\r' || c == '\t':
			return ' '
		case unicode.IsControl(c), unicode.Is(unicode.Cf, c): // escape sequences and changes of the writing direction
			return unicode.ReplacementChar
		}
		return c
	}, s)
}

// Cause describes the broken assumption.
func Cause(a history.Assumption) string {
	switch a {
	case "":
		return "holder wrote after its lease"
	case history.SoundClocks:
		return "clock ran ahead"
	case history.KeptMemory:
		return "node lost data"
	default:
		return Printable(string(a))
	}
}

// Remedy returns what [deployment.Table] has against an event. It names each setting for programs and for
// the command.
func Remedy(kind deployment.Kind, event deployment.Event, v deployment.Values) string {
	return kind.Against(event).Remedy(0, v).In(bothNames)
}

var bothNames = wording.Glossary{
	wording.RestartGuard: "RestartGuard (--restart-guard)", wording.MinReplicas: "MinReplicas (--min-replicas)",
	wording.FailoverGuard: "FailoverGuard (--failover-guard)",
}

// UseFencing is the remedy for harm that no lease can prevent.
const UseFencing = "make your database check Handle.FencingToken"

// TurnOnFencing replaces UseFencing in a run with NoFencing, whose server may be unable to make fencing tokens.
const TurnOnFencing = "leave out NoFencing (--no-fencing), on a server whose scripts may call TIME, and " + UseFencing

// AgainstRestart returns the remedy for a restart without data. ttl is the user's TTL, or 0 if it is not known.
func AgainstRestart(kind deployment.Kind, ttl time.Duration) string {
	v := deployment.Values{Guard: "your longest TTL (30s by default)"}
	if ttl > 0 {
		v.Guard = fmt.Sprintf("%v, or to your longest TTL if that is longer", ttl)
	}
	return Remedy(kind, deployment.Restart, v)
}

// SetMinReplicas returns the remedy for a failover.
func SetMinReplicas() string {
	return Remedy(deployment.Replicated, deployment.Failover, deployment.Values{Replicas: "the number of replicas"}) + deployment.ThenLocksStop
}

// KeptItsLock begins the result of a scenario in which the recovery has saved the lock of one holder, and not of another.
const KeptItsLock = "the holder kept its lock"

// Missed names kinds of faults that no operation has met, and says whether they were injected.
func Missed(rows []history.Row, wasInjected func(history.Row) bool) string {
	names := make(map[bool][]string)
	for _, row := range rows {
		names[wasInjected(row)] = append(names[wasInjected(row)], row.String())
	}
	var parts []string
	if list := names[false]; list != nil {
		parts = append(parts, "never injected: "+strings.Join(list, ", "))
	}
	if list := names[true]; list != nil {
		parts = append(parts, "met by no operation: "+strings.Join(list, ", "))
	}
	return strings.Join(parts, ", and ")
}

// NotMet says why an operation has met no fault of a row that was injected.
func NotMet(row history.Row, c history.Column) string {
	if !c.CanMeet(row) {
		return "the fenced resource is not in Redis, so it meets only the faults of clients"
	}
	return "injected, but no such operation used its node, key or client at that time"
}
