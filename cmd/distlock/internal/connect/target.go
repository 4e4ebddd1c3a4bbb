// Package connect turns the flags and environment variables that name Redis servers into go-redis
// clients and a Locker. Its errors have exit codes, and never quote a password.
package connect

import (
	"os"
	"regexp"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// NodesEnv is the environment variable for the URLs of the nodes. Use it for passwords, because all
// users of a machine can read the arguments of a process.
const NodesEnv = "DISTLOCK_NODES"

// A kind is a type of deployment, with a flag and an environment variable for its URLs.
type kind struct {
	flag, env string
	schemes   string
	several   string // how to give several servers
}

var kinds = []kind{
	{"--node", NodesEnv, "redis://, rediss:// or unix://", "repeat --node for each server of a quorum"},
	{"--cluster", "DISTLOCK_CLUSTER", "redis:// or rediss://", "add more with ?addr=host:port&addr=host:port"},
	{"--sentinel", "DISTLOCK_SENTINEL", "redis:// or rediss://", "add more with &addr=host:port&addr=host:port"},
}

// Flags returns the flags that [Parse] reads.
func Flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "node",
			Usage: "`URL` of a Redis server: redis://[user:password@]host:port[/db], rediss://... or unix://...; " +
				"repeat it for a quorum of independent servers " +
				"[$" + NodesEnv + ", separated by commas or spaces]",
		},
		&cli.StringFlag{Name: "cluster", Usage: "`URL` of a server of a Redis Cluster; more servers as ?addr=host:port&addr=... [$DISTLOCK_CLUSTER]"},
		&cli.StringFlag{Name: "sentinel", Usage: "`URL` of a Sentinel, with ?master_name=NAME; more Sentinels as &addr=host:port, the master's password as &password=... [$DISTLOCK_SENTINEL]"},
		&cli.StringFlag{Name: "key", OnlyOnce: true, Usage: "the `KEY` to lock, as it is in Redis: for a lock of a Go program, KeyPrefix and name"},
		&cli.DurationFlag{
			Name: "node-timeout", HideDefault: true,
			Usage: "how long a server may take to answer (default: 2s, or a quarter of the TTL if that is shorter)",
		},
		&cli.IntFlag{Name: "min-replicas", Usage: "count a lock only once `N` replicas have it, so that a failover keeps it"},
	}
}

// A Target is a key on some servers.
type Target struct {
	Key    string          // "" without --key
	Config distlock.Config // a subcommand may set more fields before Open

	urls []string
	kind kind
	from string // the flag or variable with the URLs, for messages
}

// Parse reads the flags of [Flags] and the environment. It refuses arguments that are no flags.
func Parse(cmd *cli.Command) (*Target, error) {
	t := &Target{Key: cmd.String("key")}
	t.Config.NodeTimeout, t.Config.MinReplicas = cmd.Duration("node-timeout"), cmd.Int("min-replicas")
	if err := t.findURLs(cmd); err != nil {
		return nil, err
	}
	switch {
	case strings.Contains(cmd.Args().First(), "://"): // not repeated: it may have a password
		return nil, exit.Usagef("a URL without a flag: put --node before it, as in --node redis://localhost:6379")
	case cmd.Args().Present() && cmd.Name == "run":
		return nil, exit.Usagef("%q is before --: put the command after it, as in -- ./report --full", cmd.Args().First())
	case cmd.Args().Present():
		return nil, exit.Usagef("unexpected argument %q; see %s --help", cmd.Args().First(), cmd.FullName())
	case len(t.urls) == 0:
		return nil, exit.Usagef("--node is missing: name a Redis, as in --node redis://localhost:6379, or set %s; a Cluster needs --cluster, Sentinels --sentinel", NodesEnv)
	case cmd.IsSet("node-timeout") && t.Config.NodeTimeout <= 0:
		return nil, exit.Usagef("--node-timeout is %v: it must be above 0", t.Config.NodeTimeout)
	}
	return t, nil
}

// ParseWithKey is [Parse] for a subcommand that needs --key.
func ParseWithKey(cmd *cli.Command) (*Target, error) {
	t, err := Parse(cmd)
	if err == nil && t.Key == "" {
		return nil, exit.Usagef("--key is missing: name what the lock guards")
	}
	return t, err
}

// commas matches the commas between URLs. A password may contain a comma, but not one followed by a
// scheme.
var commas = regexp.MustCompile(`,\s*(redis|rediss|unix)://`)

// NodesFromFlags returns the URLs of the flags --node.
func NodesFromFlags(cmd *cli.Command) (urls []string) {
	for _, raw := range cmd.StringSlice("node") {
		urls = append(urls, strings.Split(commas.ReplaceAllString(raw, "\n$1://"), "\n")...)
	}
	return urls
}

// NodesFromEnv returns the URLs in NodesEnv.
func NodesFromEnv() []string {
	return strings.FieldsFunc(os.Getenv(NodesEnv), func(r rune) bool { return strings.ContainsRune(", \t\r\n", r) })
}

// findURLs reads the URLs from the flags or from the environment.
func (t *Target) findURLs(cmd *cli.Command) error {
	t.kind, t.from, t.urls = kinds[0], kinds[0].flag, NodesFromFlags(cmd)
	for _, k := range kinds[1:] {
		if raw := cmd.String(strings.TrimPrefix(k.flag, "--")); raw != "" {
			if len(t.urls) > 0 {
				return exit.Usagef("%s and %s exclude one another: choose one", t.from, k.flag)
			}
			t.kind, t.from, t.urls = k, k.flag, []string{raw}
		}
	}
	if len(t.urls) > 0 {
		return nil
	}
	for _, k := range kinds {
		value := os.Getenv(k.env)
		if strings.TrimSpace(value) == "" {
			continue
		}
		if len(t.urls) > 0 {
			return exit.Usagef("%s and %s are both set: unset one, or use a flag", t.from, k.env)
		}
		t.kind, t.from, t.urls = k, k.env, []string{strings.TrimSpace(value)}
		if k.flag == "--node" {
			t.urls = NodesFromEnv()
		}
	}
	return nil
}
