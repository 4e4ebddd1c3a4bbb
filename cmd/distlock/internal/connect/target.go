// Package connect turns the flags and environment variables that name Redis servers into go-redis
// clients and a Locker. Its messages never have a part of a password.
package connect

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// ServerFlags returns the flags that say how to reach the servers.
func ServerFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.StringSliceFlag{
			Name: "node",
			Usage: "`URL` of a Redis server: host:port, redis://[user:password@]host:port[/db], " +
				"rediss://... for TLS, or unix://...; repeat it for a quorum of independent servers " +
				"[$" + NodesEnv + ", separated by commas or spaces]",
		},
		&cli.StringFlag{
			Name:  "cluster",
			Usage: "`URL` of a server of a Redis Cluster; more servers as ?addr=host:port&addr=... [$" + cluster.env + "]",
		},
		&cli.StringFlag{
			Name: "sentinel",
			Usage: "`URL` of a Sentinel, with ?master_name=NAME; more Sentinels as &addr=host:port, " +
				"the master's password as &password=... [$" + sentinels.env + "]",
		},
		&cli.DurationFlag{
			Name: "node-timeout", HideDefault: true,
			Usage: "how long a server may take to answer (default: the URL's read_timeout, at most half of the TTL)",
		},
		&cli.IntFlag{Name: "min-replicas", Usage: "count a lock only once `N` replicas have it, so that a failover keeps it"},
	}, CredentialFlags()...)
}

// Flags returns [ServerFlags] and --key.
func Flags() []cli.Flag {
	return append(ServerFlags(), &cli.StringFlag{
		Name: "key", OnlyOnce: true,
		Usage: "the `KEY` of the lock, as it is in Redis: for a lock of a Go program, KeyPrefix and name",
	})
}

// A Target is a key on some servers.
type Target struct {
	Key    string          // "" without --key
	Config distlock.Config // a subcommand may set more fields before Open

	servers
}

// Parse reads the flags of [Flags] and the environment, and writes a warning for each likely mistake.
// It refuses arguments that are no flags. Its errors have exit codes.
func Parse(cmd *cli.Command) (*Target, error) {
	t, err := parse(cmd)
	if err != nil {
		return nil, exit.Usagef("%v", err)
	}
	// Earlier versions use these names as they are, and all versions must mean the same lock.
	for _, flag := range []string{"key", "prefix", "token"} {
		if oddity := input.Oddity(cmd.String(flag)); oddity != "" {
			warn(cmd, "--%s has %s, which counts as a part of it: %s", flag, oddity, output.Quote(cmd.String(flag)))
		}
	}
	return t, nil
}

func parse(cmd *cli.Command) (*Target, error) {
	t := &Target{Key: cmd.String("key")}
	t.Config.NodeTimeout, t.Config.MinReplicas = cmd.Duration("node-timeout"), cmd.Int("min-replicas")
	switch {
	case cmd.Args().Present():
		return nil, strayArgument(cmd)
	case cmd.IsSet("node-timeout") && t.Config.NodeTimeout <= 0:
		return nil, fmt.Errorf("--node-timeout is %v: it must be above 0", t.Config.NodeTimeout)
	}
	from, err := findSource(cmd)
	if err == nil {
		t.servers, err = readServers(cmd, from)
	}
	return t, err
}

var mayHavePassword = regexp.MustCompile(`(?i)@|password=`).MatchString

// strayArgument returns the error for arguments that are no flags.
func strayArgument(cmd *cli.Command) error {
	args := cmd.Args().Slice()
	// The shell splits an unquoted URL at the spaces of its password.
	maybeSecret := strings.Contains(cmd.String("sentinel"), "password=") || slices.ContainsFunc(args, mayHavePassword)
	switch {
	case strings.Contains(args[0], "://") || isHostPort(args[0]):
		return errors.New("a URL without a flag: put --node before it, as in --node redis://localhost:6379")
	case maybeSecret:
		return errors.New("an argument belongs to no flag: put quotation marks around a URL with a space, and a command after --")
	case cmd.Name == "run":
		return fmt.Errorf("%q is before --: put the command after it, as in -- ./report --full", args[0])
	}
	return fmt.Errorf("unexpected argument %q; see %s --help", args[0], cmd.FullName())
}

// ParseWithKey is [Parse] for a subcommand that needs --key.
func ParseWithKey(cmd *cli.Command) (*Target, error) {
	t, err := Parse(cmd)
	switch {
	case err != nil || t.Key != "":
		return t, err
	case cmd.IsSet("key"):
		return nil, exit.Usagef("--key %v", input.ErrEmpty)
	}
	return nil, exit.Usagef("--key is missing: name what the lock guards")
}
