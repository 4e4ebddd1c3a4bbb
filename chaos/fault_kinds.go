package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/transport"
)

// Kinds returns the default faults of a nemesis: all rows of the matrix, some in several forms.
// Their durations are fractions of a lease, so they suit leases of any length.
func Kinds() []Kind {
	return slices.Concat(nodeKinds(), networkKinds(), clockKinds(), clientKinds(), keyKinds(), stateKinds())
}

// KindsOf returns the kinds of the rows with the given names, such as "crash" and "slow": see
// [history.Row.String]. For an unknown name it returns an error that lists all names.
func KindsOf(names ...string) ([]Kind, error) {
	all := Kinds()
	var rows []string
	for _, r := range history.Rows() {
		rows = append(rows, r.String())
	}
	var chosen []Kind
	for _, name := range names {
		i := slices.Index(rows, strings.TrimSpace(name))
		if i < 0 {
			return nil, fmt.Errorf("chaos: unknown fault %q; the faults are %s", transport.WithoutLogin(name), strings.Join(rows, ", "))
		}
		for _, k := range all {
			if k.Row == history.Row(i) {
				chosen = append(chosen, k)
			}
		}
	}
	return chosen, nil
}

// Harmless returns the kinds that destroy no data except that of locks.
func Harmless(kinds []Kind) []Kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return k.Destructive })
}

// rowsOf returns the rows of kinds, sorted and each once.
func rowsOf(kinds []Kind) (rows []history.Row) {
	for _, k := range kinds {
		rows = append(rows, k.Row)
	}
	slices.Sort(rows)
	return slices.Compact(rows)
}

// onNode returns a kind of faults that act on one node.
func onNode(row history.Row, weight int, make func(r *rand.Rand, node int, lease time.Duration) Fault) Kind {
	return Kind{Row: row, Weight: weight, New: func(r *rand.Rand, nodes, _ int, lease time.Duration) Fault {
		if nodes == 0 {
			return nil
		}
		return make(r, r.IntN(nodes), lease)
	}}
}

// onNodes returns a kind of faults that act on several nodes.
func onNodes(row history.Row, weight int, make func(r *rand.Rand, nodes NodeSet, lease time.Duration) Fault) Kind {
	return Kind{Row: row, Weight: weight, New: func(r *rand.Rand, nodes, _ int, lease time.Duration) Fault {
		if nodes < 2 {
			return nil
		}
		return make(r, randomSet(r, nodes, 2+r.IntN(nodes-1)), lease)
	}}
}

// share returns a random duration between low and high times lease, in whole microseconds.
func share(r *rand.Rand, lease time.Duration, low, high float64) time.Duration {
	return time.Duration((low + (high-low)*r.Float64()) * float64(lease)).Truncate(time.Microsecond)
}

func nodeKinds() []Kind {
	return []Kind{
		onNode(history.NodeCrash, 4, func(_ *rand.Rand, node int, _ time.Duration) Fault { return Crash{node} }),
		onNodes(history.NodeCrash, 1, func(_ *rand.Rand, nodes NodeSet, _ time.Duration) Fault { return PowerCut{nodes, Kept} }),
		onNode(history.CrashMemoryLost, 4, func(_ *rand.Rand, node int, _ time.Duration) Fault { return Forget{node} }),
		onNodes(history.CrashMemoryLost, 1, func(_ *rand.Rand, nodes NodeSet,
			_ time.Duration,
		) Fault {
			return PowerCut{nodes, Empty}
		}),
		onNode(history.DelayedRestart, 2, func(r *rand.Rand, node int, lease time.Duration) Fault {
			return StayDown{node, share(r, lease, 1.3, 1.8), Memory(r.IntN(2))}
		}),
		onNode(history.OlderData, 4, func(_ *rand.Rand, node int, _ time.Duration) Fault { return GoBack{node} }),
		onNode(history.NodeFrozen, 6, func(_ *rand.Rand, node int, _ time.Duration) Fault { return Freeze{node} }),
	}
}

func networkKinds() []Kind {
	return []Kind{
		onNode(history.SlowNode, 6, func(r *rand.Rand, node int, lease time.Duration) Fault {
			return Slow{node, share(r, lease, 0.002, 0.4)}
		}),
		onNode(history.Partition, 6, func(r *rand.Rand, node int, _ time.Duration) Fault { return Cut{node, Way(r.IntN(4))} }),
		onNodes(history.Partition, 2, func(r *rand.Rand, nodes NodeSet, _ time.Duration) Fault {
			return Partitioned{nodes, Way(r.IntN(4))}
		}),
		onNode(history.ReplyLost, 6, func(r *rand.Rand, node int,
			_ time.Duration,
		) Fault {
			return LoseReplies{node, 1 + r.IntN(4)}
		}),
		onNode(history.ResetMidReply, 5, func(r *rand.Rand, node int,
			_ time.Duration,
		) Fault {
			return CutReplies{node, 1 + r.IntN(4)}
		}),
		onNode(history.HalfOpen, 4, func(_ *rand.Rand, node int, _ time.Duration) Fault { return Deaden{node} }),
	}
}

func clockKinds() []Kind {
	return []Kind{
		onNode(history.ClockForward, 4, func(r *rand.Rand, node int, lease time.Duration) Fault {
			return JumpClock{node, share(r, lease, 0.1, 1.5)}
		}),
		onNodes(history.ClockForward, 4, func(r *rand.Rand, nodes NodeSet, lease time.Duration) Fault {
			return JumpClocks{nodes, share(r, lease, 0.5, 1.5)}
		}),
		onNode(history.ClockBackward, 4, func(r *rand.Rand, node int, lease time.Duration) Fault {
			return JumpClock{node, -share(r, lease, 0.1, 1.5)}
		}),
		onNode(history.ClockRate, 4, func(r *rand.Rand, node int, _ time.Duration) Fault {
			return SkewClock{node, []float64{0.5, 0.9, 0.995, 1.004, 1.1, 2, 4}[r.IntN(7)]}
		}),
	}
}

func clientKinds() []Kind {
	ops := []history.OpKind{
		"", history.OpAcquire, history.OpExtend, history.OpExtend, history.OpRenew, history.OpRelease,
		history.OpRelease, history.OpWrite, history.OpOpen,
	}
	onClient := func(row history.Row, weight int, make func(client int, in history.OpKind) Fault) Kind {
		return Kind{Row: row, Weight: weight, New: func(r *rand.Rand, _, clients int, _ time.Duration) Fault {
			if clients == 0 {
				return nil
			}
			return make(r.IntN(clients), ops[r.IntN(len(ops))])
		}}
	}
	return []Kind{
		onClient(history.ClientPause, 8, func(client int, in history.OpKind) Fault { return Pause{client, in} }),
		onClient(history.HolderCrash, 6, func(client int, in history.OpKind) Fault { return Kill{client, in} }),
	}
}

// choices exceeds the number of keys on a node.
const choices = 1 << 16

func keyKinds() []Kind {
	flush := onNode(history.KeysLost, 1, func(_ *rand.Rand, node int, _ time.Duration) Fault { return FlushAll{node} })
	flush.Destructive = true
	return []Kind{
		flush,
		onNode(history.KeysLost, 3, func(r *rand.Rand, node int,
			_ time.Duration,
		) Fault {
			return DeleteLock{node, r.IntN(choices)}
		}),
		onNode(history.KeysLost, 2, func(r *rand.Rand, node int, _ time.Duration) Fault { return Evict{node, r.IntN(choices)} }),
		onNode(history.WrongType, 3, func(r *rand.Rand, node int, _ time.Duration) Fault {
			return Usurp{Node: node, Pick: r.IntN(choices)}
		}),
		onNode(history.WrongType, 1, func(r *rand.Rand, node int, _ time.Duration) Fault {
			return Usurp{Node: node, Pick: r.IntN(choices), Overwrite: true}
		}),
	}
}

func stateKinds() []Kind {
	kinds := []Kind{
		onNode(history.NoScript, 4, func(_ *rand.Rand, node int, _ time.Duration) Fault { return FlushScripts{node} }),
	}
	for _, c := range []Condition{
		IsReadOnly, IsLoading, IsFull, HasMisconf, WantsPassword, ForbidsScripts, BadCertificate,
	} {
		kinds = append(kinds, onNode(Suffer{From: c}.Row(), 3, func(_ *rand.Rand, node int, _ time.Duration) Fault {
			return Suffer{node, c}
		}))
	}
	return kinds
}
