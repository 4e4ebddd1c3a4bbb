package main

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

func newRelease() *cli.Command {
	return &cli.Command{
		Name:  "release",
		Usage: "free a lock whose holder is known to be dead",
		UsageText: `Example:
  distlock release --node redis.example.com:6379 --key nightly-report \
      --token web-7/22a0bd00-d15c-4bd1-a50e-989b2375f64d

Usage:
  distlock release --node URL --key KEY --token TOKEN [options]

Stop the holder first, or it keeps working alongside the next holder.`,
		Description: `release deletes the key on each server where the key has that token. If the key
is a completion record of run --once, the job can then run again before its
period ends. With the token of a permit or of a reader, only that lease ends.

Exit codes:
  0   the token no longer holds the lock
  64  usage: a flag is missing or wrong
  69  unavailable: too few servers answered, or they rejected the request
  75  held: another token holds the lock; nothing was released

See also:
  distlock help connecting  addresses, passwords and TLS`,
		Flags:  append(connect.Flags(), &cli.StringFlag{Name: "token", Usage: "the holder's `TOKEN`, which distlock status shows"}),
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
		return exit.Usagef("--token is missing: stop the lock's holder first, then give the token that distlock status " +
			"shows, or that a waiting process has logged")
	}
	conn, err := openWithoutLease(t)
	if err != nil {
		return err
	}
	defer conn.Close()
	// As with Resume, another process has made the token.
	req := backend.ReleaseRequest{Limits: t.Limits(), Key: t.Key, Token: token, TTL: tombstoneTime, Abandon: true, Resume: true, Wake: true}
	votes, deleted := releaseOnAll(ctx, conn.Clients, req)
	key := output.QuoteAlways(t.Key)
	what := key
	if owner.IsShared(token) {
		what = "one reader of " + key
	} else if deleted == 0 && verdictOf(votes) != backend.Unanswered { // it may be the token of another permit
		for _, p := range surveyPermits(ctx, conn, t).held {
			if p.Token == token {
				req.Key, req.PermitOf = scripts.PermitKey(t.Key, p.Permit), t.Key
				what = fmt.Sprintf("permit %d of %s", p.Permit, key)
				votes, deleted = releaseOnAll(ctx, conn.Clients, req)
			}
		}
	}
	words := output.GlossaryOf(cmd)
	for i, v := range votes {
		votes[i].Err = reword.Error(v.Err, words)
	}
	verdict := verdictOf(votes)
	if verdict == backend.Agreed && deleted == 0 {
		warnOfPattern(cmd, "key")
	}
	switch {
	case verdict == backend.Denied:
		warnOfPattern(cmd, "token")
		return exit.Errorf(exit.Held, "release %s: another token holds it%s", key, output.FailedVotes(votes))
	case verdict != backend.Agreed && len(votes) == 1:
		return exit.Errorf(exit.Unavailable, "release %s: Redis is unavailable, or has rejected the request%s",
			key, output.FailedVotes(votes))
	case verdict != backend.Agreed:
		return exit.Errorf(exit.Unavailable, "release %s: too few servers answered, or they rejected the request%s",
			key, output.FailedVotes(votes))
	case deleted == 0 && owner.IsShared(token):
		_, err = fmt.Fprintf(cmd.Root().Writer, "%s had no reader with that token\n", key)
	case deleted == 0:
		_, err = fmt.Fprintf(cmd.Root().Writer, "%s was not locked\n", key)
	default:
		_, err = fmt.Fprintf(cmd.Root().Writer, "released %s on %d of %d servers\n", what, deleted, len(votes))
	}
	return err
}

// releaseOnAll sends the release to all servers and waits for them. A vote is Granted if the token has
// no lease afterwards and no other token is in its place; deleted counts the servers that had it.
func releaseOnAll(
	ctx context.Context, clients []connect.Client, req backend.ReleaseRequest,
) (votes []distlock.Vote, deleted int) {
	for _, a := range connect.AskAll(ctx, clients, node.Release(&req)) {
		switch {
		case a.Outcome == backend.Granted:
			deleted++
		case a.Absent:
			a.Vote.Outcome = distlock.Granted
		}
		votes = append(votes, a.Vote)
	}
	return votes, deleted
}
