package chaos

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/client"
	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/recovery"
)

// Options configures [Run]. The zero value is a run of less than a minute on embedded nodes.
type Options struct {
	// Seed determines the planned faults and the decisions of the clients; 0 means a random seed.
	// The timing of threads and networks still differs between runs of one seed. "distlock chaos --simulate"
	// repeats nearly all runs exactly.
	Seed uint64

	Duration time.Duration // how long faults are injected, or up to twice that to get enough leases; default 25 s
	Nodes    int           // default 5, and also 1 and 4 in runs of their own; ignored with existing servers
	Clients  int           // default 6; in half of them several workers share a Locker
	Keys     int           // of plain locks, default 12; permits, readers, Once and Lead have one more each
	TTL      time.Duration // of most leases, default 800 ms

	// Guard is Config.RestartGuard, and at least TTL. The default is 0, which turns it off, as does
	// a negative value. The clients then use lock recovery, unless Config.NoRecovery is set.
	Guard time.Duration

	// KeyPrefix is put in front of the run's own prefix, for a Redis user who may touch only the keys
	// of one program. That program's keys are not changed. It has at most 1,024 bytes.
	KeyPrefix string

	// Kinds are the faults to choose from; default all that the nodes support. If it is set, a run that
	// does not inject a fault of each of its rows is inconclusive. The report names the rows that no
	// operation has met: see [Reached].
	Kinds []Kind

	// Scenarios, if not empty, are the only scenarios to play, and no random faults follow them. The
	// function [Scenarios] has the names. NoScenarios leaves only the random faults.
	Scenarios   []string
	NoScenarios bool

	// Config is the configuration of the clients' Lockers. Run sets TTL, KeyPrefix, RestartGuard
	// and Trace, and shortens RetryDelay and MaxRetryDelay if they are 0. On nodes that the run starts,
	// MinReplicas is for the scenario failover alone, and at most 8. FailoverGuard is only for that scenario,
	// and for the check of existing servers, which a run never fails over. Grace and RenewEvery are ignored,
	// because the clients choose both for each lease, to suit the run's TTL.
	Config distlock.Config

	// Processes starts redis-server processes, and runs each client in a process of its own. The
	// program must call [Worker] at the start of main or TestMain.
	Processes bool

	// Plain disables TLS on the nodes that the run starts. TLS faults are then impossible.
	Plain bool

	// URLs are existing servers, redis:// or rediss://. The run calls Locker.Check on them, and then
	// connects through proxies. Faults that destroy data other than the run's own need AllowDestructive.
	URLs             []string
	AllowDestructive bool

	// Client, instead of URLs, is a client of Sentinels or of a Cluster. The run calls Locker.Check with it,
	// and then connects through a proxy to one master: that of the Sentinels, or the one with the slot that
	// it chooses for all its keys. It does not close the client.
	Client redis.UniversalClient

	// TLSConfig, if not nil, has the CA certificates and the client certificate for URLs with rediss://.
	TLSConfig *tls.Config

	// Observe, if not nil, is called a few times a second with the progress.
	Observe func(Progress)

	// Command is the program's name in the command line that repeats the run.
	Command string

	wordsOfCommand // for messages; without them, those for Go programs

	given        struct{ nodes, ttl bool } // which fields were not 0
	logins       []*redis.Options          // of the existing servers; that of Client is set by checkServers
	isOther      bool                      // the deployment is one of Report.Others
	clocksDiffer bool                      // those of the clients; no fault may then take a fencing counter

	id     uint32            // random: see prefix
	locker server.LockerFunc // makes the clients' Lockers; nil: server.NewLocker
	leaks  time.Duration     // how long goroutines and connections may take to end; 0: leakTimeout
	epoch  time.Duration     // how long clients use the same keys: see archive; 0: epochLength
}

type wordsOfCommand = wording.Reader

// Progress describes a run that is in progress.
type Progress struct {
	Elapsed, Of time.Duration
	Phase       string // "starting", "faults", "settling", "checking", "done"
	Faults      int    // injected so far
	Active      []string
	Acquired    int              // leases so far
	Violations  int              // found so far
	Findings    []report.Finding // as in the Report

	// ScenariosLeft counts the scenarios that have not yet ended on every deployment. They are the first part
	// of the phase "starting", which one Progress with 0 ends. Elapsed then begins again.
	// After an interrupt, no further Progress is reported for them.
	ScenariosLeft int
}

// ServerPrefix is the prefix of all keys that Run uses on existing servers, after Options.KeyPrefix.
const ServerPrefix = "distlock-chaos:"

const (
	defaultDuration = 25 * time.Second
	defaultClients  = 6
	defaultTTL      = 800 * time.Millisecond
	maxKeyPrefix    = 1024
	maxReplicas     = 8
)

// setDefaults sets the fields that are zero, and returns an error if o is invalid.
func (o *Options) setDefaults() error {
	if client.IsChild() {
		return errors.New("chaos: this process is a client of a run: call chaos.Worker at the start of main or TestMain")
	}
	if o.NoScenarios && len(o.Scenarios) > 0 {
		return errors.New("chaos: Options.Scenarios and Options.NoScenarios exclude each other: set one of them")
	}
	if err := scenario.Validate(o.Scenarios); err != nil {
		return err
	}
	if err := o.setServers(); err != nil {
		return err
	}
	o.given.nodes, o.given.ttl, o.Guard = o.Nodes != 0, o.TTL != 0, max(o.Guard, 0)
	if len(o.KeyPrefix) > maxKeyPrefix {
		return wording.Errorf(nil, "chaos: %s has %d bytes: it may have at most %d",
			wording.ChaosKeyPrefix, len(o.KeyPrefix), maxKeyPrefix)
	}
	o.id = rand.Uint32()
	setDefault(&o.Duration, defaultDuration)
	setDefault(&o.Nodes, 5)
	setDefault(&o.Clients, defaultClients)
	setDefault(&o.Keys, 12)
	setDefault(&o.TTL, defaultTTL)
	setDefault(&o.Command, "distlock chaos")
	setDefault(&o.epoch, max(epochLength, 2*graceTTLs*o.TTL))
	setDefault(&o.leaks, leakTimeout)
	for what, n := range map[wording.Term]int{wording.ChaosNodes: o.Nodes, wording.ChaosClients: o.Clients, "Options.Keys": o.Keys} {
		if n < 1 || n > 64 {
			return wording.Errorf(nil, "chaos: %s is %d: it must be from 1 to 64", what, n)
		}
	}
	if o.TTL < 100*time.Millisecond || o.Duration < 0 {
		return fmt.Errorf("chaos: Options.TTL is %v and Options.Duration is %v: leases must last 100ms at least, and the duration may not be negative", o.TTL, o.Duration)
	}
	if o.Guard > 0 && o.Guard < o.TTL {
		return wording.Errorf(nil, "chaos: %s is %v: it must be at least the TTL, %v", wording.ChaosGuard, o.Guard, o.TTL)
	}
	if o.locker == nil {
		o.locker = server.NewLocker
	}
	return nil
}

// setServers checks the fields that choose the servers, and derives others from them.
func (o *Options) setServers() (err error) {
	switch {
	case o.Processes && o.hasServers() || o.Client != nil && len(o.URLs) > 0:
		return errors.New("chaos: Options.Processes, Options.URLs and Options.Client exclude each other: set one of them")
	case o.hasServers():
		o.Nodes = max(len(o.URLs), 1)
		o.logins, err = parseURLs(o.URLs, o.TLSConfig)
	case o.Config.MinReplicas > maxReplicas:
		return wording.Errorf(nil, "chaos: %s is %d: a run starts at most %d replicas",
			wording.MinReplicas, o.Config.MinReplicas, maxReplicas)
	}
	return err
}

// hasServers reports whether the run uses existing servers.
func (o *Options) hasServers() bool { return len(o.URLs) > 0 || o.Client != nil }

// choosesNothing reports whether the run is left to choose nodes, scenarios and faults. Call it before setDefaults.
func (o *Options) choosesNothing() bool {
	return o.Nodes == 0 && !o.hasServers() && len(o.Scenarios) == 0 && o.Kinds == nil
}

// wantedLeases returns how many leases a run needs during its faults to be conclusive. That is a quarter of
// what a quiet machine gets, within bounds.
func (o *Options) wantedLeases() int {
	const perClientAndTTL, least, most = 2.5, 100, 500
	return min(max(int(perClientAndTTL*float64(o.Clients)*float64(o.Duration)/float64(o.TTL)), least), most)
}

func setDefault[T comparable](value *T, fallback T) {
	var zero T
	if *value == zero {
		*value = fallback
	}
}

// layer returns the kind of the run's nodes, for Report.Layer.
func (o *Options) layer() string {
	switch {
	case o.Processes:
		return "processes"
	case o.hasServers():
		return "servers"
	default:
		return "embedded"
	}
}

// ballast returns memory that a run keeps but never touches, so that the garbage collector runs less often. An
// embedded node makes a Lua state for each script, and on a small heap, collecting those would halve the number
// of leases. A run on many nodes has a large heap anyway. GOGC would do the same, but belongs to the program.
func (o *Options) ballast() []byte {
	const size, manyNodes = 64 << 20, 16
	if o.layer() != "embedded" || o.Nodes >= manyNodes {
		return nil
	}
	return make([]byte, size)
}

// prefix returns the prefix of the run's keys. On existing servers it is unique to the run: another run
// with the same seed may be under way, or may have left keys.
func (o *Options) prefix() string {
	if _, isCluster := o.Client.(*redis.ClusterClient); isCluster { // a hash tag puts all keys on one master
		return fmt.Sprintf("%s%s{%d-%08x}:", o.KeyPrefix, ServerPrefix, o.Seed, o.id)
	}
	if o.hasServers() {
		return fmt.Sprintf("%s%s%d-%08x:", o.KeyPrefix, ServerPrefix, o.Seed, o.id)
	}
	return o.KeyPrefix + "chaos:"
}

// cluster starts the nodes, or connects to existing ones, whose faults may change the keys with prefix.
// Only random faults use TLS and destroy other data.
func (o *Options) cluster(prefix string, random bool) (*Cluster, error) {
	switch {
	case o.Processes:
		return StartProcesses(o.Nodes, ClusterOptions{TLS: random && !o.Plain})
	case o.hasServers():
		return connect(o.logins, ClusterOptions{
			Prefix: prefix, AllowDestructive: random && o.AllowDestructive, ownsPrefix: true, serverNames: true,
		})
	default:
		return StartEmbedded(o.Nodes, ClusterOptions{TLS: random && !o.Plain})
	}
}

// kinds returns the faults to choose from.
func (o *Options) kinds() []Kind {
	kinds := o.Kinds
	if kinds == nil {
		kinds = Kinds()
	}
	if o.hasServers() && !o.AllowDestructive {
		kinds = Harmless(kinds)
	}
	if o.clocksDiffer { // the history would not show that these clocks are wrong, so nodes must keep their counters
		kinds = slices.DeleteFunc(kinds, func(k Kind) bool { return k.Row.Traits().MayLoseKeys })
	}
	return kinds
}

// lockerConfig returns the configuration of the clients' Lockers. Its delays are short, so that
// many operations fit into a short run.
func (o *Options) lockerConfig() (distlock.Config, error) {
	c := o.Config
	c.TTL, c.KeyPrefix, c.RestartGuard, c.Trace = o.TTL, o.prefix(), o.Guard, new(distlock.Trace)
	c.Grace, c.RenewEvery = distlock.NoGrace, 0
	if _, err := c.Validate(); err != nil {
		return c, err
	}
	c.FailoverGuard = 0 // Each play has a new prefix, and would only wait for the guard.
	if !o.hasServers() {
		c.MinReplicas = min(c.MinReplicas, 0) // the nodes have none; Validate refuses a negative number
	}
	setDefault(&c.RetryDelay, o.TTL/80)
	setDefault(&c.MaxRetryDelay, o.TTL/10)
	return c.Validate()
}

// departures returns the settings of c that are not the library's defaults, except those with a field in a report.
func departures(c distlock.Config) []string {
	defaults, _ := distlock.Config{TTL: c.TTL}.Validate() // c has a valid TTL
	var all []string
	add := func(departs bool, format string, args ...any) {
		if departs {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	add(assemble.MajorityTimeout(c) == 0, "NodeTimeout %v", c.NodeTimeout)
	add(c.RetryDelay != defaults.RetryDelay, "RetryDelay %v", c.RetryDelay)
	add(true, "MaxRetryDelay %v", c.MaxRetryDelay) // setting it changes how a waiter polls, whatever the value
	add(c.MaxRetries != defaults.MaxRetries, "MaxRetries %d", c.MaxRetries)
	add(c.DriftFactor != defaults.DriftFactor, "DriftFactor %v", c.DriftFactor)
	add(c.Owner != "", "Owner %q", c.Owner)
	add(c.NoPipelining, "NoPipelining")
	add(c.NoFencing, "NoFencing")
	add(c.NoWakeups, "NoWakeups")
	add(c.NoRecovery, "NoRecovery")
	return all
}

// longestPause returns for how long the recovery may keep a node from granting locks. A real server counts as promoted
// once the fault readonly has ended, and the kinds of a program may include a [Failover].
func (o *Options) longestPause() time.Duration {
	if o.layer() == "embedded" && o.Kinds == nil {
		return recovery.Pause
	}
	return recovery.PromotionPause
}

// limits returns the limits that the run's history is checked against.
func (o *Options) limits(c distlock.Config) history.Limits {
	l := history.Limits{
		Slack: check.UsualSlack, Guarded: o.Guard > 0, Guard: o.Guard, LongestTTL: maxTTL(o.TTL, o.Guard),
		DriftFactor: c.DriftFactor, Unfenced: c.NoFencing, Nodes: o.Nodes,
	}
	// The sum of the longest lease on a clock at half its rate, the time by which clocks are set
	// back, the guard, which counts whole seconds, and some attempts.
	l.LiveWithin = 2*l.LongestTTL + o.TTL*3/2 + l.Guard + time.Second + 5*c.MaxRetryDelay
	if server.HasRecovery(c) { // The pause of a node may begin with its first answer after the faults.
		l.LiveWithin += o.longestPause()
	}
	if gained := time.Duration(c.DriftFactor * float64(o.Duration+l.LiveWithin)); gained > time.Second && !o.hasServers() {
		l.ClockError = gained // see letClocksDrift
	}
	return l
}
