package connect

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// NodesEnv is the environment variable for the URLs of the nodes.
const NodesEnv = "DISTLOCK_NODES"

// A kind is a type of deployment, with a flag and an environment variable for its URLs.
type kind struct {
	flag, env string
	schemes   string
	several   string // how to give several servers
}

var (
	nodes     = kind{"--node", NodesEnv, "redis://, rediss:// or unix://", "repeat --node for each server of a quorum"}
	cluster   = kind{"--cluster", "DISTLOCK_CLUSTER", "redis:// or rediss://", "add more with ?addr=host:port&addr=host:port"}
	sentinels = kind{"--sentinel", "DISTLOCK_SENTINEL", "redis:// or rediss://", "add more with &addr=host:port&addr=host:port"}
)

// A source is a flag or a variable with addresses.
type source struct {
	kind   kind
	name   string
	values []string
}

// findSource returns the flag that names the servers, or else the variable.
func findSource(cmd *cli.Command) (source, error) {
	var flags, variables []source
	var empty string
	if cmd.IsSet("node") {
		flags = append(flags, source{nodes, nodes.flag, cmd.StringSlice("node")})
	}
	for _, k := range []kind{cluster, sentinels} {
		name := strings.TrimPrefix(k.flag, "--")
		if n := cmd.Count(name); n > 1 {
			warn(cmd, "%s is given %d times, and only the last one counts: %s", k.flag, n, k.several)
		}
		if cmd.IsSet(name) {
			if cmd.String(name) == "" {
				return source{}, fmt.Errorf("%s: %w", k.flag, errNoAddress)
			}
			flags = append(flags, source{k, k.flag, []string{cmd.String(name)}})
		}
	}
	for _, k := range []kind{nodes, cluster, sentinels} {
		if value, set := os.LookupEnv(k.env); input.Bare(value) != "" {
			variables = append(variables, source{k, k.env, []string{value}})
		} else if set {
			empty += "; " + k.env + " is set, but empty, so it names no host"
		}
	}
	switch {
	case len(flags) > 1:
		return source{}, fmt.Errorf("%s and %s exclude one another: choose one", flags[0].name, flags[1].name)
	case len(flags) == 1:
		return flags[0], nil
	case len(variables) > 1:
		return source{}, fmt.Errorf("%s and %s are both set: unset one, or use a flag", variables[0].name, variables[1].name)
	case len(variables) == 1:
		return variables[0], nil
	}
	return source{}, fmt.Errorf("--node is missing: name the Redis that all machines share, as in --node HOST:6379, or set %s; "+
		"a Cluster needs --cluster, Sentinels --sentinel%s", NodesEnv, empty)
}

// servers are the URLs of a deployment, with their passwords.
type servers struct {
	source
	credentials
	urls []*url.URL
}

// readServers parses the addresses of from, and writes a warning for each likely mistake.
func readServers(cmd *cli.Command, from source) (s servers, err error) {
	s.source = from
	if s.credentials, err = readCredentials(cmd); err != nil {
		return s, err
	}
	addresses, incomplete := from.addresses()
	if incomplete { // A majority of the remaining servers need not overlap with the majorities of other machines.
		return s, fmt.Errorf("%s has a comma without an address, so %w", s.name, errNoHost)
	}
	if err := checkCount(len(addresses)); err != nil {
		return s, fmt.Errorf("%s: %w", s.name, err)
	}
	s.urls = make([]*url.URL, len(addresses))
	// In rediss://a:1,b:2 the scheme is meant for both, and b must not get the password in the clear.
	secure := s.tls != nil || slices.ContainsFunc(addresses, hasTLSScheme)
	for i, address := range addresses {
		if s.urls[i], err = parseURL(s.kind, address, secure); err != nil {
			return s, fmt.Errorf("%s: %w", s.place(i), err)
		}
	}
	if s.tls != nil && !slices.ContainsFunc(s.urls, func(u *url.URL) bool { return u.Scheme == "rediss" }) {
		return s, errors.New("--cacert and --cert need a server with TLS: begin its URL with rediss://")
	}
	for i, u := range s.urls {
		if passwordWithPlus.MatchString(u.RawQuery) {
			warn(cmd, "%s: a + in password= stands for a space: encode a plus sign as %%2B, and a space as %%20", s.place(i))
		}
		addPassword(s.kind, u, s.password)
		if hasLoneUser(u) {
			warn(cmd, "%s: the name before @ is ignored without a password; %s", s.place(i), cmp.Or(output.InnerLogin(),
				"look for a variable that is not set, or write redis://:password@host: a password needs a colon"))
			u.User = nil // it may be a password, and advice about permissions names the user
		}
	}
	return s, nil
}

// addresses splits the lists of nodes: see splitNodes.
func (s source) addresses() (all []string, incomplete bool) {
	if s.kind != nodes {
		return s.values, false
	}
	for _, list := range s.values {
		addresses, lacking := splitNodes(list)
		all, incomplete = append(all, addresses...), incomplete || lacking
	}
	return all, incomplete
}

// place says where the user finds URL number i.
func (s servers) place(i int) string {
	if len(s.urls) == 1 {
		return s.name
	}
	return fmt.Sprintf("%s, number %d of %d", s.name, i+1, len(s.urls))
}

func warn(cmd *cli.Command, format string, args ...any) {
	output.Message(cmd.Root().ErrWriter, "warning: "+fmt.Sprintf(format, args...))
}
