package check

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// describedKeys is the number of keys that a warning names.
const describedKeys = 5

// warnOfRivals returns a warning if workers did not compete for their locks, or "".
func (v *verifier) warnOfRivals() string {
	first := make(map[string]*keyHistory) // by key, without the prefix
	var keys []string
	for _, k := range v.keys {
		if len(k.acquires) == 0 {
			continue
		}
		o := k.acquires[0]
		isSameClient := func(x *history.Op) bool { return x.Client == o.Client } // it uses both prefixes
		if other := first[k.key]; other != nil && !slices.ContainsFunc(other.acquires, isSameClient) {
			return fmt.Sprintf("; for the key %q, %s", k.key, prefixMismatch(other.acquires[0], o))
		}
		first[k.key] = k
		keys = append(keys, strconv.Quote(o.KeyPrefix+o.Key))
	}
	if slices.ContainsFunc(v.keys, v.isContended) || v.workersShareALocker() {
		return ""
	}
	list := strings.Join(firstN(keys, describedKeys), ", ")
	if more := len(keys) - describedKeys; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return "; no two workers wanted the same key, so mutual exclusion was not tested: the program locked " + list
}

// isContended reports whether two clients asked for a key, or one client did while it held the key, as its
// goroutines do. A refusal alone proves nothing: a fault may have left the client's own key on the nodes.
func (v *verifier) isContended(k *keyHistory) bool {
	var heldUntil time.Duration
	for _, o := range k.acquires { // sorted by End
		if o.Client != k.acquires[0].Client || o.Start < heldUntil && !o.Resumed {
			return true
		}
		if l := v.leases[o.Token]; l != nil && l.acquire == o {
			heldUntil = max(heldUntil, l.end())
		}
	}
	return false
}

// workersShareALocker reports whether a key has sections of two workers whose leases are recorded under
// another name.
func (v *verifier) workersShareALocker() bool {
	workers := make(map[string]string) // by key
	for _, s := range v.sections {
		if v.hasLeases(s) {
			continue
		}
		if other, ok := workers[s.Key]; ok && other != s.Client {
			return true
		}
		workers[s.Key] = s.Client
	}
	return false
}

// prefixMismatch describes the prefixes of two acquisitions. It returns "" if they are equal.
func prefixMismatch(a, b *history.Op) string {
	if a.KeyPrefix == b.KeyPrefix {
		return ""
	}
	return fmt.Sprintf("%q has the KeyPrefix %q and %q has %q, so they take different locks: give them the same Config.KeyPrefix",
		a.Client, a.KeyPrefix, b.Client, b.KeyPrefix)
}

// nodeMismatch describes the nodes of two clients. It returns "" if they are equal or unknown. Two addresses
// may lead to one server, so a mismatch changes the message of a failure, but never excuses the failure.
func (v *verifier) nodeMismatch(a, b string) string {
	x, y := v.h.Nodes[a], v.h.Nodes[b]
	if len(x) == 0 || len(y) == 0 || slices.Equal(x, y) {
		return ""
	}
	return fmt.Sprintf("%q asked %s and %q asked %s: Lockers exclude each other only if they have the same nodes",
		a, phrase.Printable(strings.Join(x, ", ")), b, phrase.Printable(strings.Join(y, ", ")))
}
