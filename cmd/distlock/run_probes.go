package main

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/probes"
	"github.com/lilith/distlock/internal/transport"
)

func probeFlags() []cli.Flag {
	const group = "Probes, as for Kubernetes"
	return []cli.Flag{
		&cli.StringFlag{
			Category: group, Name: "listen",
			Usage: "serve /readyz, /livez and /metrics at `ADDRESS` (such as :8081), even while waiting for the lock",
		},
		&cli.StringFlag{
			Category: group, Name: "liveness-url",
			Usage: "let /livez ask the program's own probe at `URL` while the program has the lock",
		},
	}
}

// parseProbes reads the flags of probeFlags. Its errors do not repeat the URL, which may have a secret.
func (j *job) parseProbes(cmd *cli.Command) error {
	j.listen = input.Bare(cmd.String("listen"))
	j.probes = &probes.Handler{Key: j.Key, Grace: j.grace}
	_, port, _ := net.SplitHostPort(j.listen)
	public := transport.WithoutLogin(j.listen)
	isAddress := port != "" && public == j.listen
	if cmd.IsSet("listen") && !isAddress {
		return exit.Usagef("--listen is %q: give a port after a colon, as in :8081", public)
	}
	if !cmd.IsSet("liveness-url") {
		return nil
	}
	target, err := url.Parse(input.Bare(cmd.String("liveness-url")))
	switch {
	case j.listen == "":
		return exit.Usagef("--liveness-url needs --listen, at which Kubernetes asks distlock")
	case err != nil || !slices.Contains([]string{"http", "https"}, target.Scheme) || target.Hostname() == "":
		return exit.Usagef("--liveness-url must begin with http:// or https:// and a host, as in http://localhost:8080/healthz")
	}
	switch targetPort := portNumber(cmp.Or(target.Port(), target.Scheme)); targetPort {
	case 0:
		return exit.Usagef("--liveness-url must have a port from 1 to 65535, as in http://localhost:8080/healthz")
	case portNumber(port): // /livez could ask itself without end
		return exit.Usagef("--listen and --liveness-url have the same port: give --listen one that the program does not use")
	}
	j.probes.LivenessURL = target
	return nil
}

// portNumber reads a port or the name of a service as [net.Listen] does. It returns 0 if that is not valid.
func portNumber(port string) int {
	number, _ := net.LookupPort("tcp", port)
	return number
}

// serveProbes answers at --listen, if that is given, until stop is called.
func (j *job) serveProbes() (stop func(), err error) {
	if j.listen == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", j.listen)
	if failed, is := errors.AsType[*net.OpError](err); is {
		err = failed.Err // without the address, which the message has already
	}
	if err != nil {
		return nil, exit.Usagef("--listen is %q: %v; choose a free port of this machine", j.listen, err)
	}
	return j.probes.Serve(listener), nil
}
