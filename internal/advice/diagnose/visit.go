package diagnose

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// A visit is the check of one server.
type visit struct {
	*examination
	name string
	key  string // of a lock on this server

	answered bool
	locked   bool
	failure  string              // the Problem of the finding that says why the lock failed
	server   transport.Commander // leads to this server; nil if there is no such client
	settings settings
	wakeups  wakeups
	findings []distlock.Finding

	abstention     error             // why a guard or a pause has refused the trial lock, or nil
	doubtsReplicas bool              // one of them is not known to have persistence
	forbidden      *distlock.Finding // a copy of the finding about a permission that locks need, or nil
}

func (v *visit) run(ctx context.Context) {
	reply := v.reach(ctx)
	v.answered = isAnswered(reply.Err)
	if !v.answered || redis.IsAuthError(reply.Err) {
		v.reportLock(ctx, reply)
		return
	}
	if !v.client.IsSharded() {
		v.server = v.client
	} else if server, _ := v.client.ServerOf(v.key); server != nil {
		v.server = server
	}

	var parts sync.WaitGroup
	parts.Go(func() { v.settings = v.readSettings(ctx) })
	parts.Go(func() { v.wakeups = v.tryWakeups(ctx) })
	if reply.Err == nil {
		reply = v.tryLock(ctx)
	}
	parts.Wait()
	v.settings.refusesFencing = remedy.RefusedCommand(reply.Err) == "TIME"
	v.settings.lacksRecovery = v.lacksRecovery()

	if reply.Err == nil {
		v.locked = true
		v.reportWakeups(ctx)
		v.reportOptionalCommands(ctx)
		v.settings.failover = v.tryFailoverSupport(ctx)
		v.reportFailoverSupport(ctx)
	} else if cause := v.settings.causeOf(reply.Err); cause != nil {
		v.failure = cause.Problem
	} else {
		v.reportLock(ctx, reply)
	}
	if !v.locked && (v.server == nil || v.settings.failedWith(reply.Err)) {
		return // unreadable settings are no second fault
	}
	for _, f := range v.settings.findings() {
		v.findings = append(v.findings, on(v.name, f))
	}
}

// reach inspects the lock. That writes nothing, so a server that hangs is left without keys.
func (v *visit) reach(ctx context.Context) node.Reply {
	if v.client.Kind == transport.Unknown { // a panic on a goroutine of the node would end the program
		if err := v.eval(ctx, "return 1", v.key); !isAnswered(err) {
			return node.Reply{Err: err}
		}
	}
	return v.node.Do(ctx, node.Inspect(&backend.InspectRequest{Limits: v.limits(), Key: v.key}))
}

func (v *visit) report(kind finding.Kind, problem, advice string) {
	v.findings = append(v.findings, on(v.name, kind.New(problem, advice)))
}

// kindOfFailure returns the kind of finding for the reply with which the lock failed.
func (v *visit) kindOfFailure(reply node.Reply) finding.Kind {
	fails, unreachable := finding.ServerFails, finding.ServerUnreachable
	if v.inQuorum { // Locks work without this node, unless noteMissingMajority finds otherwise.
		fails, unreachable = finding.NodeFails, finding.NodeUnreachable
	}
	switch {
	case reply.Rejected || remedy.IsReadOnly(reply.Err):
		return finding.LockRejected
	case errors.Is(reply.Err, errVanished):
		return finding.LockVanishes
	case remedy.IsUnconfirmed(reply.Err):
		return finding.NoConfirmation
	case isAnswered(reply.Err):
		return fails
	}
	return unreachable
}

// reportLock reports the reply with which the lock failed.
func (v *visit) reportLock(ctx context.Context, reply node.Reply) {
	kind := v.kindOfFailure(reply)
	problem, advice := v.explain(ctx, reply.Err)
	if remedy.IsPermissionError(reply.Err) && v.server != nil {
		g := v.newGrant(ctx, reply.Err)
		g.Keys = g.Keys && !v.hasKeys(ctx)
		g.Channels = v.lacksChannels(ctx)
		advice = v.grantRemedy(g)
	}
	if kind == finding.NoConfirmation {
		advice = cmp.Or(v.settings.againstNoConfirmation(), advice)
	}
	v.failure = problem
	v.report(kind, problem, advice)
	if kind == finding.LockRejected && remedy.IsPermissionError(reply.Err) {
		v.forbidden = new(v.findings[len(v.findings)-1])
	}
}

// rewordFailure changes the finding that says why the lock failed, and returns it. It returns nil if there is none.
func (v *visit) rewordFailure(problem string) *distlock.Finding {
	i := slices.IndexFunc(v.findings, func(f distlock.Finding) bool { return f.Problem == v.failure })
	if i < 0 {
		return nil
	}
	v.findings[i].Problem, v.failure = problem, problem
	return &v.findings[i]
}

// hasKeys reports whether the user may write the lock and all its companions.
func (v *visit) hasKeys(ctx context.Context) bool {
	return v.send(ctx, v.client, redis.NewCmd(ctx, "del", v.key, scripts.FenceKey(v.key),
		scripts.SuccessKey(v.key), scripts.QueueKey(v.key), scripts.ReadersKey(v.key), scripts.TombstoneKey(v.key, ""))) == nil
}

// explain returns the two texts of a finding about err.
func (e *examination) explain(ctx context.Context, err error) (problem, advice string) {
	_, bare := remedy.Split(err)
	switch {
	case remedy.IsPermissionError(bare):
		advice = e.grantRemedy(e.newGrant(ctx, bare))
	case errors.Is(bare, errPanic):
		advice = useKnownClient
	case errors.Is(bare, context.Cause(ctx)):
		advice = "the server hangs or is slow: check it, and give the check ten seconds"
	default:
		role := remedy.Role{InQuorum: e.inQuorum, HasReplicas: e.cfg.MinReplicas > 0}
		advice = remedy.For(bare, e.client, e.cfg.KeyPrefix).WithRole(role).In(e.words)
	}
	return bare.Error(), cmp.Or(advice, "look at the server's log")
}

func (e *examination) newGrant(ctx context.Context, err error) remedy.Grant {
	ctx, cancel := e.caller(e.node.Name()).bound(ctx)
	defer cancel()
	return remedy.NewGrant(ctx, e.client, err)
}

func (e *examination) grantRemedy(g remedy.Grant) string {
	advice := g.Remedy(e.cfg.KeyPrefix, len(e.cfg.KeyPrefix))
	if g.Keys && e.cfg.KeyPrefix == "" { // the line grants all keys
		return e.words.Sprintf("if the user is restricted to a prefix, give it as %s and check again "+
			"(a program that gets a new prefix must remove it from its lock names, so that its keys in Redis stay the same). "+
			"Otherwise, %s", wording.KeyPrefix, advice)
	}
	return advice
}

// reportOptionalCommands reports a command that plain locks do not need, on a server where they
// work. It is advice, because the program may use neither readers nor List.
func (v *visit) reportOptionalCommands(ctx context.Context) {
	if v.server == nil || len(v.findings) > 0 { // the remedy of a finding about permissions has them all
		return
	}
	isRefused := func(err error) bool { return remedy.IsPermissionError(err) || remedy.IsRefusedCommand(err) }
	kind, what := finding.NoSharedLeases, "shared leases fail"
	err := v.eval(ctx, "redis.call('ZSCORE', KEYS[1], '') return 1", scripts.ReadersKey(v.key))
	if !isRefused(err) {
		scan := redis.NewCmd(ctx, "scan", 0, "match", "distlock:check", "count", 1)
		kind, what, err = finding.NoList, "locks cannot be listed", v.send(ctx, v.server, scan)
	}
	if !isRefused(err) {
		return
	}
	problem, advice := v.explain(ctx, err)
	if remedy.IsPermissionError(err) {
		g := v.newGrant(ctx, err)
		g.Keys, g.Channels = false, false
		advice = v.grantRemedy(g)
	}
	v.report(kind, what+": "+problem, advice)
}
