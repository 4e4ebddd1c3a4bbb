package transport

import (
	"cmp"
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// idleConnections returns how many connections go-redis hands out before it needs a new one, and
// whether its pools have room for that.
func (q *queue) idleConnections() (idle int, room bool) {
	if q.server == nil {
		return 0, true
	}
	stats := q.server.PoolStats()
	if own := stats.PipelineStats; own != nil && q.sender.pipelines {
		idle = int(own.IdleConns)
		if int(own.TotalConns) < cmp.Or(q.server.Options().PipelinePoolSize, redis.DefaultPipelinePoolSize) {
			return idle, true
		}
	}
	return idle + int(stats.IdleConns), int(stats.TotalConns) < q.poolSize() // pipelines spill into the main pool
}

// makeRoom has go-redis drop one idle connection unless it answers in time. It is the last resort
// for pools that are full of connections which may all be dead, and the only use of a timeout other
// than the client's own.
func (q *queue) makeRoom(ctx context.Context, within time.Duration) {
	if q.server.Options().ReadTimeout < 0 { // its connections do not support deadlines
		return
	}
	impatient, ping := q.server.WithTimeout(within), []command{{Cmd: redis.NewCmd(ctx, "ping")}}
	if q.server.PoolStats().IdleConns > 0 {
		_ = impatient.Process(ctx, &ping[0])
	} else {
		execPipeline(ctx, impatient.Pipeline(), ping, nil)
	}
}

// poolSize returns how many connections the main pool may have.
func (q *queue) poolSize() int {
	o := q.server.Options()
	if o.MaxActiveConns > 0 {
		return min(o.PoolSize, o.MaxActiveConns)
	}
	return o.PoolSize
}

// poolIsFull reports whether requests need the main pool, and all its connections are in use.
func (q *queue) poolIsFull() bool {
	if q.server == nil {
		return false
	}
	stats := q.server.PoolStats()
	hasOwnPool := q.sender.pipelines && stats.PipelineStats != nil
	return !hasOwnPool && int(stats.TotalConns-stats.IdleConns) >= q.poolSize()
}
