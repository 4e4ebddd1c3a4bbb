package server

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/rig/redisserver"
)

// healthySettings undo all conditions that Refuse sets.
var healthySettings = [][]any{
	{"CONFIG", "SET", "maxmemory", "0"},
	{"CONFIG", "SET", "save", ""},
	{"CONFIG", "SET", "requirepass", ""},
	{"ACL", "SETUSER", "default", "on", "nopass", "+@all"},
	{"REPLICAOF", "NO", "ONE"},
}

// Refuse configures the server so that it is in the condition c.
func (p *Process) Refuse(ctx context.Context, c Refusal) (func(string) string, error) {
	client := p.Admin()
	settings := healthySettings
	switch c {
	case ReadOnly:
		follow, err := p.followNobody()
		if err != nil {
			return nil, err
		}
		settings = append(settings[:len(settings)-1:len(settings)-1], follow)
	case OOM:
		settings = append(settings[:len(settings):len(settings)], []any{"CONFIG", "SET", "maxmemory", "1"})
	case Misconf: // enable snapshots, and let one fail
		settings = append(settings[:len(settings):len(settings)], []any{"CONFIG", "SET", "save", "86400 1000000000"})
	case NoAuth:
		settings = append(settings[:len(settings):len(settings)], []any{"CONFIG", "SET", "requirepass", "not yours"})
	case NoPerm:
		settings = append(settings[:len(settings):len(settings)],
			[]any{"ACL", "SETUSER", "default", "-eval", "-evalsha", "-script"})
	case None, Loading:
	}
	for _, command := range settings {
		if err := client.Do(ctx, command...).Err(); err != nil {
			return nil, fmt.Errorf("%v: %w", command, err)
		}
	}
	switch c {
	case Misconf:
		return nil, failSnapshot(ctx, client)
	case Loading: // no server can be kept in this state
		return answers(c), nil
	}
	return nil, nil
}

// followNobody returns the command that makes the server a replica. It keeps its data, because its master never answers.
func (p *Process) followNobody() (command []any, err error) {
	if p.absentMaster == nil {
		if p.absentMaster, err = redisserver.ReservePort(); err != nil {
			return nil, err
		}
	}
	return []any{"REPLICAOF", "127.0.0.1", p.absentMaster.Number}, nil
}

// Promote implements [Server]. The promotion is Redis's own, but the uptime shows that the server has just started.
func (p *Process) Promote(ctx context.Context) error {
	follow, err := p.followNobody()
	if err != nil {
		return err
	}
	if err := p.Admin().Do(ctx, follow...).Err(); err != nil {
		return err
	}
	return p.Admin().Do(ctx, "REPLICAOF", "NO", "ONE").Err()
}

// failSnapshot starts a snapshot and waits until it has failed.
func failSnapshot(ctx context.Context, client *redis.Client) error {
	for {
		info, err := client.Info(ctx, "persistence").Result()
		switch {
		case err != nil:
			return err
		case strings.Contains(info, "rdb_last_bgsave_status:err"):
			return nil
		case strings.Contains(info, "rdb_bgsave_in_progress:0"):
			// It is refused during a rewrite of the append-only file, so retry.
			_ = client.Do(ctx, "BGSAVE").Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
}
