package logs

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
)

const dataReminderInterval = 5 * time.Minute

// A dataLog logs a key that has a program's data. A standby would wait for that lock for ever, as for a healthy leader.
type dataLog struct {
	writer

	mu  sync.Mutex
	due clock.Instant // of the next record, whichever key it is about
}

func (l *dataLog) attempted(e distlock.Event) {
	if errors.Is(e.Err, health.ErrNeverExpires) && l.claimRecord() {
		l.write(e.Context, newRecord(slog.LevelError, "a key is no lock", slog.String("key", keyOf(e)), errorAttr(e.Err)))
	}
}

func (l *dataLog) claimRecord() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := clock.Now()
	if now.Before(l.due) {
		return false
	}
	l.due = now.Add(dataReminderInterval)
	return true
}
