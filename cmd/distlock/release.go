package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/majority"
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
	votes, deleted := releaseOnAll(ctx, conn.Clients, &distlock.Request{
		Key: t.Key, Token: token, TTL: tombstoneTime, NodeTimeout: t.Config.NodeTimeout, Abandon: true, Wake: true,
	})
	switch verdict := majority.Verdict(votes); {
	case verdict == distlock.Denied:
		return exit.Errorf(exit.Held, "release %q: another token holds it%s", t.Key, output.FailedVotes(votes))
	case verdict != distlock.Agreed:
		return exit.Errorf(exit.Unavailable, "release %q: too few servers answered%s", t.Key, output.FailedVotes(votes))
	case deleted == 0:
		_, err = fmt.Fprintf(cmd.Root().Writer, "%q was not locked\n", t.Key)
	default:
		_, err = fmt.Fprintf(cmd.Root().Writer, "released %q on %d of %d servers\n", t.Key, deleted, len(votes))
	}
	return err
}

// releaseOnAll sends the release to all servers and waits for them. A vote is Granted if the key is
// free afterwards; deleted counts the servers that had it.
func releaseOnAll(ctx context.Context, clients []redis.UniversalClient, req *distlock.Request) (votes []distlock.Vote, deleted int) {
	votes = make([]distlock.Vote, len(clients))
	call := node.Release(req)
	var count atomic.Int64
	var requests sync.WaitGroup
	for i, client := range clients {
		requests.Go(func() {
			n := node.New(client, i, distlock.Config{})
			defer n.Close()
			reply := n.Do(ctx, call)
			switch {
			case reply.Outcome == distlock.Granted:
				count.Add(1)
			case reply.Absent:
				reply.Outcome = distlock.Granted
			}
			votes[i] = n.Vote(reply)
		})
	}
	requests.Wait()
	return votes, int(count.Load())
}
