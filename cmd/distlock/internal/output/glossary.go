package output

import (
	"os"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/advice/wording"
)

// Glossary returns the operator's words for the library's terms: flags and parameters of URLs
// instead of fields and constructors. The caller may change it.
func Glossary() wording.Glossary {
	const password = "the password in the URL, --password-file or DISTLOCK_PASSWORD, " +
		"where spaces, line ends and quotation marks count"
	g := wording.Glossary{
		wording.FailoverGuard: "--failover-guard",
		wording.GuardPrefix:   "--guard-prefix",
		wording.KeyPrefix:     "--key",
		wording.MinReplicas:   "--min-replicas",
		wording.NoFencing:     "--no-fencing",
		wording.NoRecovery:    "--no-recovery",
		wording.NodeTimeout:   "--node-timeout",
		wording.Once:          "--once",
		wording.Owner:         "--owner",
		wording.RestartGuard:  "--restart-guard",
		wording.TTL:           "--ttl",

		wording.ChaosClients:   "--clients",
		wording.ChaosGuard:     "--restart-guard",
		wording.ChaosKeyPrefix: "--prefix",
		wording.ChaosNodes:     "--nodes",

		wording.DialTimeout: "dial_timeout",
		wording.MasterName:  "master_name",
		wording.PoolLimits:  "pool_size and max_active_conns",
		wording.ReadTimeout: "read_timeout",
		wording.SentinelOptions: "the URL's addresses (a Sentinel usually has port 26379), " +
			"master_name, user, password and read_timeout",

		wording.AcceptPolling: "accept polling",
		wording.RenewInstead:  "which is enough for work that renews its lock, as distlock run does until its job ends",
		wording.UseAnotherKey: "use another --key",

		wording.UseCluster:  "use --cluster instead of --node",
		wording.UseNode:     "use --node instead of --cluster",
		wording.UseSentinel: "for a Sentinel, use --sentinel",
		wording.OrSentinel:  ", or --sentinel",

		wording.CheckLogin:    "check the user and " + password,
		wording.CheckPassword: "check " + password,
		wording.OmitPassword:  "leave it out of the URL, --password-file and DISTLOCK_PASSWORD",
		wording.SetLogin:      "give it in --password-file or DISTLOCK_PASSWORD, or before the host, as in redis://:password@host",

		wording.SetMastersLogin: "give it in --password-file or DISTLOCK_PASSWORD, or in the URL as &password=...",

		wording.CheckServerName: "use one of its names in the URL",
		wording.TrustAuthority: "give the CA certificate with --cacert; " +
			"if the CA has changed, add the new one to that file, and renew any --cert too",
		wording.ClientCertificate: "--cert and --cert-key",
		wording.EnableTLS:         "use rediss:// instead of redis://",
		wording.DisableTLS:        "use redis:// instead of rediss://",
		wording.OmitTLS:           "use redis:// instead of rediss://",
	}
	if advice := InnerLogin(); advice != "" {
		g[wording.SetLogin], g[wording.SetMastersLogin] = advice, advice
		g[wording.SentinelOptions] += " (" + advice + ")"
	}
	return g
}

// InnerLogin returns the advice for a missing password if this process belongs to the command of a run, and otherwise "".
// The usual advice would mislead, because the operator may have set the variables that it names.
func InnerLogin() string {
	if os.Getenv("DISTLOCK_TOKEN") == "" {
		return ""
	}
	return "distlock run does not pass its passwords on to its program, so give this call --password-file FILE, " +
		"or set the variable with the password again in your script"
}

// GlossaryOf returns the [Glossary] for a subcommand that has only some of the flags of distlock run. It names the
// others as flags of distlock run, so that nobody gives them to a subcommand that would refuse them.
func GlossaryOf(cmd *cli.Command) wording.Glossary {
	has := func(flag string) bool {
		return slices.ContainsFunc(cmd.Flags, func(f cli.Flag) bool { return "--"+f.Names()[0] == flag })
	}
	g := Glossary()
	if has("--prefix") {
		g[wording.KeyPrefix], g[wording.GuardPrefix], g[wording.UseAnotherKey] = "--prefix", "--prefix", "use another --prefix"
	}
	if !has("--ttl") { // The subcommand takes no lock, so the TTL only limits how long it waits for an answer.
		g[wording.TTL] = g[wording.NodeTimeout]
	}
	for _, term := range []wording.Term{
		wording.FailoverGuard, wording.GuardPrefix, wording.NoFencing, wording.NoRecovery,
		wording.Once, wording.Owner, wording.RestartGuard,
	} {
		if !has(g[term]) {
			g[term] = "distlock run " + g[term]
		}
	}
	return g
}

// Error returns the text of an error of the library for the operator.
func Error(err error) string { return reword.Error(err, Glossary()).Error() }

// FailedVotes returns a line for each server that has not granted a request, to follow a message.
func FailedVotes(votes []distlock.Vote) (lines string) {
	for _, v := range votes {
		if v.Outcome != distlock.Granted {
			v.Err = reword.Error(v.Err, Glossary())
			lines += "\n\t" + v.String()
		}
	}
	return lines
}
