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

// The groups of flags in the help. The common flags have none.
const (
	Connection = "Connection"
	Faults     = "Failovers, restarts and outages"
)

// ServerFlags returns the flags that say how to reach the servers.
func ServerFlags() []cli.Flag {
	return slices.Concat([]cli.Flag{
		&cli.StringSliceFlag{
			Name: "node",
			Usage: "the `URL` of a Redis: host:port, redis://, rediss:// or unix://; " +
				"repeat the flag for a quorum [$" + NodesEnv + "]",
		},
		&cli.StringFlag{
			Category: Connection, Name: "sentinel",
			Usage: "the `URL` of a Sentinel, with ?master_name=NAME; " +
				"add more Sentinels with &addr=host:port [$" + sentinels.env + "]",
		},
		&cli.StringFlag{
			Category: Connection, Name: "cluster",
			Usage: "the `URL` of a server of a Redis Cluster; add more servers with ?addr=host:port&addr=... [$" + cluster.env + "]",
		},
	}, CredentialFlags(), []cli.Flag{
		&cli.DurationFlag{
			Category: Connection, Name: "node-timeout",
			Usage:       "expect a server to answer within `TIME`; a call gives up after at most four times that",
			DefaultText: "the URL's read_timeout, at most half of the TTL",
		},
		&cli.IntFlag{
			Category: Faults, Name: "min-replicas", DefaultText: "0",
			Usage: "count a lock only once `N` replicas have it; " +
				"to rule out two holders after a failover, set N to the number of replicas, or add a failover guard",
		},
	})
}

// Flags returns [ServerFlags] and --key.
func Flags() []cli.Flag {
	return append(ServerFlags(), &cli.StringFlag{
		Name: "key", OnlyOnce: true, Usage: "the lock's full `KEY` in Redis, including any KeyPrefix",
	})
}

// NoFencingFlag returns the flag for Config.NoFencing.
func NoFencingFlag(category string) cli.Flag {
	return &cli.BoolFlag{
		Category: category, Name: "no-fencing", Usage: "lock without a fencing token, for a server whose scripts may not call TIME",
	}
}

// A Target is a key on some servers.
type Target struct {
	Key    string          // "" without --key
	Config distlock.Config // a subcommand may set more fields before Open

	GuardPrefix string // the start of Key under which the marker of the failover guard is: see ParseGuard

	servers
}

// IsQuorum reports whether the servers are several independent nodes.
func (t *Target) IsQuorum() bool { return len(t.urls) > 1 }

// Deployment names the kind of the servers, without their addresses.
func (t *Target) Deployment() string {
	switch {
	case t.kind == cluster:
		return "a Cluster"
	case t.kind == sentinels:
		return "a master behind Sentinel"
	case t.IsQuorum():
		return fmt.Sprintf("a quorum of %d nodes", len(t.urls))
	}
	return "one node"
}

// Parse reads the flags of [Flags] and the environment, and writes a warning for each likely mistake.
// It refuses arguments that are no flags. Its errors have exit codes.
func Parse(cmd *cli.Command) (*Target, error) {
	t, err := parse(cmd)
	if err != nil {
		return nil, exit.Usagef("%v", err)
	}
	// The names stay as they are, because the library and all other processes must mean the same lock.
	for _, flag := range []string{"key", "prefix", "token"} {
		if oddity := input.Oddity(cmd.String(flag)); oddity != "" {
			warn(cmd, "--%s has %s, which counts as a part of it: %s", flag, oddity, output.Quote(cmd.String(flag)))
		}
	}
	return t, nil
}

func parse(cmd *cli.Command) (*Target, error) {
	t := &Target{Key: cmd.String("key")}
	t.Config.Trace = &distlock.Trace{} // Without one, the library would write logs between the command's own messages.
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
	case strings.Contains(args[0], "://"):
		return errors.New("a URL without a flag: put --node before it")
	case isHostPort(args[0]): // or a key, such as order:42
		return errors.New("an argument belongs to no flag: a server goes after --node, a key after --key, " +
			"and the start of keys after --prefix")
	case maybeSecret:
		return errors.New("an argument belongs to no flag: put quotation marks around a URL with a space, and a program after --")
	case !cmd.IsSet("key") && cmd.Name != "list" && cmd.Name != "check":
		return fmt.Errorf("unexpected argument %q; name the lock with --key", args[0])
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
