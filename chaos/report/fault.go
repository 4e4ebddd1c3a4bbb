package report

import (
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// meanings describes each kind of fault as it happens where nothing imitates it.
var meanings = [numRows]string{
	history.NodeCrash:       "killed, restarted with its data",
	history.CrashMemoryLost: "killed, restarted without data",
	history.DelayedRestart:  "down for longer than a lease",
	history.OlderData:       "restarted with older data",
	history.NodeFrozen:      "accepts connections, answers nothing",
	history.SlowNode:        "replies are late",
	history.Partition:       "no traffic to or from the node",
	history.ReplyLost:       "executed, but the reply is lost",
	history.ResetMidReply:   "connection is reset within the reply",
	history.ClockForward:    "node's clock jumps ahead",
	history.ClockBackward:   "node's clock jumps back",
	history.ClockRate:       "node's clock too fast or too slow",
	history.ClientPause:     "client is paused and resumed",
	history.HolderCrash:     "client is killed, releases nothing",
	history.KeysLost:        "keys are deleted, as by an operator or by eviction",
	history.ReadOnly:        "READONLY, a replica behind the address",
	history.Loading:         "LOADING, the node reads its data",
	history.OutOfMemory:     "OOM, at maxmemory",
	history.Misconf:         "MISCONF, snapshots fail",
	history.NoScript:        "script cache flushed",
	history.WrongType:       "key has another type",
	history.AuthFailure:     "NOAUTH, NOPERM",
	history.TLSFailure:      "the node's proxy shows a wrong certificate",
	history.HalfOpen:        "connections look established, but are dead",
}

// imitations says what is done in place of a fault, and on which layers.
var imitations = map[history.Row]struct{ layers, how string }{
	history.NodeCrash:      {"servers", "a proxy drops all connections; the server keeps running"},
	history.DelayedRestart: {"servers", "a proxy drops all connections for longer than a lease; the server keeps running"},
	history.NodeFrozen:     {"servers embedded", "a proxy holds back all traffic; the server keeps running"},
	history.ClockForward:   {"servers processes", "keys are made to expire earlier; no clock is changed"},
	history.ClockBackward:  {"servers processes", "keys are made to expire later; no clock is changed"},
	history.ClockRate:      {"servers processes", "the expiry of keys is shifted step by step; no clock is changed"},
	history.ClientPause:    {"servers embedded", "the client's work is blocked; the library's timers go on"},
	history.HolderCrash:    {"servers embedded", "the client's connections are closed, and it releases nothing"},
	history.ReadOnly:       {"servers embedded", "writes get the error READONLY; the server is no replica"},
	history.Loading:        {"servers embedded processes", "a proxy answers LOADING"},
	history.OutOfMemory:    {"servers embedded", "writes get the error OOM; the server is not full"},
	history.Misconf:        {"servers embedded", "writes get the error MISCONF; no snapshot fails"},
	history.NoScript:       {"servers", "a proxy answers NOSCRIPT; only --allow-destructive flushes the scripts"},
	history.AuthFailure:    {"servers embedded", "a proxy answers NOAUTH or NOPERM"},
}

// imitation returns what the run did in place of a fault, or "" if the fault was real.
func (r *Report) imitation(kind history.Row) string {
	in := imitations[kind]
	for layer := range strings.FieldsSeq(in.layers) {
		if layer == r.Layer {
			return in.how
		}
	}
	return ""
}

// faultName returns the name of a kind of fault.
func (r *Report) faultName(kind history.Row) string {
	if r.imitation(kind) != "" {
		return kind.String() + " (imitated)"
	}
	return kind.String()
}

// faultMeaning says what the run did for a kind of fault.
func (r *Report) faultMeaning(kind history.Row) string {
	switch {
	case kind >= numRows: // a program's own
		return ""
	case r.imitation(kind) != "":
		return r.imitation(kind)
	case r.Layer == "servers" && kind.Restarts():
		return "not done: a run never restarts your servers"
	case r.Layer == "simulation":
		return "simulated: " + meanings[kind]
	case r.Layer == "embedded" && kind.Restarts():
		return strings.Replace(meanings[kind], "killed", "stopped", 1) // an embedded node is no process
	default:
		return meanings[kind]
	}
}

// cause describes why two holders or a late write were no violation.
func (r *Report) cause(a history.Assumption) string {
	switch {
	case a == history.SoundClocks && r.imitation(history.ClockForward) != "":
		return "keys were made to expire early"
	case a == history.KeptMemory && r.Layer == "servers":
		return "the run deleted keys"
	default:
		return phrase.Cause(a)
	}
}

// retelling returns a function that prepares a text about the random faults for the reader: it names the
// nodes, and marks the faults that were imitated.
func (r *Report) retelling() func(text string) string {
	var pairs []string
	for _, in := range r.records().Injections {
		evicts := in.Row == history.KeysLost && strings.HasPrefix(in.Fault, "eviction") // by DEL, on every layer
		if in.Fault != "" && (evicts || r.imitation(in.Row) != "") {
			pairs = append(pairs, in.Fault, "imitated "+in.Fault)
		}
	}
	mark := strings.NewReplacer(pairs...)
	return func(text string) string { return r.withNodeNames(mark.Replace(text)) }
}
