package logs

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/clock"
)

const (
	seriesGap   = 30 * time.Second // without a loss ends a series
	sumInterval = 15 * time.Second
	keysInASum  = 10
)

// A lossLog logs lost leases. One outage can end thousands of them, so it sums up all but the first of a series.
type lossLog struct {
	writer
	pace

	mu       sync.Mutex
	inSeries int
	lostAt   clock.Instant // the latest loss
	sum      *lossSum      // what a timer will log, or nil
}

type lossSum struct {
	count int
	keys  []string
	err   error // of the first loss
}

func (l *lossLog) lost(e distlock.Event) { l.write(e.Context, l.add(e)) }

func (l *lossLog) add(e distlock.Event) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	if clock.Since(l.lostAt) >= seriesGap {
		l.inSeries = 0
	}
	l.lostAt = clock.Now()
	if l.inSeries < l.singleLosses {
		l.inSeries++
		return newRecord(slog.LevelError, "lease lost", slog.String("key", keyOf(e)), slog.Int64("fencing_token", e.FencingToken), errorAttr(e.Err))
	}
	if l.sum == nil {
		l.sum = &lossSum{err: e.Err}
		time.AfterFunc(sumInterval, func() { l.write(context.Background(), l.takeSum()) })
	}
	if l.sum.count++; len(l.sum.keys) < keysInASum {
		l.sum.keys = append(l.sum.keys, keyOf(e))
	}
	return nil
}

func (l *lossLog) takeSum() *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := l.sum
	l.sum = nil
	return newRecord(slog.LevelError, "more leases lost", slog.Int("count", sum.count), slog.Any("keys", sum.keys), errorAttr(sum.err))
}
