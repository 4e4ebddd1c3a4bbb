//go:build integration

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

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
	r := rand.New(rand.NewPCG(tier.Seed(t), 0))
	for range tier.Rounds(3000) {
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
	r := rand.New(rand.NewPCG(tier.Seed(t), 0))
	for range tier.Rounds(3000) {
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
