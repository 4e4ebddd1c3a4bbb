//go:build integration && unix

package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// A secured deployment wants a client certificate, and the password of the user app.
type secured struct {
	t       *testing.T
	servers []*redistest.Server // the master first
	flags   []string

	password, authorities, certificate, key string // the files of the command
}

func startSecured(t *testing.T, a authority, kind string) *secured {
	certificate, key := a.issue()
	d := &secured{
		t: t, password: fileWith(t, "first\n"), authorities: fileWith(t, string(a.PEM())),
		certificate: fileWith(t, certificate), key: fileWith(t, key),
	}
	var settings []string
	if kind == "--cluster" {
		settings = args("--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-announce-ip", "127.0.0.1")
	}
	master, port := a.startServer(settings...)
	d.servers = append(d.servers, master)
	options := "?client_name=job"
	switch kind {
	case "--cluster":
		master.Do("CLUSTER", "ADDSLOTSRANGE", 0, 1<<14-1)
		master.Await(func() bool { return strings.Contains(fmt.Sprint(master.Do("CLUSTER", "INFO")), "cluster_state:ok") })
	case "--sentinel":
		lines, own := a.settings()
		d.servers = append(d.servers, redistest.StartSentinel(t, fileWith(t, lines+"sentinel monitor main 127.0.0.1 "+port+" 2\n")))
		d.servers[1].Do("ACL", "SETUSER", "default", "-sentinel")
		port, options = own, options+"&master_name=main&username=app"
	}
	d.do("ACL", "SETUSER", "app", "on", ">first", "~*", "&*", "+@all")
	d.flags = args(kind, "rediss://app@127.0.0.1:"+port+options, "--key", "job", "--node-timeout", "10s",
		"--password-file", d.password, "--cacert", d.authorities, "--cert", d.certificate, "--cert-key", d.key)
	return d
}

func (d *secured) do(command ...any) {
	for _, server := range d.servers {
		server.Do(command...)
	}
}

func (d *secured) write(file, text string) {
	require.NoError(d.t, os.WriteFile(file, []byte(text), 0o600))
}

// startStandby starts a run that waits for another owner, and so keeps asking.
func (d *secured) startStandby() *session {
	d.servers[0].Do("SET", "job", "another", "EX", 3600)
	standby := runUnderLock(d.t, args(d.flags, "--wait", "1h"), "echo ran")
	d.awaitRequest()
	return standby
}

// reconnect closes the connections of the command, and waits until a new one works on each server.
func (d *secured) reconnect() {
	for _, server := range slices.Backward(d.servers) {
		server.Do("CLIENT", "KILL", "USER", "app")
	}
	d.awaitRequest()
	// A connection to the master that had not logged in yet survives, so the request may have needed no Sentinel.
	hasLoggedIn := regexp.MustCompile(`name=job .*user=app`).MatchString
	for _, sentinel := range d.servers[1:] {
		sentinel.Await(func() bool { return hasLoggedIn(fmt.Sprint(sentinel.Do("CLIENT", "LIST"))) })
	}
}

func (d *secured) awaitRequest() {
	hasAsked := regexp.MustCompile(`name=job .*cmd=eval\w* user=app`).MatchString
	d.servers[0].Await(func() bool { return hasAsked(fmt.Sprint(d.servers[0].Do("CLIENT", "LIST"))) })
}

func (d *secured) requireTakeOver(standby *session) (stderr string) {
	d.servers[0].Do("DEL", "job")
	stdout, stderr := standby.endsWith(0)
	require.Equal(d.t, []string{"ran"}, stdout)
	return stderr
}

func TestARunFollowsItsPasswordItsAuthoritiesAndItsCertificate(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"--node", "--cluster", "--sentinel"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a, next := newAuthority(t, "first"), newAuthority(t, "next")
			d := startSecured(t, a, kind)
			standby := d.startStandby()

			d.write(d.password, "second\n")
			d.reconnect() // The servers do not know it yet.
			d.do("ACL", "SETUSER", "app", ">second")
			d.reconnect()
			d.do("ACL", "SETUSER", "app", "<second") // as after a restart
			d.reconnect()
			d.do("ACL", "SETUSER", "app", ">second", "<first")
			d.reconnect()
			d.write(d.password, "thi")
			d.reconnect()

			certificate, key := next.issue()
			d.write(d.authorities, string(a.PEM())+string(next.PEM()))
			d.servers[0].Do("CONFIG", "SET", "tls-cert-file", fileWith(t, certificate), "tls-key-file", fileWith(t, key))
			d.reconnect()
			if kind != "--sentinel" { // A Sentinel cannot change its authorities while it runs.
				d.write(d.certificate, certificate)
				d.write(d.key, key)
				d.do("CONFIG", "SET", "tls-ca-cert-file", next.file)
				d.reconnect()
			}
			d.requireTakeOver(standby)
		})
	}
}

func TestARunKeepsTheLastGoodContentOfItsFiles(t *testing.T) {
	t.Parallel()
	a, other := newAuthority(t, "first"), newAuthority(t, "other")
	d := startSecured(t, a, "--node")
	standby := d.startStandby()
	certificate, _ := a.issue()
	d.write(d.certificate, certificate) // without its key
	d.write(d.password, "")
	for _, written := range []int{3, 100, len(a.PEM()) - 3} {
		d.write(d.authorities, string(other.PEM())+string(a.PEM()[:written]))
		d.reconnect()
	}
	for _, file := range []string{d.password, d.authorities, d.certificate, d.key} {
		require.NoError(t, os.Remove(file))
	}
	d.reconnect()
	stderr := d.requireTakeOver(standby)
	require.Contains(t, stderr, "warning: --cacert: the file is incomplete")
	require.Contains(t, stderr, "warning: --cert-key: private key does not match")
	require.Equal(t, 1, strings.Count(stderr, "warning: --password-file"), stderr)
}

func TestARunFollowsItsPasswordOnAServerWithoutHELLO(t *testing.T) {
	t.Parallel()
	d := &secured{t: t, password: fileWith(t, "first")}
	d.servers = append(d.servers, redistest.Start(t, "--rename-command", "HELLO", ""))
	d.do("ACL", "SETUSER", "app", "on", ">first", "~*", "&*", "+@all")
	d.flags = args("--node", "redis://app@"+d.servers[0].Addr()+"?client_name=job", "--key", "job", "--password-file", d.password)
	standby := d.startStandby()
	d.write(d.password, "second")
	d.reconnect()
	d.do("ACL", "SETUSER", "app", ">second", "<first")
	d.reconnect()
	d.requireTakeOver(standby)
}

func TestARunReadsAPipeOnlyOnce(t *testing.T) {
	t.Parallel()
	server, pipe := redistest.Start(t, "--requirepass", "secret"), t.TempDir()+"/pipe"
	require.NoError(t, exec.Command("mkfifo", pipe).Run())
	go func() { _ = os.WriteFile(pipe, []byte("secret"), 0o600) }()
	requireRuns(t, "--node", server.Addr(), "--password-file", pipe)
}
