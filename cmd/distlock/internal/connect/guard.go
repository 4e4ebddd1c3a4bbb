package connect

import (
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// A Go program keeps the marker of its failover guard under its KeyPrefix, but --key has the whole name. Each marker
// is safe by itself. Sharing one spares a wait, and keeps the command within the keys that its Redis user may touch.

// GuardFlags returns the flags of the failover guard, for a subcommand with --key. usage is that of the guard.
func GuardFlags(usage string) []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{Category: Faults, Name: "failover-guard", Usage: usage},
		&cli.StringFlag{
			Category: Faults, Name: "guard-prefix", OnlyOnce: true, DefaultText: "--key up to its first colon",
			Usage: "share the failover guard with the runs and Go programs that have this `PREFIX`; " +
				"see distlock help guard-prefix",
		},
	}
}

// ParseGuard reads the flags of [GuardFlags].
func (t *Target) ParseGuard(cmd *cli.Command) error {
	t.Config.FailoverGuard, t.GuardPrefix = cmd.Duration("failover-guard"), cmd.String("guard-prefix")
	if !cmd.IsSet("guard-prefix") {
		t.GuardPrefix = t.UsualPrefix()
	}
	if !strings.HasPrefix(t.Key, t.GuardPrefix) {
		return exit.Usagef("--key does not begin with --guard-prefix %s: give the whole key",
			output.Quote(transport.WithoutLogin(t.GuardPrefix)))
	}
	return nil
}

// MayHaveGuard reports whether a marker under t.GuardPrefix would be on the server of the key.
func (t *Target) MayHaveGuard() bool {
	return t.kind != cluster || scripts.HashTag(t.GuardPrefix) != t.GuardPrefix
}

// UsualPrefix returns t.Key up to its first colon, or "" if it has none. A hash tag is not cut, and on a Cluster it is
// always a part of the prefix, with a colon that follows it.
func (t *Target) UsualPrefix() string {
	key, isCluster := t.Key, t.kind == cluster
	end := strings.IndexByte(key, ':') + 1
	if tag, open := scripts.HashTag(key), strings.IndexByte(key, '{'); tag != key && (isCluster || open == 0 || open < end) {
		afterTag := open + len(tag) + len("{}")
		if end = max(end, afterTag); end == afterTag && strings.HasPrefix(key[end:], ":") {
			end++
		}
	}
	return key[:end]
}
