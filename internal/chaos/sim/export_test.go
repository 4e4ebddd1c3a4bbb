package sim

import (
	"context"
	"math/rand/v2"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
)

// A Stepped simulation has no plan. Its events run only while the test sleeps or awaits a reply.
type Stepped = run

// RunStepped starts the nodes and clients of c in a bubble, and calls test there.
func RunStepped(t *testing.T, c Config, test func(*testing.T, *Stepped)) {
	runMu.Lock()
	defer runMu.Unlock()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in Run
	pool.grow(c.Nodes, 2*c.Clients)                 // Each client may be replaced once.
	synctest.Test(t, func(t *testing.T) {
		r := &run{config: c, tokens: newSource(c.Seed), keys: c.keys(), closed: make(chan struct{})}
		r.net = newNetwork(rand.New(rand.NewPCG(c.Seed, 0)), 0)
		r.recorder = chaos.NewRecorderAt(r.net.now)
		defer r.close()
		require.NoError(t, r.start())
		defer func() {
			for _, cl := range r.all() {
				cl.kill()
			}
			r.awaitClients(time.Since(r.net.began))
		}()
		test(t, r)
	})
}

// Recorder returns the recorder of the clients' operations.
func (r *run) Recorder() *chaos.Recorder { return r.recorder }

// Sleep runs the events of the next d.
func (r *run) Sleep(d time.Duration) { r.net.run(time.Since(r.net.began) + d) }

// Dial returns a function that sends a new client's commands through the simulated network.
func (r *run) Dial(node int) func(timeout time.Duration, args ...any) (any, error) {
	c := &client{run: r, name: "observer"}
	return func(timeout time.Duration, args ...any) (any, error) {
		c.readTimeout = timeout
		cmd, done := redis.NewCmd(context.Background(), args...), make(chan error, 1)
		go func() { done <- r.net.roundTrip(c, r.nodes[node], cmd) }()
		for len(done) == 0 {
			r.Sleep(time.Millisecond)
		}
		err := <-done
		return cmd.Val(), err
	}
}
