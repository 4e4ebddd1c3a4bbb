package chaos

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
)

// workerVariable is the environment variable that marks a client process.
const workerVariable = "DISTLOCK_CHAOS_WORKER"

// Worker turns this process into a client of a chaos run if a run has started it as one. It does
// not return then. Otherwise it returns at once. Programs that call Run with Options.Processes must
// call it at the start of main or TestMain.
//
// The process reads messages from its standard input and writes to its standard output. It exits
// when its input ends, so it does not outlive the run.
func Worker() {
	if os.Getenv(workerVariable) == "" {
		return
	}
	logging.Disable() // unreachable nodes are expected
	if err := runWorkerProcess(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "distlock: chaos client process:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// processConfig is the first message to a client process.
type processConfig struct {
	Habits   workloadConfig
	Settings lockerSettings
	URLs     []string
	CA       []byte        // PEM; nil without TLS
	Began    time.Duration // machineTime at the start of the history
}

// A processMessage is a message from a client process: the start or the end of an operation, or a
// request to a resource, which the run answers with a processReply.
type processMessage struct {
	Begin, End *Op    `json:",omitempty"`
	Ask        string `json:",omitempty"` // "open", "write", "read" or "put"
	Worker     int    `json:",omitempty"` // number of the worker that sent the request
	Key, Owner string `json:",omitempty"`
	Fencing    int64  `json:",omitempty"`
	Value      int64  `json:",omitempty"`
}

// A processReply is a message to a client process, after the first.
type processReply struct {
	Worker int      `json:",omitempty"` // number of the worker that gets the reply
	Value  int64    `json:",omitempty"`
	OK     bool     `json:",omitempty"`
	Keys   []string `json:",omitempty"` // not a reply: the keys to lock from now on
	Stop   bool     `json:",omitempty"` // not a reply: release all locks and exit
}

// A processEnv is the env of a workload in a client process.
type processEnv struct {
	historyStart time.Duration
	replies      []chan processReply // by worker

	mu   sync.Mutex
	out  *json.Encoder
	keys []string
}

func runWorkerProcess(in io.Reader, out io.Writer) error {
	messages := json.NewDecoder(bufio.NewReader(in))
	var config processConfig
	if err := messages.Decode(&config); err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	config.Habits.Config = config.Settings.config()
	clients, err := dialURLs(config.URLs, config.CA)
	if err != nil {
		return err
	}
	defer func() {
		for _, c := range clients {
			_ = c.Close() // the workload has ended
		}
	}()
	e := &processEnv{
		historyStart: config.Began, out: json.NewEncoder(out), keys: config.Habits.Keys,
	}
	for range config.Habits.Workers + 1 {
		e.replies = append(e.replies, make(chan processReply))
	}
	wl, err := newWorkload(config.Habits, e, func(cfg distlock.Config) (*distlock.Locker, error) {
		return newLibraryLocker(clients, cfg)
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go e.listen(messages, cancel) // runs until the process exits
	wl.run(ctx)
	return nil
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
			e.keys = r.Keys
			e.mu.Unlock()
		default:
			e.replies[r.Worker] <- r
		}
	}
}

func (e *processEnv) now() time.Duration { return machineTime() - e.historyStart }

func (e *processEnv) waitUnpaused() {} // SIGSTOP pauses the whole process

func (e *processEnv) lockKeys() []string {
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

func (e *processEnv) begin(o Op) { e.send(processMessage{Begin: &o}) }
func (e *processEnv) end(o Op)   { e.send(processMessage{End: &o}) }

// call sends a request and returns the reply. It runs on the worker's goroutine.
func (e *processEnv) call(m processMessage) processReply {
	e.send(m)
	return <-e.replies[m.Worker]
}

func (e *processEnv) open(worker int, key, owner string, fencing int64) (int64, bool) {
	r := e.call(processMessage{Ask: "open", Worker: worker, Key: key, Owner: owner, Fencing: fencing})
	return r.Value, r.OK
}

func (e *processEnv) write(worker int, key, owner string, fencing, value int64) bool {
	return e.call(processMessage{Ask: "write", Worker: worker, Key: key, Owner: owner, Fencing: fencing, Value: value}).OK
}

func (e *processEnv) read(worker int, key string) {
	e.call(processMessage{Ask: "read", Worker: worker, Key: key})
}

func (e *processEnv) put(worker int, key string, value int64) {
	e.call(processMessage{Ask: "put", Worker: worker, Key: key, Value: value})
}
