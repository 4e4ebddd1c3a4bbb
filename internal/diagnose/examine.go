// Package diagnose implements Locker.Check for Redis.
package diagnose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/remedy"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/server"
	"github.com/lilith/distlock/internal/transport"
)

// examineTimeout is the least time that a node gets for each answer. A check is in no hurry.
const examineTimeout = time.Second

// An examination is what Locker.Check learns about one node.
type examination struct {
	n       *node.Node
	cfg     distlock.Config
	timeout time.Duration // for each answer

	findings []distlock.Finding
	servers  []*server.Server // that answered INFO
	err      error            // why the node did not answer
	again    bool             // another client leads to the same server
}

// Examine looks at the nodes of a Locker for what makes its locks unsafe or unavailable. It fails if none of them
// answers.
func Examine(ctx context.Context, nodes []*node.Node, cfg distlock.Config) ([]distlock.Finding, error) {
	req := distlock.Request{
		Key:          cfg.KeyPrefix + "distlock:check:" + uuid.NewString(),
		Token:        owner.Token(cfg.Owner, uuid.New()),
		TTL:          10 * time.Second,
		NodeTimeout:  max(cfg.NodeTimeout, examineTimeout),
		RestartGuard: cfg.RestartGuard,
	}
	all := make([]*examination, len(nodes))
	var acquired, done sync.WaitGroup
	acquired.Add(len(nodes))
	for i, n := range nodes {
		all[i] = &examination{n: n, cfg: cfg, timeout: req.NodeTimeout}
		done.Go(func() { all[i].run(ctx, req, &acquired) })
	}
	done.Wait()

	var findings []distlock.Finding
	silent := ""
	answered := 0
	for _, e := range all {
		if e.err == nil {
			answered++
		} else {
			silent += fmt.Sprintf("\n\t%s: %v", e.n.Name(), e.err)
		}
		findings = append(findings, e.findings...)
	}
	if answered == 0 {
		return nil, errors.Join(fmt.Errorf("%w%s", distlock.ErrUnavailable, silent), context.Cause(ctx))
	}
	return append(findings, examineQuorum(all)...), nil
}

// run examines one node. acquired is done once each node has been asked for the lock.
func (e *examination) run(ctx context.Context, req distlock.Request, acquired *sync.WaitGroup) {
	r := e.tryLock(ctx, &req, acquired)
	if e.err != nil {
		e.addError(distlock.Risky, e.err)
		return
	}
	if r.Outcome != distlock.Unreachable && !e.cfg.NoWakeups && e.n.CanNotify() {
		e.tryWakeup(ctx, req.Key)
	}
	if !redis.IsAuthError(r.Err) {
		e.readServers(ctx)
	}
	switch {
	case r.Outcome != distlock.Unreachable:
	case slices.ContainsFunc(e.servers, func(s *server.Server) bool { return s.Explains(r.Err) }):
	case r.Rejected || redis.IsReadOnlyError(r.Err):
		e.addError(distlock.Unsafe, r.Err)
	default:
		e.addError(distlock.Risky, r.Err)
	}
}

// readServers looks at the settings of each server behind the node.
func (e *examination) readServers(ctx context.Context) {
	for _, client := range servers(ctx, e.n.Client().Inner) {
		name, plain := e.n.Name(), !e.n.Client().IsSharded()
		if !plain {
			name = client.Options().Addr
		}
		ctx, cancel := context.WithTimeout(ctx, 4*e.timeout)
		s, err := server.Read(ctx, client.WithTimeout(e.timeout), name, plain)
		cancel()
		if err != nil {
			e.findings = append(e.findings, distlock.Finding{
				Severity: distlock.Advice, Node: name, Problem: "its settings cannot be read: INFO: " + err.Error(),
				Remedy: "grant +info, or see yourself that it is a master with maxmemory-policy noeviction that keeps its data in a restart",
			})
			continue
		}
		e.servers = append(e.servers, s)
		e.findings = append(e.findings, s.Findings(&e.cfg)...)
	}
}

// tryLock acquires, extends and releases a lock. It returns the first reply that is an error, or the last one.
func (e *examination) tryLock(ctx context.Context, req *distlock.Request, acquired *sync.WaitGroup) node.Reply {
	r := e.n.Do(ctx, node.Acquire(req))
	e.again = r.HeldAlready
	acquired.Done()
	if r.Outcome == distlock.Unreachable && !transport.IsAnswer(r.Err) {
		e.err = r.Err
		if r.MaySet {
			e.n.Abandon(ctx, req.Key, req.Token, req.TTL)
		}
		return r
	}
	acquired.Wait() // otherwise a node that shares this one's server would not find the lock
	granted, longer := r.Outcome == distlock.Granted, *req
	longer.TTL *= 2
	for _, call := range []*node.Call{node.Inspect(req), node.Extend(&longer), node.Release(req)} {
		if r.Outcome != distlock.Unreachable {
			r = e.n.Do(ctx, call)
		}
	}
	if granted && r.Outcome == distlock.Unreachable {
		e.n.Abandon(ctx, req.Key, req.Token, longer.TTL)
	}
	return r
}

// tryWakeup looks for the rights without which waiters poll.
func (e *examination) tryWakeup(ctx context.Context, key string) {
	channel := scripts.ChannelPrefix + "check"
	err := e.n.Do(ctx, node.Enqueue(key, "p"+channel, 0, time.Second, e.timeout)).Err
	e.n.Do(ctx, node.PassOn(key, "", e.timeout)) // which removes it from the queue
	client, _ := e.n.Client().ServerOf(key)
	if client == nil {
		return
	}
	client = client.WithTimeout(e.timeout)
	if err == nil {
		err = client.Publish(ctx, channel, "").Err()
	}
	if err == nil {
		pubsub := client.Subscribe(ctx, channel)
		defer pubsub.Close()
		_, err = pubsub.ReceiveTimeout(ctx, e.timeout)
	}
	if err != nil && remedy.IsPermissionError(err.Error()) {
		_, bare := remedy.Split(err)
		e.add(distlock.Advice, "waiters poll instead of being notified: "+bare.Error(), e.rights()+"; or set Config.NoWakeups")
	}
}

func (e *examination) add(severity distlock.Severity, problem, remedy string) {
	e.findings = append(e.findings, distlock.Finding{Severity: severity, Node: e.n.Name(), Problem: problem, Remedy: remedy})
}

// addError adds an error that has gone through explain.
func (e *examination) addError(severity distlock.Severity, err error) {
	advice, bare := remedy.Split(err)
	if remedy.IsPermissionError(bare.Error()) {
		advice = e.rights()
	}
	e.add(severity, bare.Error(), cmp.Or(advice, "look at the server's log"))
}

// rights is the remedy for missing rights, for all locks of the Locker.
func (e *examination) rights() string {
	prefix := e.cfg.KeyPrefix
	return "grant the rights: " + remedy.ACLLine(e.n.Client(), remedy.KeyPatterns(prefix+"x", len(prefix)))
}

// examineQuorum looks at what concerns several nodes.
func examineQuorum(all []*examination) []distlock.Finding {
	var findings []distlock.Finding
	byRun := make(map[string]string) // names of the nodes by run_id
	shared := false
	for _, e := range all {
		for _, s := range e.servers {
			first, known := byRun[s.RunID()]
			if known && s.RunID() != "" && first != e.n.Name() {
				shared = true
				findings = append(findings, sameServer(e.n.Name(), "this is the same server as "+first))
			} else {
				byRun[s.RunID()] = e.n.Name()
			}
		}
	}
	for _, e := range all {
		if e.again && !shared {
			findings = append(findings, sameServer(e.n.Name(), "this is the same server as another node"))
		}
	}
	if n := len(all); n%2 == 0 {
		findings = append(findings, distlock.Finding{
			Severity: distlock.Advice,
			Problem:  fmt.Sprintf("%d nodes survive the failure of %d, as %d would", n, n-n/2-1, n-1),
			Remedy:   fmt.Sprintf("use %d or %d nodes", n-1, n+1),
		})
	}
	return findings
}

func sameServer(node, problem string) distlock.Finding {
	return distlock.Finding{
		Severity: distlock.Unsafe, Node: node, Problem: problem + ", so it votes more than once",
		Remedy: "name each independent server once",
	}
}

// servers returns a client of each server behind the node.
func servers(ctx context.Context, inner redis.UniversalClient) []*redis.Client {
	var mu sync.Mutex
	var all []*redis.Client
	add := func(_ context.Context, client *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, client)
		return nil
	}
	switch client := inner.(type) {
	case *redis.Client:
		all = append(all, client)
	case *redis.ClusterClient:
		_ = client.ForEachMaster(ctx, add)
	case *redis.Ring:
		_ = client.ForEachShard(ctx, add)
	}
	return all
}
