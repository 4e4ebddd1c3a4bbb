package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

// generated has the characters that mean something in a URL or a list.
const generated = ` Kq7/Zx#81,v%+&;"@Tail= `

func fileWith(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func TestAPasswordComesFromTheURLAFileOrTheEnvironment(t *testing.T) {
	nodes := startNodes(t, 2)
	nodes[0].RequireUserAuth("app", generated)
	nodes[1].RequireAuth("a,b")
	url := "redis://app@" + nodes[0].Addr()
	t.Setenv(connect.PasswordEnv, generated)
	_, stderr := nodesOf(t, "--node", url, "--node", "redis://:a,b@"+nodes[1].Addr())
	require.Empty(t, stderr)

	t.Setenv(connect.PasswordEnv, generated+"\r")
	for _, content := range []string{generated, generated + "\n", "\ufeff" + generated + "\r\n"} {
		_, stderr = nodesOf(t, "--node", url, "--password-file", fileWith(t, content)+"\r")
		require.Empty(t, stderr)
	}
	code, _, stderr := inProcess("run", "--node", url, "--node-timeout", "10s", "--key", "k", "--", "go")
	require.Equal(t, exit.Unavailable, code)
	require.Contains(t, stderr, "line ends")
}

func TestTheAdviceForAMasterBehindSentinelsNamesItsPlaceInTheURL(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	sentinels := redistest.StartSentinels(t, 1, master, time.Hour)
	master.Do("CONFIG", "SET", "requirepass", "Zx81")
	status := []string{"status", "--key", "k", "--node-timeout", "10s", "--sentinel"}
	url := sentinels[0].Addr() + "?master_name=" + redistest.MasterName
	code, stdout, _ := asProcess(t, args(status, url)...)
	require.Equal(t, exit.Unavailable, code)
	require.Contains(t, stdout, "&password=...")
	code, _, stderr := asProcess(t, args(status, url+"&password=Zx81")...)
	require.Zero(t, code, stderr)
}

func TestAnUnusablePasswordFileIsRefused(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for file, want := range map[string]string{
		"":                                      "--password-file is empty",
		missing:                                 "missing",
		"Kq7/Zx81":                              "--password-file: cannot read the file",
		t.TempDir():                             "cannot read",
		fileWith(t, "\n"):                       "is empty",
		fileWith(t, "\xff\xfeK\x00"):            "UTF-16",
		fileWith(t, strings.Repeat("x", 1<<17)): "has more than",
	} {
		code, _, stderr := inProcess("status", "--node", redistest.ClosedAddr(t), "--key", "k", "--password-file", file)
		require.Equal(t, exit.Usage, code)
		require.Contains(t, stderr, want)
	}
}

// cases is how many random cases a property has.
func cases() int {
	if redistest.Thorough() {
		return redistest.Rounds(3000)
	}
	return 500
}

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

// newSecret returns a password of words and punctuation, and its words. The first may be digits, which
// a parser can take for a port: those of a port that the test has reserved.
func newSecret(r *rand.Rand, digits string) (secret string, words []string) {
	for i := range 1 + r.IntN(4) {
		word := fmt.Sprintf("Zq%04dx", r.IntN(1e4))
		if i == 0 && r.IntN(3) == 0 {
			word = digits
		}
		for range r.IntN(3) {
			secret += pick(r, strings.Split("/ ? # @ : , ; & = + % %2 %41 \" ' \\ [ ] $ - \n \r \x01 é :// ?db=", " ")...) +
				pick(r, "", "", "", " ")
		}
		secret, words = secret+word, append(words, word)
	}
	return secret + pick(r, "", "", "=", "@", "/"), words
}

// withoutNameServer fails the test if it looks up a host that is not this machine. A part of a
// password must not be taken for one.
func withoutNameServer(t *testing.T) {
	original := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		t.Error("a host name was looked up")
		return nil, net.ErrClosed
	}}
	t.Cleanup(func() { net.DefaultResolver = original })
}

func TestNoMessageHasAPartOfAPassword(t *testing.T) {
	withoutNameServer(t)
	locked := startNodes(t, 1)[0]
	locked.RequireAuth("another")
	echo := redistest.NewMock(t, func(request []string) string { // a proxy that knows no command
		return fmt.Sprintf("-ERR unknown command '%s', with args beginning with: %q\r\n", request[0], request[1:])
	})
	addrs := []string{locked.Addr(), echo, redistest.ClosedAddr(t)}
	_, digits, _ := strings.Cut(redistest.ClosedAddr(t), ":")
	socket := filepath.ToSlash(filepath.Join(t.TempDir(), "socket"))
	r := rand.New(rand.NewPCG(redistest.Seed(t), 0))
	for range cases() {
		secret, words := newSecret(r, digits)
		url := strings.NewReplacer("SECRET", secret, "ADDR", pick(r, addrs...), "SOCKET", socket).Replace(pick(r,
			"redis://:SECRET@ADDR", "redis://app:SECRET@ADDR/0", "rediss://:SECRET@ADDR/x", "redis://SECRET@ADDR",
			"app:SECRET@ADDR", "http://:SECRET@ADDR", "redis:/:SECRET@ADDR", `"redis://:SECRET@ADDR`,
			"unix://:SECRET@SOCKET", "ADDR,password=SECRET", "redis://:SECRET@ADDR?master_name=m",
			"redis://ADDR?master_name=m&password=SECRET", "ADDR?password=SECRET&master_name=m",
			"redis://ADDR?master_name=m?password=SECRET", "redis://ADDR?master_name=m&addr=:SECRET@ADDR",
			"ADDR?master_name=m&pass=SECRET",
		))
		flags := []string{pick(r, "--node", "--cluster", "--sentinel"), url}
		switch r.IntN(10) {
		case 0: // in the wrong place
			flags = []string{pick(r, "--ttl", "--nodes", "--password-file", "--min-replicas"), url, "--node", addrs[0]}
		case 1:
			flags = []string{"--node", "redis://" + pick(r, addrs...), "--password-file", fileWith(t, secret)}
		}
		own := [][]string{
			{"status", "--key", "k"}, {"status", "--key", "k", "--json"}, {"check"}, {"release", "--key", "k", "--token", "t"},
		}
		a := args(own[r.IntN(len(own))], "--node-timeout", "20ms", flags)
		code, stdout, stderr := inProcess(a...)
		require.Contains(t, []int{exit.False, exit.Usage, exit.Unavailable}, code, "%q: %s", a, stderr)
		for _, word := range words {
			require.NotContains(t, stdout+stderr, word, "%q", a)
		}
	}
}

func TestAURLThatTheShellHasSplitIsNotRepeated(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	for _, line := range []string{
		"run --key k --node redis://:a Zq1 Zq2@" + addr + " -- go",
		"status --key k --node redis://:a -Zq1@" + addr,
		"status --key k --sentinel redis://" + addr + "?master_name=m&password=a Zq1",
		"status --key k --nodes=redis://:Zq1@" + addr,
		"app:Zq1@" + addr,
	} {
		code, stdout, stderr := inProcess(strings.Fields(line)...)
		require.Equal(t, exit.Usage, code, line)
		require.NotContains(t, stdout+stderr, "Zq")
	}
}

func TestASecretInThePlaceOfAWordIsNotRepeated(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	for _, line := range []string{
		"help redis://" + addr + "?master_name=m&password=Zq1",
		"status --help app:Zq1@" + addr,
		"DISTLOCK_PASSWORD=Zq1 status",
		"status --key k --node " + addr + " DISTLOCK_PASSWORD=Zq1",
	} {
		code, stdout, stderr := inProcess(strings.Fields(line)...)
		require.Equal(t, exit.Usage, code, line)
		require.NotContains(t, stdout+stderr, "Zq")
	}
}

func TestNoURLCausesAPanic(t *testing.T) {
	withoutNameServer(t)
	addr := startNodes(t, 1)[0].Addr()
	options := strings.Fields(`db protocol client_name max_retries max_redirects min_retry_backoff max_retry_backoff dial_timeout
		dialer_retries dialer_retry_timeout read_timeout write_timeout context_timeout_enabled read_buffer_size write_buffer_size
		pool_fifo pool_size pool_timeout min_idle_conns max_idle_conns max_active_conns max_concurrent_dials pipeline_pool_size
		pipeline_min_idle_conns pipeline_read_buffer_size pipeline_write_buffer_size conn_max_idle_time conn_max_lifetime
		conn_max_lifetime_jitter conn_max_lifetime_reap_interval failing_timeout_seconds read_only route_by_latency route_randomly
		route_by_latency_tolerance skip_verify addr`)
	values := strings.Split("|0|1|3|-1|-2|true|1ns|-1s|2562047h|"+
		"2147483648|-2147483649|9223372036854775807|-9223372036854775808|%|%00|[", "|")
	r := rand.New(rand.NewPCG(redistest.Seed(t), 0))
	for range cases() {
		flag := pick(r, "--node", "--cluster", "--sentinel")
		url := pick(r, "redis://", "redis://", "", "valkeys://", "redis://@", "redis://:@", "://", "redis:", "redis://[") + addr +
			pick(r, "", "", "/", "/1", "/-1", "//", ":", "/%") + "?"
		if flag == "--sentinel" {
			url += "master_name=m"
		}
		for range 1 + r.IntN(2) {
			url += "&" + pick(r, options...) + "=" + pick(r, values...)
		}
		a := []string{"status", "--key", "k", "--node-timeout", "20ms", flag, url}
		var code int
		var stderr string
		if strings.Contains(url, "_retr") || strings.Contains(url, "_redirects") { // go-redis retries even after Close
			code, _, stderr = asProcess(t, a...)
		} else {
			code, _, stderr = inProcess(a...)
		}
		require.Contains(t, []int{0, exit.Usage, exit.Unavailable}, code, "%s %q: %s", flag, url, stderr)
	}
}
