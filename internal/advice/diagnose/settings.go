package diagnose

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// settings are the facts about one Redis process that matter for locks, and how the Locker uses it.
type settings struct {
	cfg      distlock.Config
	words    wording.Glossary
	client   *transport.Client
	inQuorum bool
	addrs    []string // of the server, and those that the program has given for its Cluster

	info    map[string]string // the fields of INFO
	infoErr error

	replicas deployment.Replicas
	priority string // the setting replica-priority, or "" if it is not known; only read for a failover guard

	fsync    string // the setting appendfsync, or "" if it is not known
	fsyncErr error

	hidesConfig  bool // CONFIG GET is missing or hides settings, as on most managed services
	deniesConfig bool // this user lacks the permission for it

	waitErr  error // of WAIT, which MinReplicas needs; only a master with replicas is asked
	guardErr error // of INFO in a script, which the guards need; only tried if one may be of use
	timeErr  error // of TIME in a script, which the failover guard needs; likewise

	refusesFencing bool // the trial lock has failed because its script may not call TIME
	lacksRecovery  bool // the trial lock has shown that the server cannot support the recovery
	failover       failoverSupport

	clock
	clockErr error
}

// readSettings asks the server for its settings, until it leaves a request unanswered.
func (v *visit) readSettings(ctx context.Context) settings {
	s := settings{cfg: v.cfg, words: v.words, client: v.client, inQuorum: v.inQuorum}
	s.addrs = append([]string{v.name}, v.client.Settings.Seeds...)
	send := func(cmd redis.Cmder) error { return v.send(ctx, v.server, cmd) }
	info := redis.NewStringCmd(ctx, "info")
	if v.server == nil {
		s.infoErr = errors.New("the client has no route to this server")
	} else if s.infoErr = send(info); s.infoErr == nil {
		s.info, s.replicas = parseInfo(info.Val()), deployment.ParseReplicas(info.Val())
	}
	if s.info["aof_enabled"] == "1" {
		s.fsync, s.fsyncErr = readFsync(ctx, send)
		s.noteConfig(s.fsync, s.fsyncErr)
	}
	if isAnswered(s.infoErr) && isAnswered(s.fsyncErr) {
		s.clock, s.clockErr = readClock(ctx, send)
		v.tryRemedies(ctx, &s)
		if s.prioritiesMatter() && isAnswered(s.clockErr) && isAnswered(s.waitErr) {
			s.priority, _ = readSetting(ctx, send, "slave-priority") // INFO has it only on a replica.
		}
		answers := isAnswered(s.clockErr) && isAnswered(s.waitErr) && isAnswered(s.guardErr) && isAnswered(s.timeErr)
		if answers && s.info["aof_enabled"] == "0" {
			s.noteConfig(readSetting(ctx, send, "appendonly"))
		}
	}
	return s
}

// noteConfig records what the result of readSetting shows about the command CONFIG.
func (s *settings) noteConfig(value string, err error) {
	switch {
	case err == nil:
		s.hidesConfig = value == ""
	case remedy.IsPermissionError(err):
		s.deniesConfig = true
	default:
		s.hidesConfig = isRejection(err)
	}
}

// isManaged reports whether the server shows a sign of a managed service, whose users can change only some settings.
func (s *settings) isManaged() bool {
	hidesInfo := s.infoErr == nil && (s.info["aof_enabled"] == "" || s.info["run_id"] == "")
	return s.hidesConfig || hidesInfo || isRejection(s.guardErr)
}

// isLikelyManaged is like isManaged, but also takes a master with a replica and a restricted user for a service, unless
// the client finds it through Sentinels.
func (s *settings) isLikelyManaged() bool {
	isRestrictedPair := s.deniesConfig && s.connected() > 0 && !s.client.Settings.UsesSentinels
	return s.isManaged() || isRestrictedPair
}

// exceptInRewrites follows the value of appendfsync if another setting suspends it.
const exceptInRewrites = ", but no-appendfsync-on-rewrite is yes"

// readSetting returns the value of a setting, or "" if the server hides it.
func readSetting(ctx context.Context, send func(redis.Cmder) error, name string) (string, error) {
	config := redis.NewMapStringStringCmd(ctx, "config", "get", name)
	if err := send(config); err != nil {
		return "", err // a request that was given up may still write to config
	}
	return config.Val()[name], nil
}

// readFsync is readSetting for appendfsync.
func readFsync(ctx context.Context, send func(redis.Cmder) error) (string, error) {
	fsync, err := readSetting(ctx, send, "appendfsync")
	if fsync == "always" || fsync == "everysec" {
		if suspends, _ := readSetting(ctx, send, "no-appendfsync-on-rewrite"); suspends == "yes" { // by default it is no
			fsync += exceptInRewrites
		}
	}
	return fsync, err
}

// tryRemedies tries the commands that advice would depend on. Managed services lack some of them.
func (v *visit) tryRemedies(ctx context.Context, s *settings) {
	if isAnswered(s.clockErr) && s.connected() > 0 && s.checkRole() == nil {
		s.waitErr = v.send(ctx, v.server, redis.NewCmd(ctx, "wait", 1, 1)) // Kvrocks refuses to wait for 0 replicas.
	}
	lacksPersistence := s.info["aof_enabled"] != "" && s.fsync != "always"
	if isAnswered(s.clockErr) && isAnswered(s.waitErr) && (s.mayAdviseGuard() && lacksPersistence || s.mayAdviseFailoverGuard()) {
		s.guardErr = v.eval(ctx, "redis.call('INFO', 'server') return 1", v.key)
	}
	if isAnswered(s.clockErr) && isAnswered(s.waitErr) && s.guardErr == nil && s.mayAdviseFailoverGuard() {
		s.timeErr = v.eval(ctx, "redis.call('TIME') return 1", v.key)
	}
}

// isRejection reports whether err is a permanent error of a server.
func isRejection(err error) bool { return err != nil && isAnswered(err) && !node.IsTransient(err) }

// parseInfo returns the fields of an answer to INFO.
func parseInfo(text string) map[string]string {
	fields := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	if strings.Trim(fields["run_id"], "0") == "" { // all caches of ElastiCache Serverless report 0
		delete(fields, "run_id")
	}
	return fields
}

// number returns a field of INFO as a number, or 0.
func (s *settings) number(field string) float64 {
	n, _ := strconv.ParseFloat(s.info[field], 64)
	return n
}
