package diagnose

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/recovery/monitor"
	"github.com/lilith/distlock/internal/transport"
)

// This file says what the recovery does about a failover, and tries the commands that it needs for that. A Locker needs some
// of them only once the failover has begun, so the trial lock does not show that they are refused.

// failoverSupport is what a master with replication offers to the recovery from a failover.
type failoverSupport struct {
	clockErr error // of TIME in a script, without which no promotion can be dated

	// Deciders are those who could replace the master: its Sentinels, or the other masters of its Cluster.
	showsDeciders bool
	hasSentinels  bool  // by the client's type, or by the master's count
	decidersErr   error // of a command that a Locker needs to follow the deciders
}

// These scripts count the deciders as lib/deciders.lua does. The master that answers is never silent, so the silent ones can be
// a majority only in a Cluster of three or more.
const (
	countSentinels = "return redis.call('PUBSUB', 'NUMSUB', '" + monitor.HelloChannel + "')[2]"
	countMasters   = "local _, n = string.gsub(redis.call('CLUSTER', 'NODES'), 'master%S* %- %d+ %d+ %d+ %a+ %d', '') " +
		"return n < 3 and 0 or n - 1"
)

// tryFailoverSupport asks a master on which locks work, unless it has no replication or no recovery.
func (v *visit) tryFailoverSupport(ctx context.Context) (f failoverSupport) {
	if !v.usesRecovery() || !v.node.History(v.key).IsReplicated() {
		return f
	}
	if v.cfg.NoFencing { // Otherwise the trial lock has called TIME.
		f.clockErr = v.eval(ctx, "redis.call('TIME') return 1", v.key)
	}
	if v.inQuorum || f.clockErr != nil { // On a quorum, one old master cannot grant a lock.
		return f
	}
	f.hasSentinels = v.client.Settings.UsesSentinels
	isCluster, script := v.client.Kind == transport.Cluster && !f.hasSentinels, countSentinels
	if isCluster {
		script = countMasters
	}
	count := redis.NewIntCmd(ctx, "eval", script, 1, v.key)
	if err := v.send(ctx, v.client, count); err != nil {
		if isCluster || f.hasSentinels { // Any other master most likely has no deciders to show.
			f.decidersErr = err
		}
		return f
	}
	if count.Val() > 0 && !isCluster {
		f.hasSentinels, f.decidersErr = true, v.tryHellos(ctx)
	}
	f.showsDeciders = count.Val() > 0 && !isRejection(f.decidersErr)
	return f
}

// tryHellos subscribes to the hellos of the Sentinels. It uses a pattern, or the master would count it as a Sentinel.
func (v *visit) tryHellos(ctx context.Context) error {
	_, err := call(ctx, v.caller(v.name), func(ctx context.Context) (any, error) {
		pubsub, err := v.client.PubSub(ctx, v.key)
		if err != nil {
			return nil, err
		}
		defer pubsub.Close()
		if err := pubsub.PSubscribe(ctx, monitor.HelloChannel); err != nil {
			return nil, err
		}
		return pubsub.ReceiveTimeout(ctx, v.caller(v.name).limit)
	})
	return err
}

// reportFailoverSupport reports a refusal that turns off a part of the recovery from a failover.
func (v *visit) reportFailoverSupport(ctx context.Context) {
	f := v.settings.failover
	var err error
	var effect, commands string
	switch {
	case isRejection(f.clockErr):
		err, effect, commands = f.clockErr, "a promoted master does not delay new locks, and no lost key is re-created", "TIME in scripts"
	case isRejection(f.decidersErr) && f.hasSentinels:
		err, effect, commands = f.decidersErr, "a master that its Sentinels have replaced "+goesOnGranting, "PSUBSCRIBE, and PUBSUB in scripts"
	case isRejection(f.decidersErr):
		err, effect, commands = f.decidersErr, "a master that its Cluster has replaced "+goesOnGranting, "CLUSTER NODES in scripts"
	default:
		return
	}
	advice := "let the server and its proxies accept " + commands
	if v.settings.isManaged() {
		advice = v.settings.limitHarm()
	}
	if remedy.IsPermissionError(err) {
		g := v.newGrant(ctx, err)
		g.Keys, g.Channels, g.Sentinels = false, f.hasSentinels, f.hasSentinels
		advice = v.grantRemedy(g)
	}
	_, bare := remedy.Split(err)
	v.report(finding.LimitedRecovery, effect+": "+bare.Error(), advice)
}

const goesOnGranting = "goes on granting locks to the clients that stay with it"

// whatRemainsOfFailovers returns the clause that follows a problem of the form "a failover loses locks and completion records".
func (s *settings) whatRemainsOfFailovers() string {
	if off := s.whyNoRecovery(); off != "" {
		return off
	}
	switch {
	case isRejection(s.failover.clockErr):
		return recoveryIsOff + "because scripts cannot call TIME"
	case s.info["master_replid"] == "":
		return recoveryIsOff + "because INFO hides master_replid"
	}
	remains := "; lock recovery re-creates a lock only if its holder reaches the new master within " +
		recovery.PromotionPause.String() + ", and a completion record only if its Locker asks again"
	if s.inQuorum || s.failover.showsDeciders {
		return remains
	}
	return remains + ". Here, an old master " + goesOnGranting
}
