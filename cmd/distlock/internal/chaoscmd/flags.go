package chaoscmd

import (
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/help"
)

// Flags returns the flags that [Run] reads, the common ones first.
func Flags() []cli.Flag {
	return slices.Concat(commonFlags(), serverFlags(), faultFlags(), maintainerFlags())
}

func commonFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "node", Usage: "test your server at `URL`; repeat the flag for a quorum"},
		&cli.BoolFlag{Name: "processes", Usage: "use real redis-server and client processes"},
		&cli.DurationFlag{Name: "ttl", Usage: "test with `TIME` as Config.TTL", DefaultText: "800ms"},
		&cli.DurationFlag{Name: "restart-guard", Usage: "test with `TIME` as Config.RestartGuard", DefaultText: "off"},
		&cli.DurationFlag{Name: "failover-guard", Usage: "test with `TIME` as Config.FailoverGuard", DefaultText: "off"},
		&cli.IntFlag{Name: "min-replicas", Usage: "test with `N` as Config.MinReplicas", DefaultText: "0"},
		&cli.DurationFlag{Name: "node-timeout", Usage: "test with `TIME` as Config.NodeTimeout", DefaultText: "not set"},
		&cli.StringFlag{Name: "prefix", Aliases: []string{"key-prefix"}, Usage: "test with `PREFIX` as Config.KeyPrefix"},
		&cli.StringFlag{
			Name: "report", Value: "distlock-chaos.html", DefaultText: "distlock-chaos.html",
			Usage: "write the report to `FILE`, and as JSON beside it; \"\" writes none",
		},
		connect.NoFencingFlag(""),
		connect.NoRecoveryFlag(""),
	}
}

func serverFlags() []cli.Flag {
	const group = connect.Connection
	return append([]cli.Flag{
		&cli.StringFlag{
			Category: group, Name: "sentinel", Usage: "test the master of the Sentinel at `URL`, with ?master_name=NAME",
		},
		&cli.StringFlag{Category: group, Name: "cluster", Usage: "test the Redis Cluster with a server at `URL`"},
		&cli.BoolFlag{
			Category: group, Name: "nodes-from-env",
			Usage: "test the servers in $" + connect.NodesEnv + ", $DISTLOCK_SENTINEL or $DISTLOCK_CLUSTER, " +
				"which are ignored otherwise",
		},
		&cli.BoolFlag{
			Category: group, Name: "allow-destructive", Usage: "allow faults that delete ALL data and scripts on your servers",
		},
	}, connect.CredentialFlags()...)
}

func faultFlags() []cli.Flag {
	const group = "Faults and load"
	return []cli.Flag{
		&cli.Uint64Flag{Category: group, Name: "seed", Usage: "plan the run from seed `N`", DefaultText: "random"},
		&cli.StringSliceFlag{
			Category: group, Name: "scenario", Usage: "run only the scenarios `NAMES`, separated by commas, and no random faults",
		},
		&cli.BoolFlag{Category: group, Name: "no-scenarios", Usage: "inject only the random faults"},
		&cli.StringFlag{Category: group, Name: "faults", Usage: "choose the random faults from `NAMES`, separated by commas"},
		&cli.DurationFlag{
			Category: group, Name: "duration", Usage: "inject random faults for `TIME`; also ends a simulation",
			DefaultText: "25s, or 20 TTLs if that is longer",
		},
		&cli.IntFlag{Category: group, Name: "nodes", Usage: "test only on `N` servers", DefaultText: "1, 4 and 5 side by side"},
		&cli.IntFlag{Category: group, Name: "clients", Usage: "run `N` clients", DefaultText: "6"},
	}
}

func maintainerFlags() []cli.Flag {
	const group = help.ForMaintainers
	return []cli.Flag{
		&cli.BoolFlag{Category: group, Name: "plain", Usage: "start the servers without TLS"},
		&cli.BoolFlag{
			Category: group, Name: "simulate",
			Usage: "run the library on virtual time; the seed chooses the settings and the faults",
		},
		&cli.IntFlag{Category: group, Name: "seeds", Usage: "simulate `N` seeds, from --seed on", DefaultText: "2000"},
		&cli.IntFlag{Category: group, Name: "jobs", Usage: "simulate in `N` processes", DefaultText: "one for each CPU"},
		&cli.BoolFlag{Category: group, Name: "miniredis", Usage: "simulate with miniredis for the nodes, which is slower"},
		&cli.BoolFlag{Category: group, Name: "months", Usage: "simulate a month of hourly jobs for each seed"},
	}
}
