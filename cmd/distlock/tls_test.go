//go:build integration && unix

package main

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/rig/certs"
	"github.com/lilith/distlock/internal/test/redistest"
)

// An authority writes its certificates to files.
type authority struct {
	*certs.Authority
	t    *testing.T
	file string
}

func newAuthority(t *testing.T, name string) authority {
	t.Helper()
	a, err := certs.NewAuthority(name)
	require.NoError(t, err)
	return authority{a, t, fileWith(t, string(a.PEM()))}
}

// issue returns a certificate and its key in PEM format.
func (a authority) issue(names ...string) (certificate, key string) {
	issued, err := a.Issue(names...)
	require.NoError(a.t, err)
	der, err := x509.MarshalPKCS8PrivateKey(issued.PrivateKey)
	require.NoError(a.t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issued.Certificate[0]})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// clientFlags returns the flags of a client that trusts a and has a certificate from it.
func (a authority) clientFlags() []string {
	certificate, key := a.issue()
	return []string{"--cacert", a.file, "--cert", fileWith(a.t, certificate), "--cert-key", fileWith(a.t, key)}
}

// settings returns the settings of a server that wants client certificates, and its port for TLS.
func (a authority) settings(names ...string) (lines, port string) {
	certificate, key := a.issue(names...)
	_, port, _ = strings.Cut(redistest.ClosedAddr(a.t), ":")
	return fmt.Sprintf("tls-port %s\ntls-cert-file %s\ntls-key-file %s\ntls-ca-cert-file %s\ntls-replication yes\n",
		port, fileWith(a.t, certificate), fileWith(a.t, key), a.file), port
}

// startServer starts a server for 127.0.0.1, and returns its port for TLS.
func (a authority) startServer(more ...string) (_ *redistest.Server, port string) {
	return a.startServerFor(nil, more...)
}

// startServerFor is startServer with a certificate for hosts, if there are any.
func (a authority) startServerFor(hosts []string, more ...string) (_ *redistest.Server, port string) {
	lines, port := a.settings(hosts...)
	for line := range strings.Lines(lines) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		more = append(more, "--"+name, value)
	}
	return redistest.Start(a.t, more...), port
}

func requireRuns(t *testing.T, flags ...string) {
	t.Helper()
	code, stdout, stderr := asProcess(t, args("run", "--key", "job", flags, "--", "echo", "ran")...)
	require.Zero(t, code, "%q: %s", flags, stderr)
	require.Equal(t, "ran\n", stdout+stderr)
}

func TestEverySubcommandWorksWithMutualTLSAndAPasswordFile(t *testing.T) {
	t.Parallel()
	a := newAuthority(t, "test")
	_, port := a.startServer("--requirepass", generated)
	login := args("--password-file", fileWith(t, generated+"\n"), "--node-timeout", "10s")
	flags := args("--node", "rediss://127.0.0.1:"+port, a.clientFlags(), login)
	requireRuns(t, args(flags, "--once", "1h")...)
	for subcommand, want := range map[string]string{
		"status --key job":               "completed",
		"list --prefix j":                "completed",
		"check":                          "risky",
		"release --key other --token t1": "was not locked",
	} {
		code, stdout, stderr := asProcess(t, args(strings.Fields(subcommand), flags)...)
		require.Zero(t, code, "%s: %s%s", subcommand, stdout, stderr)
		require.Contains(t, stdout, want)
	}

	certificate, key := a.issue()
	joined := fileWith(t, strings.ReplaceAll("\ufeff"+key+"\ufeff"+certificate, "\n", "\r\n"))
	for _, scheme := range []string{"valkeys://", ""} {
		code, _, stderr := asProcess(t, args("status", "--key", "job", "--node", scheme+"127.0.0.1:"+port,
			"--cacert", a.file, "--cert", joined, login)...)
		require.Zero(t, code, stderr)
	}

	// Each connection costs the server a handshake, and a busy machine gives it the time for only a few.
	code, stdout, stderr, dir := chaosProcess(t, args("--node", "rediss://127.0.0.1:"+port, a.clientFlags(), login[:2],
		"--clients", "2", "--duration", "300ms", "--ttl", "4s", "--node-timeout", "2s", "--restart-guard", "0", "--no-scenarios")...)
	requireNoViolation(t, code, dir, stdout+stderr)
	code, stdout, stderr, dir = chaosProcess(t, args("--node", "rediss://127.0.0.1:"+port, a.clientFlags(), login[:2],
		"--scenario", "clock-jump", "--ttl", "1m", "--node-timeout", "5s", "--restart-guard", "0")...)
	requireNoViolation(t, code, dir, stdout+stderr)
}

func TestAnAddressWithoutASchemeUsesTLSIfAnotherOneDoes(t *testing.T) {
	t.Parallel()
	plain := startNodes(t, 1)[0]
	code, _, stderr := asProcess(t, "status", "--key", "job", "--password-file", fileWith(t, generated),
		"--node", "rediss://"+redistest.ClosedAddr(t)+","+plain.Addr())
	require.Equal(t, exit.Unavailable, code, stderr)
	require.Zero(t, plain.CommandCount(), "the password was sent in the clear")
}

func TestAFailureOfTLSNamesItsRemedy(t *testing.T) {
	t.Parallel()
	a, other := newAuthority(t, "test"), newAuthority(t, "other")
	_, port := a.startServer()
	url := "rediss://127.0.0.1:" + port
	certificate, key := a.issue()
	_, otherKey := a.issue()
	for _, c := range []struct {
		flags []string
		code  int
		want  string
	}{
		{args(url), exit.Unavailable, "with --cacert"},
		{args(url, other.clientFlags()), exit.Unavailable, "with --cacert"},
		{args(url, "--cacert", a.file), exit.Unavailable, "--cert and --cert-key"},
		{args(url, other.clientFlags(), "--cacert", a.file), exit.Unavailable, "--cert and --cert-key"},
		{args("rediss://localhost:"+port, a.clientFlags()), exit.Unavailable, "use one of its names"},
		{args("redis://127.0.0.1:"+port, a.clientFlags()), exit.Usage, "rediss://"},
		{args(url, "--cacert", fileWith(t, key)), exit.Usage, "--cacert: the file has no certificate"},
		{args(url, "--cert", fileWith(t, key)), exit.Usage, "--cert: the file has no certificate"},
		{args(url, "--cert", fileWith(t, certificate)), exit.Usage, "no private key"},
		{args(url, "--cert", fileWith(t, certificate+otherKey)), exit.Usage, "does not match"},
		{
			args(url, "--cert", fileWith(t, certificate+strings.ReplaceAll(key, " PRIV", " ENCRYPTED PRIV"))),
			exit.Usage, "encrypted",
		},
		{args(url, "--cert", fileWith(t, certificate), "--cert-key", key), exit.Usage, "--cert-key: cannot read the file"},
		{args(url, "--cert-key", fileWith(t, key)), exit.Usage, "needs --cert"},
	} {
		code, _, stderr := asProcess(t, args("run", "--key", "job", "--node-timeout", "10s", "--node", c.flags, "--", "true")...)
		require.Equal(t, c.code, code, "%q: %s", c.flags, stderr)
		require.Contains(t, stderr, c.want)
		require.NotContains(t, stderr, strings.Split(key, "\n")[1])
	}
}

// Redis waits for the end of what it takes for a command, so the handshake ends with the dial's timeout.
func TestTLSToAPlainPortNamesItsRemedy(t *testing.T) {
	t.Parallel()
	url := "rediss://" + redistest.Start(t).Addr() + "?dial_timeout=200ms"
	for _, command := range []string{"status --key job", "list --prefix j", "check"} {
		_, stdout, stderr := asProcess(t, args(strings.Fields(command), "--node", url, "--node-timeout", "10s")...)
		require.Contains(t, stdout+stderr, "redis:// instead of rediss://", command)
	}
}

// The Sentinels have certificates for a name, and announce the master by its address.
func TestRunWorksThroughSentinelsWithTLS(t *testing.T) {
	t.Parallel()
	a := newAuthority(t, "test")
	_, master := a.startServer("--requirepass", generated)
	flags := args(a.clientFlags(), "--password-file", fileWith(t, generated), "--node-timeout", "10s")
	for _, c := range []struct{ setting, login string }{
		{"", ""},
		{"", ":@"},
		{fmt.Sprintf("requirepass %q\n", generated), ""},
		{"requirepass own\n", ":own@"},
	} {
		lines, port := a.settings("localhost")
		redistest.StartSentinel(t, fileWith(t, lines+c.setting+"sentinel monitor main 127.0.0.1 "+master+" 1\n"))
		requireRuns(t, args(flags, "--sentinel", "rediss://"+c.login+"localhost:"+port+"?master_name=main")...)
	}
}

func TestCheckReadsTheReplicasBehindSentinelsWithTLS(t *testing.T) {
	t.Parallel()
	ownAddress, firstHost := []string(nil), []string{"localhost"} // what a certificate has
	for name, hosts := range map[string]struct{ master, replica []string }{
		"own addresses":                {ownAddress, ownAddress},
		"the first host of the URL":    {firstHost, firstHost},
		"only the master has the host": {firstHost, ownAddress},
		"only the replica has it":      {ownAddress, firstHost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAuthority(t, "test")
			master, masterPort := a.startServerFor(hosts.master, "--repl-diskless-sync-delay", "0")
			_, replicaPort := a.startServerFor(hosts.replica, "--replicaof", "127.0.0.1", masterPort,
				"--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru")
			master.AwaitReplica()
			lines, port := a.settings("localhost")
			redistest.StartSentinel(t, fileWith(t, lines+"sentinel monitor main 127.0.0.1 "+masterPort+" 1\n"))
			code, stdout, stderr := asProcess(t, args("check", a.clientFlags(), "--node-timeout", "10s",
				"--sentinel", "rediss://localhost:"+port+"?master_name=main")...)
			require.Zero(t, code, "%s%s", stdout, stderr)
			require.Contains(t, stdout, "allkeys-lru on its replica 127.0.0.1:"+replicaPort)
		})
	}
}

func TestRunWorksOnAClusterWithTLS(t *testing.T) {
	t.Parallel()
	a := newAuthority(t, "test")
	server, port := a.startServer("--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-announce-ip", "127.0.0.1")
	slots := []any{"CLUSTER", "ADDSLOTS"}
	for slot := range 1 << 14 {
		slots = append(slots, slot)
	}
	server.Do(slots...)
	server.Await(func() bool { return strings.Contains(fmt.Sprint(server.Do("CLUSTER", "INFO")), "cluster_state:ok") })
	requireRuns(t, args(a.clientFlags(), "--cluster", "127.0.0.1:"+port, "--node-timeout", "10s")...)
}

func TestRunWorksWithDefaultFlagsWhileASentinelHangs(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 3, redistest.Start(t), time.Hour)
	addrs := sentinels.Addrs()
	url := "redis://" + strings.Replace(strings.Join(addrs, "&addr="), "&", "?master_name="+redistest.MasterName+"&", 1)
	for _, hung := range sentinels[:2] {
		hung.Freeze()
		requireRuns(t, "--sentinel", url)
		hung.Thaw()
	}
}
