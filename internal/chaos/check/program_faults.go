package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// uncheckedByVerify is what the records of a program's test do not show.
const uncheckedByVerify = "the values in your data, leaks, what is left in Redis, time limits, recovery, ErrHeld, skipped or repeated jobs"

// success returns the message for a program in which nothing is wrong.
func (v *verifier) success(p Program) string {
	return v.warnOfShortWork() + v.verdict(p) + "\nchaos: " + v.describeFencing()
}

// verdict says what a test that has passed has covered. Each warning follows a semicolon.
func (v *verifier) verdict(p Program) string {
	met := 0
	for _, n := range v.met {
		met += n
	}
	text := v.size(met)
	if kinds := missed(p.History, p.Asked, v.met); kinds != "" {
		text += " (" + kinds + ")"
	}
	text += " (outside its checks: " + uncheckedByVerify + ")" + v.warnOfSections() + v.warnOfRivals()
	switch {
	case len(v.met) == 0:
		return "chaos: not verified, because " + v.whyNoneMet() + ". Nothing was wrong in " + text
	case p.IsUnobserved:
		return "chaos: not verified, because no client has asked an address that is the Name of a node. Nothing was wrong in " + text
	}
	for _, client := range v.outsiders() {
		text += "; " + v.describeOutsider(client)
	}
	return "chaos: verified " + text
}

// whyNoneMet explains why the program has met no fault.
func (v *verifier) whyNoneMet() string {
	if Counts(v.h)["faults"] == 0 {
		return "no fault was injected"
	}
	if outsiders := v.outsiders(); len(outsiders) > 0 {
		return "the program met no fault: " + v.describeOutsider(outsiders[0])
	}
	return "the program met no fault: it used no node or lock while that had one, so let it run longer or lock more often"
}

// outsiders returns the first few clients that have asked only nodes outside the cluster, sorted.
func (v *verifier) outsiders() []string {
	return firstN(slices.DeleteFunc(slices.Sorted(maps.Keys(v.h.Nodes)), v.isInsider), describedFailures)
}

// isInsider reports whether the client has used a node of the cluster, or may have.
func (v *verifier) isInsider(client string) bool {
	used, wasWatched := v.h.Used[client]
	hasFault := func(in history.Injection) bool { return len(v.usedNodes(&in, client)) > 0 }
	return !wasWatched || len(used) > 0 || slices.ContainsFunc(v.h.Injections, hasFault)
}

// hasUsedNodes reports whether any client has tried to acquire a lock on the cluster, or may have.
func (v *verifier) hasUsedNodes() bool {
	for id := range v.attempts {
		if v.isInsider(id.client) {
			return true
		}
	}
	return false
}

func (v *verifier) describeOutsider(client string) string {
	return fmt.Sprintf("%q asked %s instead of the nodes with the faults, so give it Cluster.Dial or Cluster.URLs",
		client, phrase.Printable(strings.Join(v.h.Nodes[client], ", ")))
}

// Missed names the kinds of faults that were asked for or tried, and that no operation has met. It returns "" if
// there is none.
func Missed(h *history.History, asked []history.Row) string { return missed(h, asked, Met(h)) }

func missed(h *history.History, asked []history.Row, met map[history.Row]int) string {
	rows, counts := slices.Clone(asked), Counts(h)
	for i := range h.Injections {
		rows = append(rows, h.Injections[i].Row)
	}
	slices.Sort(rows)
	rows = slices.DeleteFunc(slices.Compact(rows), func(row history.Row) bool { return met[row] > 0 })
	return phrase.Missed(rows, func(row history.Row) bool { return counts["fault "+row.String()] > 0 })
}
