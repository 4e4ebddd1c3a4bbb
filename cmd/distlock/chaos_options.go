package main

import (
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/shell"
)

// Bounds of --ttl of distlock chaos.
const minChaosTTL, maxChaosTTL = 100 * time.Millisecond, 24 * time.Hour

// The default duration with --ttl. Faults come in phases of about two TTLs, and there are nine kinds
// of phases.
const chaosTTLs, minChaosDuration = 20, 25 * time.Second

// chaosOptions reads the flags of a run in real time.
func chaosOptions(cmd *cli.Command) (o chaos.Options, err error) {
	o = chaos.Options{
		Seed:             cmd.Uint64("seed"),
		Duration:         cmd.Duration("duration"),
		Nodes:            cmd.Int("nodes"),
		Clients:          cmd.Int("clients"),
		Processes:        cmd.Bool("processes"),
		Plain:            cmd.Bool("plain"),
		AllowDestructive: cmd.Bool("allow-destructive"),
		TTL:              cmd.Duration("ttl"),
		Guard:            cmd.Duration("restart-guard"),
		KeyPrefix:        cmd.String("prefix"),
		Config:           distlock.Config{NodeTimeout: cmd.Duration("node-timeout"), MinReplicas: cmd.Int("min-replicas")},
	}
	switch {
	case cmd.IsSet("ttl") && (o.TTL < minChaosTTL || o.TTL > maxChaosTTL):
		return o, usageError("--ttl is %v: it must be from %v to %v", o.TTL, minChaosTTL, maxChaosTTL)
	case o.Guard < 0:
		return o, usageError("--restart-guard is %v: it must not be negative; 0 turns it off", o.Guard)
	case o.Guard == 0 && cmd.IsSet("restart-guard"):
		o.Guard = -1
	}
	if cmd.IsSet("ttl") && o.Config.NodeTimeout == 0 {
		defaults, _ := distlock.Config{TTL: o.TTL}.Validate() // the TTL is within bounds
		o.Config.NodeTimeout = defaults.NodeTimeout
	}
	if o.Duration == 0 {
		o.Duration = max(chaosTTLs*o.TTL, minChaosDuration)
	}
	if names := cmd.String("faults"); names != "" {
		if o.Kinds, err = chaos.KindsOf(strings.Split(names, ",")...); err != nil {
			return o, usageError("--faults: %s", strings.TrimPrefix(err.Error(), "chaos: "))
		}
	}
	o.URLs, err = chaosURLs(cmd)
	return o, err
}

// usesServers reports whether a flag asks for existing servers. The environment alone never does: it
// may name the servers of production.
func usesServers(cmd *cli.Command) bool { return cmd.IsSet("node") || cmd.Bool("nodes-from-env") }

// chaosURLs returns the URLs of the existing servers, with their passwords.
func chaosURLs(cmd *cli.Command) ([]string, error) {
	if !usesServers(cmd) {
		return nil, nil
	}
	urls := nodeFlags(cmd)
	if cmd.Bool("nodes-from-env") {
		if urls = splitNodes(os.Getenv(nodesEnv)); len(urls) == 0 {
			return nil, usageError("--nodes-from-env: %s is empty: set it to the URLs of the servers", nodesEnv)
		}
	}
	password, err := readPassword(cmd.String("password-file"))
	if err != nil {
		return nil, err
	}
	for i, raw := range urls {
		if err := checkURL(kinds[0], raw); err != nil {
			return nil, usageError("URL %d: %v", i+1, err)
		}
		urls[i] = withPassword(raw, password)
	}
	return urls, nil
}

var nodeArguments = regexp.MustCompile(`( --node \S+)+`)

// withSecretFlags adds the flags that provide passwords to the command line that repeats a run.
func withSecretFlags(cmd *cli.Command, line string) string {
	if cmd.Bool("nodes-from-env") {
		line = strings.Replace(line, nodeArguments.FindString(line), " --nodes-from-env", 1)
	}
	if file := cmd.String("password-file"); file != "" {
		line += " --password-file " + shell.Quote(file)
	}
	return line
}

// chaosFlagNames replaces the fields of Options and Config in a message by the flags that set them.
func chaosFlagNames(text string) string {
	own := strings.NewReplacer("Options.Guard", "--restart-guard", "Options.KeyPrefix", "--prefix", "Config.KeyPrefix", "--prefix",
		"Options.Nodes", "--nodes", "Options.Clients", "--clients",
		"use redis.NewClusterClient", "give independent masters: distlock chaos does not support a Cluster",
		", or redis.NewFailoverClient", "", "for a Sentinel, use redis.NewFailoverClient", "distlock chaos does not support Sentinels",
		"check Username and Password of the client", "check the user, and the password in the URL, --password-file or "+passwordEnv)
	return flagNames.Replace(own.Replace(text))
}
