package chaos

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/chaos/scenario"
)

// command returns the command line that repeats the run. It has no passwords, and does not name Options.Client.
func (o *Options) command() string {
	line := fmt.Sprintf("%s --seed %d", o.Command, o.Seed)
	if len(o.Scenarios) > 0 {
		line = o.Command + " --scenario " + strings.Join(o.Scenarios, ",")
	}
	addIf := func(needed bool, format string, args ...any) {
		if needed {
			line += " " + fmt.Sprintf(format, args...)
		}
	}
	addIf(slices.Contains(o.Scenarios, scenario.Aimed), "--seed %d", o.Seed)
	addIf(len(o.Scenarios) == 0 && (o.Duration != defaultDuration || o.given.ttl), "--duration %v", o.Duration) // --ttl changes its default
	addIf(len(o.Scenarios) == 0 && o.Clients != defaultClients, "--clients %d", o.Clients)
	addIf(o.NoScenarios, "--no-scenarios")
	addIf(o.Processes, "--processes")
	addIf(!o.hasServers() && o.given.nodes, "--nodes %d", o.Nodes)
	addIf(o.Plain, "--plain")
	for _, u := range o.URLs {
		line += " --node " + wording.ShellQuote(withoutPassword(u))
	}
	addIf(o.AllowDestructive, "--allow-destructive")
	addIf(o.given.ttl, "--ttl %v", o.TTL)
	addIf(o.Config.NodeTimeout != 0, "--node-timeout %v", o.Config.NodeTimeout)
	addIf(o.Guard > 0, "--restart-guard %v", o.Guard)
	addIf(o.Config.MinReplicas != 0, "--min-replicas %d", o.Config.MinReplicas)
	addIf(o.Config.FailoverGuard != 0, "--failover-guard %v", o.Config.FailoverGuard)
	addIf(o.Config.NoFencing, "--no-fencing")
	addIf(o.Config.NoRecovery, "--no-recovery")
	addIf(o.KeyPrefix != "", "--prefix %s", wording.ShellQuote(o.KeyPrefix))
	var names []string
	for _, k := range o.Kinds {
		if name := k.Row.String(); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	addIf(o.Kinds != nil && len(o.Scenarios) == 0, "--faults %s", strings.Join(names, ","))
	return line
}

// withoutPassword returns a URL for which the command takes the password from its environment. A user
// without a password is left out: go-redis ignores it, and redis-cli takes it for the password.
func withoutPassword(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return "URL"
	}
	name := u.User.Username()
	password, _ := u.User.Password()
	u.User = nil
	if name != "" && password != "" {
		u.User = url.User(name)
	}
	return u.String()
}
