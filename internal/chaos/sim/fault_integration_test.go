//go:build integration

package sim_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/client"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/chaos/workload"
	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// The test must not run beside a simulation, which takes over the clock and the UUIDs of the process.
func TestEveryFaultHasItsEffectOnRealNodes(t *testing.T) {
	tier.RequireRedis(t)
	for name, kind := range map[string]nodeKind{
		"embedded": embedded, "processes": processes, "prefixed": prefixed, "destructive": destructive,
	} {
		for _, row := range faultTable {
			t.Run(name+"/"+formOf(row.fault), func(t *testing.T) {
				t.Parallel()
				c, recorder := &cluster{Cluster: startCluster(t, kind, row.nodes())}, chaos.NewRecorder()
				c.startClients(t, kind, row.clients(), recorder)
				dial := func(node int) sender { return c.sender(t, node) }
				row.check(t, world{World: c, kind: kind, recorder: recorder, dial: dial, sleep: time.Sleep})
			})
		}
	}
}

func startCluster(t *testing.T, kind nodeKind, nodes int) (c *chaos.Cluster) {
	options := chaos.ClusterOptions{TLS: true, AllowDestructive: kind == destructive}
	if kind == prefixed {
		options.Prefix = lockPrefix
	}
	var err error
	switch kind {
	case embedded:
		c, err = chaos.StartEmbedded(nodes, options)
	case processes:
		c, err = chaos.StartProcesses(nodes, options)
	default:
		var urls []string
		for _, s := range redistest.StartN(t, nodes) {
			urls = append(urls, "redis://"+s.Addr())
		}
		c, err = chaos.Connect(urls, options)
	}
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

// A cluster has clients that can be paused and killed, as the world of a run has.
type cluster struct {
	*chaos.Cluster
	clients []chaos.Client
}

func (c *cluster) Clients() []chaos.Client { return c.clients }

// startClients starts processes if the nodes are processes, and goroutines otherwise.
func (c *cluster) startClients(t *testing.T, kind nodeKind, n int, recorder *chaos.Recorder) {
	shared := &client.Shared{Recorder: recorder, OnVote: func(history.Vote) {}, Config: workload.Config{
		Seed: 1, Locker: lockerConfig(t), LongestTTL: clientTTL, Margin: patience,
		Think: think, LongOneIn: 1000, GraceOneIn: 1, JobOneIn: 1000,
	}}
	shared.SetKeys(workload.Keys{Locks: []workload.Key{{Name: "a"}, {Name: "b"}}})
	for i := range n {
		started := client.NewLocal(shared, i, func() server.Clients { return server.ClientsOf(c.Dial(), server.NewLocker) })
		if kind == processes {
			started = client.NewProcess(shared, i, c.URLs(), c.CA())
		}
		require.NoError(t, started.Start(t.Context()))
		t.Cleanup(func() {
			require.NoError(t, started.Close()) // This comes first, because a paused process cannot stop.
			require.NoError(t, started.Stop())
		})
		c.clients = append(c.clients, started)
	}
}

// sender returns a client of a node's proxy. It uses a bare connection, because go-redis would hide
// resets and partial replies.
func (c *cluster) sender(t *testing.T, node int) sender {
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	require.True(t, config.RootCAs.AppendCertsFromPEM(c.CA()))
	var conn net.Conn
	return func(timeout time.Duration, args ...any) (any, error) {
		if conn == nil {
			dialed, err := tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", c.Nodes()[node].Name(), config)
			if err != nil {
				return nil, err
			}
			t.Cleanup(func() { _ = dialed.Close() })
			conn = dialed
		}
		reply, err := exchange(conn, timeout, args)
		if err != nil {
			conn = nil
		}
		if refusal, ok := reply.(resp.Error); ok {
			return nil, refusal
		}
		return reply, err
	}
}

// exchange sends a command and reads the reply. If reading fails, it returns the text received so far.
func exchange(conn net.Conn, timeout time.Duration, args []any) (any, error) {
	request := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, arg := range args {
		word := fmt.Sprint(arg)
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	if err := conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	var received []byte
	for buf := make([]byte, 1024); ; {
		n, err := conn.Read(buf)
		received = append(received, buf[:n]...)
		if reply, length := resp.Parse(received); length > 0 {
			return reply, nil
		}
		if err != nil {
			return string(received), err
		}
	}
}
