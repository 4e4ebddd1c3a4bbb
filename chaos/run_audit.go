package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/truth"
	"github.com/lilith/distlock/internal/chaos/workload"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/scripts"
)

// An auditor compares the ends of leases with the real expiry of their keys, while the workers hold them. It
// needs no allowance for late goroutines: a late reading can only make a key seem to last longer.
type auditor struct {
	cluster  *Cluster
	recorder *Recorder
	cfg      distlock.Config

	mu         sync.Mutex
	audits     int
	shortfalls []shortfall
}

// A shortfall is a lease whose keys were found to expire before its end, on too many nodes.
type shortfall struct {
	workload.Request
	at      time.Duration
	lacking []string // names of those nodes
}

// audit reads the keys of a lease until a majority has them. A node that does not answer may have its key.
func (a *auditor) audit(r workload.Request) {
	key, missing := scripts.PermitKey(a.cfg.KeyPrefix+r.Key, r.Permit), majority.Of(len(a.cluster.nodes))
	var lacking []string
	for _, n := range a.cluster.nodes {
		if missing == 0 {
			break
		}
		ctx, cancel := context.WithTimeout(context.Background(), a.cfg.NodeTimeout)
		left, err := truth.Left(ctx, reader{n}, key, r.Owner)
		if cancel(); err != nil || a.recorder.Now()+left >= r.Until {
			missing--
		} else {
			lacking = append(lacking, n.name)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.audits++; missing > 0 {
		a.shortfalls = append(a.shortfalls, shortfall{r, a.recorder.Now(), lacking})
	}
}

// A reader reads from a node without waiting for a fault that is being injected, as Node.Do would.
type reader struct{ n *node }

// Do implements [truth.Node].
func (r reader) Do(ctx context.Context, args ...any) (any, error) {
	if r.n.mu.TryRLock() {
		err := r.n.upLocked()
		if r.n.mu.RUnlock(); err != nil {
			return nil, err
		}
	}
	reply, err := r.n.s.Admin().Do(ctx, args...).Result()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	return reply, err
}

// maxShortfalls bounds the violations that an auditor reports.
const maxShortfalls = 20

// violations returns the shortfalls up to a time that no fault explains, and the number of audits.
func (a *auditor) violations(faults []history.Injection, until time.Duration) (all []history.Violation, audits int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.shortfalls {
		if s.at > until || len(all) == maxShortfalls || a.isExplained(s, faults) {
			continue
		}
		all = append(all, history.Violation{
			Invariant: invariant.EndsBeforeKeys, Key: s.Key, At: s.at, Clients: []string{s.Name},
			Text: fmt.Sprintf("%s holds %s (token %s) until %v, with its grace period, but the key is missing or expires earlier on %s",
				s.Name, s.Key, s.Owner, phrase.Time(s.Until), strings.Join(s.lacking, ", ")),
		})
	}
	return all, a.audits
}

// isExplained reports whether a majority may have had the key but for the faults since the lease was asked for.
func (a *auditor) isExplained(s shortfall, faults []history.Injection) bool {
	key, nodes := scripts.PermitKey(a.cfg.KeyPrefix+s.Key, s.Permit), len(a.cluster.nodes)
	unexplained := slices.DeleteFunc(slices.Clone(s.lacking), func(node string) bool {
		return slices.ContainsFunc(faults, func(in history.Injection) bool { return check.MayHaveTaken(&in, node, key, s.Since, s.at) })
	})
	return nodes-len(unexplained) >= majority.Of(nodes)
}
