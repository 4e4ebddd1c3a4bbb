package chaos

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	table "github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/chaos/wait"
	redisnode "github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// A serverCheck is what a run learns about existing servers before its faults.
type serverCheck struct {
	findings      []report.Finding
	topology      string   // as in a report
	replicas      int      // the most that a master has
	restartLoses  string   // as in a report
	cannotConfirm bool     // as in a report
	unknownPolicy []string // servers whose INFO does not show the eviction policy
	timeless      []string // servers whose keys do not expire, as on a mock
	noReaders     bool     // a server forbids a command that only shared leases need
}

// checkServers makes the checks of Locker.Check on the existing servers, without proxies. It returns
// an error if a run on them is pointless or impossible.
func (o *Options) checkServers(ctx context.Context, cfg distlock.Config) (c serverCheck, err error) {
	var clients []redis.UniversalClient
	for _, login := range o.logins {
		clients = append(clients, dialOnce(login))
		defer clients[len(clients)-1].Close()
	}
	if o.Client != nil {
		clients = append(clients, o.Client)
	}
	anyRun, words := cfg, wording.Of(o.wordsOfCommand)
	anyRun.KeyPrefix = o.KeyPrefix + ServerPrefix // so that a suggested ACL rule serves every run
	if !o.given.ttl && cfg.RestartGuard == 0 {    // the advice for a guard names the TTL, which must not be the run's
		defaults, _ := distlock.Config{}.Validate()
		anyRun.TTL = max(cfg.TTL, defaults.TTL)
	}
	if anyRun.FailoverGuard = o.Config.FailoverGuard; anyRun.FailoverGuard > 0 {
		if err := redisnode.Validate(transport.Of(clients[0]), "the client", anyRun); err != nil {
			return serverCheck{}, reword.Error(err, words)
		}
		defer deleteOnAll(context.WithoutCancel(ctx), slices.Clone(clients), scripts.GuardKey(anyRun.KeyPrefix, cfg.MinReplicas))
	}
	if server.HasRecovery(anyRun) {
		defer deleteMarkers(context.WithoutCancel(ctx), slices.Clone(clients), anyRun.KeyPrefix)
	}
	// Locker.Check does the same, but its findings do not tell a missing permission from other faults.
	examined, err := examineClients(ctx, clients, anyRun, words)
	if err != nil {
		return serverCheck{}, err
	}
	if c.replicas = examined.Replicas; examined.RestartLoses == table.Locks || !examined.MayLoseMore {
		c.restartLoses = examined.RestartLoses.String()
	}
	c.findings = forReport(examined.Findings)
	c.cannotConfirm = examined.CannotConfirm
	if err := tryLock(ctx, clients, cfg); err != nil {
		return c, fmt.Errorf("%w: %w%s", errNoLock, reword.Error(err, words), o.loginHints(err, words))
	}
	// The check has also extended and released a lock, on each server.
	if f := examined.Forbidden; f != nil {
		return c, fmt.Errorf("chaos: %s: a permission that locks need is missing: %s", f.Server, f.Remedy)
	}
	if o.Client != nil {
		var master *redis.Options
		if master, c.topology, err = masterOf(ctx, o.Client, cfg.KeyPrefix); err != nil {
			return c, fmt.Errorf("chaos: finding the master: %w", err)
		}
		o.logins, clients[0] = []*redis.Options{master}, dialOnce(master)
		defer clients[0].Close()
	}
	for i, node := range clients {
		addr := transport.WithoutLogin(o.logins[i].Addr)
		if err := c.learn(ctx, node, addr, cfg.KeyPrefix+"probe", words); err != nil {
			return c, fmt.Errorf("chaos: %s: %w", addr, err)
		}
	}
	return c, nil
}

// forReport returns the findings of Check as a report has them.
func forReport(findings []distlock.Finding) (all []report.Finding) {
	for _, f := range findings {
		if f.Server == f.Node {
			f.Server = ""
		}
		all = append(all, report.Finding{
			Severity: f.Severity.String(), Node: f.Node, Problem: f.Problem,
			Remedy: f.Remedy, Server: f.Server, ID: f.ID,
		})
	}
	return all
}

// dialOnce returns a client for which a server that refuses a connection is down. By default, go-redis dials
// it five times.
func dialOnce(login *redis.Options) *redis.Client {
	login.DialerRetries, login.DialerRetryTimeout, login.ContextTimeoutEnabled = 1, time.Millisecond, true
	return redis.NewClient(login)
}

// learn adds what a run has to know about one server. probe is a key that it may use.
func (c *serverCheck) learn(ctx context.Context, node redis.UniversalClient, addr, probe string, words wording.Glossary) error {
	info, err := probeServer(ctx, node)
	if err != nil {
		return err
	}
	if strings.Contains(info, "cluster_enabled:1") && c.topology != report.Cluster {
		return fmt.Errorf("it belongs to a Cluster: %s", words.Sprintf("%s", wording.UseCluster))
	}
	if !strings.Contains(info, "maxmemory_policy:") {
		c.unknownPolicy = append(c.unknownPolicy, addr)
	}
	if keepsKeys(ctx, node, probe) {
		c.timeless = append(c.timeless, addr)
	}
	c.noReaders = c.noReaders || forbidsReaders(ctx, node, probe)
	return nil
}

// keepsKeys reports whether a key outlives its expiry on a server.
func keepsKeys(ctx context.Context, node redis.UniversalClient, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	defer node.Del(ctx, key)
	node.Set(ctx, key, 1, time.Millisecond)
	return wait.For(ctx, 20*time.Millisecond) && node.Exists(ctx, key).Val() == 1
}

// doubts returns the reasons why no run on these servers is conclusive.
func (c *serverCheck) doubts() (all []string) {
	if len(c.unknownPolicy) > 0 {
		all = append(all, "INFO does not show the maxmemory-policy of "+strings.Join(c.unknownPolicy, ", ")+
			", which must be noeviction")
	}
	if warning := c.noExpiryWarning(); warning != "" {
		all = append(all, warning)
	}
	return all
}

// noExpiryWarning returns a sentence about the servers whose keys do not expire, or "" if there are none.
func (c *serverCheck) noExpiryWarning() string {
	if len(c.timeless) == 0 {
		return ""
	}
	return "Keys do not expire on " + strings.Join(c.timeless, ", ")
}

// excuses reports whether a violation may be the fault of servers whose keys do not expire.
func (c *serverCheck) excuses(v history.Violation) bool {
	return len(c.timeless) > 0 && slices.Contains(needExpiry, v.Invariant)
}

// forbidsReaders reports whether the user lacks a permission that WithShared needs. A program without
// readers need not have those. The commands change nothing, because key does not exist.
func forbidsReaders(ctx context.Context, node redis.UniversalClient, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	commands := [][]any{{"zscore", key, "x"}, {"zrange", key, 0, 0}, {"zrem", key, "x"}, {"zadd", key, "xx", 0, "x"}}
	return slices.ContainsFunc(commands, func(args []any) bool { return server.IsForbidden(node.Do(ctx, args...).Err()) })
}

// loginHints returns lines that supplement the remedy in err, which is meant for locks alone.
func (o *Options) loginHints(err error, words wording.Glossary) (hints string) {
	lacksPermission, lacksKeys := false, false
	if failure, ok := errors.AsType[*distlock.AcquisitionError](err); ok {
		for _, v := range failure.Votes {
			if r, _ := remedy.Split(v.Err); r.Grant != nil {
				lacksPermission, lacksKeys = true, lacksKeys || r.Grant.Keys
			}
		}
	}
	if lacksPermission {
		hints = "\nthe run also needs +scan"
	}
	if lacksKeys && o.KeyPrefix == "" {
		hints += words.Sprintf("\nif the user may touch only the keys of one program, give their prefix as %s", wording.ChaosKeyPrefix)
	}
	if slices.ContainsFunc(o.logins, lacksPassword) {
		hints += "\na URL has a user but no password; a password follows a colon, as in redis://:password@host"
	}
	return hints
}

// lacksPassword reports whether a URL names a user as whom go-redis will not log in.
func lacksPassword(login *redis.Options) bool {
	return login.Password == "" && login.Username != "" && login.Username != "default"
}

var errNoLock = errors.New("chaos: no lock can be acquired")

// stopReason returns Report.Stopped for an error of checkServers, without repeating the findings.
func stopReason(findings []report.Finding, err error) string {
	if errors.Is(err, errNoLock) && slices.ContainsFunc(findings, report.Finding.Unsafe) {
		err = errNoLock
	}
	return strings.TrimPrefix(err.Error(), "chaos: ")
}

// probeTimeout bounds each step of checkServers after Locker.Check.
const probeTimeout = 3 * time.Second

// tryLock acquires and releases a lock. Nodes that abstain because they have just started are no
// error: the run waits for them.
func tryLock(ctx context.Context, clients []redis.UniversalClient, cfg distlock.Config) error {
	const key = "probe"
	cfg.RetryDelay, cfg.MaxRetryDelay, cfg.NoWakeups = 0, 0, true // the run's delays grow with its TTL
	locker, err := server.NewLocker(clients, cfg)
	if err != nil {
		return err
	}
	h, err := locker.Acquire(ctx, key)
	if err == nil {
		_ = h.Release(ctx) // otherwise the key expires
	}
	_ = locker.Close()
	deleteOnAll(ctx, clients, scripts.FenceKey(cfg.KeyPrefix+key))
	if server.HasRecovery(cfg) {
		deleteMarkers(ctx, clients, cfg.KeyPrefix)
	}

	var failure *distlock.AcquisitionError
	abstained := func(v distlock.Vote) bool { return v.Outcome == distlock.Abstained }
	if cfg.RestartGuard > 0 && errors.As(err, &failure) && !errors.Is(err, distlock.ErrRejected) &&
		slices.ContainsFunc(failure.Votes, abstained) {
		cfg.RestartGuard = 0
		return tryLock(ctx, clients, cfg)
	}
	return err
}

// deleteOnAll deletes a key that would otherwise expire much later.
func deleteOnAll(ctx context.Context, clients []redis.UniversalClient, key string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, client := range clients {
		all.Go(func() { client.Del(ctx, key) })
	}
	all.Wait()
}

// deleteMarkers deletes the markers that Lockers with the prefix have left on masters that were once promoted.
func deleteMarkers(ctx context.Context, clients []redis.UniversalClient, prefix string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tags := 1
	if _, isCluster := clients[0].(*redis.ClusterClient); isCluster && scripts.HashTag(prefix) == prefix {
		tags = 64 // A marker has the first tag that leads to its master. On a large Cluster, one may be left to expire.
	}
	for tag := range tags {
		deleteOnAll(ctx, clients, scripts.PromotionKey(prefix, tag))
	}
}

// probeServer returns an error if the run cannot use a server. info is the answer to INFO, or "" if the
// server refuses that.
func probeServer(ctx context.Context, client redis.UniversalClient) (info string, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for _, args := range [][]any{{"ping"}, {"scan", 0, "count", 1}} {
		switch err := client.Do(ctx, args...).Err(); {
		case remedy.IsRefusedCommand(err):
			return "", fmt.Errorf("the run needs the command %s, which this server refuses: %w; %s",
				strings.ToUpper(fmt.Sprint(args[0])), err, remedy.AllowCommand)
		case server.IsForbidden(err):
			return "", fmt.Errorf("the run needs the permission +%s: %w", args[0], err)
		case err != nil:
			return "", fmt.Errorf("a run needs all its servers: %w", err)
		}
	}
	return client.Info(ctx).Val(), nil
}

var loopbackAddress = regexp.MustCompile(`\b127\.0\.0\.1:\d+`)

// withServerNames replaces the addresses of the proxies in an error of a client by the nodes' names.
func (c *Cluster) withServerNames(text string) string {
	return loopbackAddress.ReplaceAllStringFunc(text, c.nodeBehind)
}

// nodeBehind returns the name of the node whose proxy has the address, or else the address.
func (c *Cluster) nodeBehind(addr string) string {
	for _, n := range c.nodes {
		if n.p.Addr() == addr {
			return n.name
		}
	}
	return addr
}

// pingServers returns an error if an existing server has failed by itself. A lack of progress is then
// no violation.
func (r *run) pingServers(ctx context.Context) error {
	return r.world.onServers(ctx, probeTimeout, func(ctx context.Context, n Node) error {
		if _, err := n.Do(ctx, "ping"); err != nil {
			return fmt.Errorf("a server has failed, and not by a fault of the run: %w", err)
		}
		return nil
	})
}

// deleteKeys deletes the keys with the cluster's prefix on existing servers.
func (c *Cluster) deleteKeys(ctx context.Context) error {
	return c.onServers(ctx, healWithin, func(ctx context.Context, n Node) error {
		k, err := keysOf(ctx, c, n)
		for _, key := range k.all {
			if err == nil {
				_, err = n.Do(ctx, "del", key)
			}
		}
		if err != nil {
			return fmt.Errorf("keys named %s* may be left: %w", c.prefix, err)
		}
		return nil
	})
}

// onServers calls f for all existing servers at once, even if ctx has ended.
func (c *Cluster) onServers(ctx context.Context, timeout time.Duration, f func(context.Context, Node) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	errs := make([]error, len(c.login))
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { errs[i] = f(ctx, c.nodes[i]) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// lastError returns the error of the last operation that the nodes made fail.
func (r *run) lastError(words wording.Glossary) string {
	if err := r.lastFailure.Load(); err != nil {
		return r.world.withServerNames(reword.Error(*err, words).Error())
	}
	return "no attempt has ended"
}

// examineClients is [diagnose.Examine] for a caller that has no Locker. cfg must have its defaults.
func examineClients(
	ctx context.Context, clients []redis.UniversalClient, cfg distlock.Config, words wording.Glossary,
) (diagnose.Report, error) {
	nodes := redisnode.New(transport.OfAll(clients...), cfg)
	report, err := diagnose.Examine(ctx, nodes, cfg, diagnose.Options{Words: words})
	var closing sync.WaitGroup
	for _, n := range nodes {
		closing.Go(func() { _ = n.Close() })
	}
	closing.Wait()
	return report, err
}
