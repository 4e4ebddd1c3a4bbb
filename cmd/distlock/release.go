package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/node"
)

func newRelease() *cli.Command {
	return &cli.Command{
		Name:      "release",
		Usage:     "free a lock whose owner is known to be dead",
		UsageText: "distlock release --node URL [--node URL ...] --key KEY --token TOKEN",
		Description: `It deletes the key on each server where it has the token, which distlock status shows.
The lock of another token stays as it is. Stop the owner first: this does not stop it,
and two processes would do the work. After a success of run --once, it lets the job run
again before the period ends.

Exit codes:
   0    the token does not hold the lock any more
   64   usage: a flag is missing or wrong
   69   unavailable: too few servers answered, or they rejected the request
   75   held: another token holds the lock; nothing was released`,
		Flags:  append(connect.Flags(), &cli.StringFlag{Name: "token", Usage: "the `TOKEN` of the lease to end"}),
		Action: release,
	}
}

// tombstoneTime is how long the servers refuse a late request of the dead owner.
const tombstoneTime = time.Minute

func release(ctx context.Context, cmd *cli.Command) error {
	t, err := connect.ParseWithKey(cmd)
	if err != nil {
		return err
	}
	token := cmd.String("token")
	if token == "" {
		return exit.Usagef("--token is missing: see the token in distlock status")
	}
	conn, err := t.Open()
	if err != nil {
		return err
	}
	defer conn.Close()
	replies, votes := make([]node.Reply, len(conn.Clients)), make([]distlock.Vote, len(conn.Clients))
	call := node.Release(&distlock.Request{
		Key: t.Key, Token: token, TTL: tombstoneTime, NodeTimeout: cmp.Or(t.Config.NodeTimeout, 2*time.Second),
		Abandon: true, Wake: true,
	})
	var requests sync.WaitGroup
	for i, client := range conn.Clients {
		requests.Go(func() {
			n := node.New(client, i, distlock.Config{})
			defer n.Close()
			replies[i] = n.Do(ctx, call)
			votes[i] = n.Vote(replies[i])
		})
	}
	requests.Wait()
	text, err := released(t.Key, replies, votes)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(cmd.Root().Writer, text)
	return err
}

// released returns what the servers' answers mean together.
func released(key string, replies []node.Reply, votes []distlock.Vote) (text string, err error) {
	deleted, free, others := 0, 0, 0
	var lines strings.Builder
	for i, r := range replies {
		switch {
		case r.Outcome == distlock.Granted:
			deleted++
			continue
		case r.Absent:
			free++
			continue
		case r.Outcome == distlock.Refused:
			others++
		}
		lines.WriteString("\n\t" + output.Vote(votes[i]))
	}
	majority := len(replies)/2 + 1
	switch {
	case deleted+free >= majority && deleted == 0:
		return fmt.Sprintf("%q was not locked", key), nil
	case deleted+free >= majority:
		return fmt.Sprintf("released %q on %d of %d servers", key, deleted, len(replies)), nil
	case deleted+free+others >= majority:
		return "", exit.Errorf(exit.Held, "release %q: another token holds it%s", key, lines.String())
	default:
		return "", exit.Errorf(exit.Unavailable, "release %q: too few servers answered%s", key, lines.String())
	}
}
