package chaoscmd

import (
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/transport"
)

// Bounds of --ttl of distlock chaos.
const minTTL, maxTTL = 100 * time.Millisecond, 24 * time.Hour

// The default duration with --ttl. Faults come in phases of about two TTLs, and there are nine kinds
// of phases.
const defaultTTLs, minDuration = 20, 25 * time.Second

// checkConflicts returns an error for options that cannot be combined.
func checkConflicts(cmd *cli.Command) error {
	modes := 0
	for _, chosen := range []bool{
		cmd.IsSet("processes"), cmd.IsSet("node"), cmd.IsSet("sentinel"), cmd.IsSet("cluster"), cmd.Bool("nodes-from-env"),
		cmd.IsSet("simulate"),
	} {
		if chosen {
			modes++
		}
	}
	switch {
	case modes > 1:
		return exit.Usagef("--processes, --node, --sentinel, --cluster, --nodes-from-env and --simulate " +
			"exclude one another: choose one")
	case usesServers(cmd) && cmd.IsSet("nodes"):
		return exit.Usagef("--nodes cannot be combined with --node: the number of URLs is the number of servers")
	case cmd.Bool("plain") && (usesServers(cmd) || cmd.IsSet("simulate")):
		return exit.Usagef("--plain is for servers that the run starts: leave it out with --node and with --simulate")
	case cmd.Bool("allow-destructive") && !usesServers(cmd):
		return exit.Usagef("--allow-destructive is not needed without --node: servers that the run starts get all faults; leave it out")
	}
	for _, name := range credentialNames() {
		if cmd.IsSet(name) && !usesServers(cmd) {
			return exit.Usagef("--%s is for your own servers: name them with --node, or the run starts others", name)
		}
	}
	if cmd.IsSet("seeds") && !cmd.Bool("simulate") {
		return exit.Usagef("--seeds needs --simulate; to repeat a run, use --seed")
	}
	for _, name := range []string{"jobs", "miniredis", "months"} {
		if cmd.IsSet(name) && !cmd.Bool("simulate") {
			return exit.Usagef("--%s needs --simulate", name)
		}
	}
	for _, name := range []string{"no-scenarios", "duration", "faults", "clients", "allow-destructive"} {
		if cmd.IsSet(name) && cmd.IsSet("scenario") {
			return exit.Usagef("--%s is for the random faults, which --scenario leaves out: use one of the two", name)
		}
	}
	if cmd.IsSet("scenario") && cmd.Bool("simulate") {
		return exit.Usagef("--scenario cannot be combined with --simulate, which has only random faults")
	}
	for _, name := range []string{
		"nodes", "clients", "faults", "ttl", "node-timeout", "restart-guard", "failover-guard", "min-replicas", "prefix",
		"no-fencing", "no-recovery",
	} {
		// The variable may be set for all programs of a machine, so a simulation ignores it.
		_, hasVariable := os.LookupEnv(connect.NoRecoveryEnv)
		isFromEnv := name == "no-recovery" && hasVariable
		if cmd.IsSet(name) && !isFromEnv && cmd.Bool("simulate") {
			return exit.Usagef("--%s cannot be combined with --simulate: the seed decides", name)
		}
	}
	for _, name := range []string{"nodes", "clients", "seeds", "jobs"} {
		if cmd.IsSet(name) && cmd.Int(name) < 1 {
			return exit.Usagef("--%s is %d: it must be at least 1", name, cmd.Int(name))
		}
	}
	for _, name := range []string{"duration", "node-timeout"} {
		if cmd.IsSet(name) && cmd.Duration(name) <= 0 {
			return exit.Usagef("--%s is %v: it must be above 0", name, cmd.Duration(name))
		}
	}
	return nil
}

// parseOptions reads the flags of a run in real time.
func parseOptions(cmd *cli.Command) (o chaos.Options, err error) {
	o = chaos.Options{
		Seed:             cmd.Uint64("seed"),
		Duration:         cmd.Duration("duration"),
		Nodes:            cmd.Int("nodes"),
		Clients:          cmd.Int("clients"),
		Processes:        cmd.Bool("processes"),
		NoScenarios:      cmd.Bool("no-scenarios"),
		Plain:            cmd.Bool("plain"),
		AllowDestructive: cmd.Bool("allow-destructive"),
		TTL:              cmd.Duration("ttl"),
		Guard:            cmd.Duration("restart-guard"),
		KeyPrefix:        cmd.String("prefix"),
		Config: distlock.Config{
			NodeTimeout:   cmd.Duration("node-timeout"),
			MinReplicas:   cmd.Int("min-replicas"),
			FailoverGuard: cmd.Duration("failover-guard"),
			NoFencing:     cmd.Bool("no-fencing"),
			NoRecovery:    cmd.Bool("no-recovery"),
		},
	}
	switch {
	case cmd.IsSet("ttl") && (o.TTL < minTTL || o.TTL > maxTTL):
		return o, exit.Usagef("--ttl is %v: it must be from %v to %v", o.TTL, minTTL, maxTTL)
	case o.Guard < 0:
		return o, exit.Usagef("--restart-guard is %v: it must not be negative; 0 turns it off", o.Guard)
	}
	if o.Duration == 0 {
		o.Duration = max(defaultTTLs*o.TTL, minDuration)
	}
	if names := cmd.String("faults"); names != "" {
		if o.Kinds, err = chaos.KindsOf(splitNames(names)...); err != nil {
			return o, exit.Usagef("--faults: %s", strings.TrimPrefix(err.Error(), "chaos: "))
		}
	}
	for _, names := range cmd.StringSlice("scenario") {
		o.Scenarios = append(o.Scenarios, splitNames(names)...)
	}
	return o, nil
}

// splitNames returns the names of a list with commas. Quotation marks may stand around the list, or around each name.
func splitNames(list string) (names []string) {
	isPadding := func(r rune) bool { return input.IsBlank(r) || strings.ContainsRune(input.QuotationMarks, r) }
	for name := range strings.SplitSeq(transport.WithoutLogin(list), ",") { // A misplaced password may have a comma.
		names = append(names, strings.TrimFunc(name, isPadding))
	}
	return names
}

// usesServers reports whether a flag asks for existing servers. The environment alone never does: it
// may name the servers of production.
func usesServers(cmd *cli.Command) bool {
	return cmd.IsSet("node") || cmd.IsSet("sentinel") || cmd.IsSet("cluster") || cmd.Bool("nodes-from-env")
}

func credentialNames() (names []string) {
	for _, flag := range connect.CredentialFlags() {
		names = append(names, flag.Names()[0])
	}
	return names
}

var nodeArguments = regexp.MustCompile(`( --(node|sentinel|cluster) \S+)+`)

// withSecretFlags adds the flags that provide secrets to the command line that repeats a run.
func withSecretFlags(cmd *cli.Command, line string) string {
	if cmd.Bool("nodes-from-env") {
		line = strings.Replace(line, nodeArguments.FindString(line), " --nodes-from-env", 1)
	}
	for _, name := range credentialNames() {
		if cmd.IsSet(name) {
			line += " --" + name + " " + wording.ShellQuote(cmd.String(name))
		}
	}
	return line
}

// glossary returns the operator's words for distlock chaos. The number of nodes is named after the flag
// that has set it.
func glossary(cmd *cli.Command) wording.Glossary {
	g := output.GlossaryOf(cmd)
	g[wording.RenewInstead] = "here and in your programs"
	switch {
	case cmd.IsSet("node"):
		g[wording.ChaosNodes] = "the number of servers given with --node"
	case cmd.Bool("nodes-from-env"):
		g[wording.ChaosNodes] = "the number of servers given with --nodes-from-env"
	}
	return g
}
