package connect

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/internal/advice/wording"
)

// A Deployment is the servers of a chaos run, which makes its own connections: independent nodes, or a
// client of Sentinels or of a Cluster.
type Deployment struct {
	URLs      []string    // with their passwords
	TLSConfig *tls.Config // has the certificates of [CredentialFlags], or is nil

	Client redis.UniversalClient // the caller closes it
	Flag   string                // names the servers of Client in a command line, after a space and without passwords
}

// ForChaos returns the servers that a flag names, or else those of the environment. It also takes the URL
// of Sentinels or of a Cluster for that of the only node.
func ForChaos(ctx context.Context, cmd *cli.Command) (d Deployment, err error) {
	from := source{nodes, NodesEnv, []string{os.Getenv(NodesEnv)}}
	isElsewhere := input.Bare(from.values[0]) == "" && input.Bare(os.Getenv(cluster.env)+os.Getenv(sentinels.env)) != ""
	if !cmd.Bool("nodes-from-env") || isElsewhere {
		if from, err = findSource(cmd); err != nil {
			return d, err
		}
	}
	if addresses, _ := from.addresses(); len(addresses) == 1 && from.kind == nodes {
		if _, options, _ := strings.Cut(addresses[0], "?"); strings.Contains(options, "master_name=") {
			from.kind = sentinels
		} else if strings.Contains(options, "addr=") {
			from.kind = cluster
		}
	}
	t := &Target{}
	t.Config.NodeTimeout = cmd.Duration("node-timeout")
	if t.servers, err = readServers(cmd, from); err != nil {
		return d, err
	}
	for i, u := range t.urls {
		client, _, err := newClient(t, u)
		if err != nil {
			return d, fmt.Errorf("%s: %w", t.place(i), err)
		}
		if t.kind == nodes && len(t.urls) == 1 && isInCluster(ctx, client) {
			t.kind = cluster
			_ = client.Close()
			if client, _, err = newClient(t, u); err != nil {
				return d, fmt.Errorf("%s: %w", t.place(i), err)
			}
		}
		if t.kind != nodes {
			return Deployment{Client: client, Flag: " " + t.kind.flag + " " + wording.ShellQuote(withoutPasswords(*u))}, nil
		}
		_ = client.Close()
		d.URLs = append(d.URLs, u.String())
	}
	d.TLSConfig = t.tls
	return d, nil
}

// isInCluster reports whether a server says in time that it belongs to a Cluster. The run reports one that
// does not answer.
func isInCluster(ctx context.Context, client redis.UniversalClient) bool {
	answered := make(chan bool, 1)
	go func() { // ends when the caller closes the client
		answered <- strings.Contains(client.Info(ctx, "cluster").Val(), "cluster_enabled:1")
	}()
	select {
	case is := <-answered:
		return is
	case <-time.After(time.Second):
		return false
	}
}
