package client

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/chaos/workload"
)

// workerVariable is the environment variable that marks a client process.
const workerVariable = "DISTLOCK_CHAOS_WORKER"

// IsChild reports whether a run has started this process as a client.
func IsChild() bool { return os.Getenv(workerVariable) != "" }

// Main runs the workload and exits if a run has started this process as a client. Otherwise it returns
// at once. chaos.Worker has the contract.
func Main() {
	if !IsChild() {
		return
	}
	logging.Disable() // unreachable nodes are expected
	fmt.Fprintln(os.Stderr, "distlock: chaos client process:", runWorkerProcess(os.Stdin, os.Stdout))
	os.Exit(1)
}

// processConfig is the first message to a client process.
type processConfig struct {
	Workload workload.Config
	Keys     workload.Keys
	Settings lockerSettings
	URLs     []string
	CA       []byte        // PEM; nil without TLS
	Began    time.Duration // machineTime at the start of the history
}

// lockerSettings are the fields of a distlock.Config that can be sent to another process: all but
// the hooks.
type lockerSettings struct {
	KeyPrefix, Owner                                          string
	TTL, RetryDelay, MaxRetryDelay, NodeTimeout, RestartGuard time.Duration
	MaxRetries                                                int
	DriftFactor                                               float64
	FailoverGuard, Grace, RenewEvery                          time.Duration
	MinReplicas                                               int
	NoFencing, NoWakeups, NoPipelining, NoRecovery            bool
}

func lockerSettingsOf(c distlock.Config) lockerSettings {
	if assemble.MajorityTimeout(c) > 0 {
		c.NodeTimeout = 0 // Validate has filled it in, and must do so again
	}
	return lockerSettings{
		KeyPrefix: c.KeyPrefix, Owner: c.Owner, TTL: c.TTL, RetryDelay: c.RetryDelay, MaxRetryDelay: c.MaxRetryDelay,
		NodeTimeout: c.NodeTimeout, RestartGuard: c.RestartGuard, MaxRetries: c.MaxRetries,
		DriftFactor: c.DriftFactor, NoFencing: c.NoFencing, NoWakeups: c.NoWakeups,
		MinReplicas: c.MinReplicas, FailoverGuard: c.FailoverGuard, NoPipelining: c.NoPipelining,
		Grace: c.Grace, RenewEvery: c.RenewEvery, NoRecovery: c.NoRecovery,
	}
}

func (s lockerSettings) config() distlock.Config {
	return distlock.Config{
		KeyPrefix: s.KeyPrefix, Owner: s.Owner, TTL: s.TTL, RetryDelay: s.RetryDelay, MaxRetryDelay: s.MaxRetryDelay,
		NodeTimeout: s.NodeTimeout, RestartGuard: s.RestartGuard, MaxRetries: s.MaxRetries,
		DriftFactor: s.DriftFactor, NoFencing: s.NoFencing, NoWakeups: s.NoWakeups,
		MinReplicas: s.MinReplicas, FailoverGuard: s.FailoverGuard, NoPipelining: s.NoPipelining,
		Grace: s.Grace, RenewEvery: s.RenewEvery, NoRecovery: s.NoRecovery,
	}
}

// A processMessage is a message from a client process: the start or the end of an operation, or a
// request to a resource, which the run answers with a processReply.
type processMessage struct {
	Begin, End *history.Op       `json:",omitempty"`
	Ask        *workload.Request `json:",omitempty"`
	Vote       *history.Vote     `json:",omitempty"`
	Goroutines *int              `json:",omitempty"` // that the workload has left after its end
}

// A processReply is a message to a client process, after the first.
type processReply struct {
	Worker int            `json:",omitempty"` // number of the worker that gets the reply
	Reply  workload.Reply `json:",omitzero"`
	Keys   *workload.Keys `json:",omitempty"` // not a reply: the keys to lock from now on
	Stop   bool           `json:",omitempty"` // not a reply: release all locks and end the workload
}

// A processEnv is the [workload.Env] of a client process.
type processEnv struct {
	historyStart time.Duration
	replies      []chan workload.Reply // by worker

	mu   sync.Mutex
	out  *json.Encoder
	keys workload.Keys
}

// runWorkerProcess returns only if the workload cannot start. Otherwise the run ends the process.
func runWorkerProcess(in io.Reader, out io.Writer) error {
	messages := json.NewDecoder(bufio.NewReader(in))
	var config processConfig
	if err := messages.Decode(&config); err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	config.Workload.Locker = config.Settings.config()
	e := &processEnv{historyStart: config.Began, out: json.NewEncoder(out), keys: config.Keys}
	for range config.Workload.Workers + 1 {
		e.replies = append(e.replies, make(chan workload.Reply))
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go e.listen(messages, cancel) // runs until the process exits

	var err error
	own := Shared{Label: "child"}
	own.withLabel(func() { err = e.runWorkload(ctx, &config) })
	for ; err == nil; time.Sleep(countEvery) { // until the run ends the process
		e.send(processMessage{Goroutines: new(own.Goroutines())})
	}
	return err
}

// countEvery is how often a stopped process counts the goroutines that its workload has left.
const countEvery = 100 * time.Millisecond

// runWorkload runs the workload until ctx ends, and then closes its clients.
func (e *processEnv) runWorkload(ctx context.Context, config *processConfig) error {
	clients, err := server.DialURLs(config.URLs, config.CA)
	if err != nil {
		return err
	}
	defer clients.Close()
	wl, err := workload.New(config.Workload, e, func(cfg distlock.Config) (*distlock.Locker, error) {
		return clients.NewLocker(cfg, config.Workload.ClockOffset)
	})
	if err == nil {
		wl.Run(ctx)
	}
	return err
}

// listen handles the messages of the run. It exits the process when the run has ended.
func (e *processEnv) listen(messages *json.Decoder, stop func()) {
	for {
		var r processReply
		if err := messages.Decode(&r); err != nil {
			os.Exit(1)
		}
		switch {
		case r.Stop:
			stop()
		case r.Keys != nil:
			e.mu.Lock()
			e.keys = *r.Keys
			e.mu.Unlock()
		default:
			e.replies[r.Worker] <- r.Reply
		}
	}
}

// Now implements [workload.Env].
func (e *processEnv) Now() time.Duration { return machineTime() - e.historyStart }

// At implements [workload.Env].
func (e *processEnv) At(t, _ time.Time) time.Duration { return timeOn(e.Now, t) }

// WaitUnpaused implements [workload.Env]. SIGSTOP pauses the whole process.
func (e *processEnv) WaitUnpaused(int) {}

// Keys implements [workload.Env].
func (e *processEnv) Keys() workload.Keys {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.keys
}

func (e *processEnv) send(m processMessage) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.out.Encode(m); err != nil {
		os.Exit(1) // the run has ended
	}
}

// Begin implements [workload.Env].
func (e *processEnv) Begin(o history.Op) { e.send(processMessage{Begin: &o}) }

// End implements [workload.Env].
func (e *processEnv) End(o history.Op) { e.send(processMessage{End: &o}) }

// Vote implements [workload.Env].
func (e *processEnv) Vote(v history.Vote) { e.send(processMessage{Vote: &v}) }

// Ask implements [workload.Env].
func (e *processEnv) Ask(r workload.Request) workload.Reply {
	e.send(processMessage{Ask: &r})
	return <-e.replies[r.Worker]
}
