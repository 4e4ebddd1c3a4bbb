package docs_test

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func pay(
	ctx context.Context, locker *distlock.Locker, db *sql.DB, id string, transfer func(context.Context, string, int64) error,
) error {
	return locker.Do(ctx, "payment:"+id, func(ctx context.Context) error { // this ctx is cancelled if the lease is lost
		fence := distlock.FromContext(ctx).FencingToken()
		var amount int64
		var paid bool
		err := db.QueryRowContext(ctx, "UPDATE payment SET fence = $1 WHERE id = $2 AND fence <= $1 AND $1 > 0 RETURNING amount, paid",
			fence, id).Scan(&amount, &paid)
		if err != nil || paid { // sql.ErrNoRows: a later holder has begun, or fence is 0
			return err
		}
		if err := transfer(ctx, id, amount); err != nil {
			return err
		}
		return db.QueryRowContext(ctx, "UPDATE payment SET paid = TRUE WHERE id = $1 AND fence = $2 RETURNING paid",
			id, fence).Scan(&paid)
	}, distlock.WithWait(time.Minute))
}

func payments(t *testing.T) *sql.DB {
	return database(t,
		"CREATE TABLE payment (id TEXT PRIMARY KEY, amount BIGINT, paid BOOLEAN DEFAULT FALSE, fence BIGINT DEFAULT 0)",
		"INSERT INTO payment (id, amount) VALUES ('42', 100)")
}

func TestAPaymentIsMadeOnce(t *testing.T) {
	db, locker := payments(t), newLocker(t, distlock.Config{})
	broken := errors.New("broken")
	fail := func(context.Context, string, int64) error { return broken }
	require.ErrorIs(t, pay(t.Context(), locker, db, "42", fail), broken)
	var sent atomic.Int64
	send := func(ctx context.Context, _ string, amount int64) error { sent.Add(amount); return ctx.Err() }
	results := make(chan error, 4)
	for range cap(results) {
		go func() { results <- pay(t.Context(), locker, db, "42", send) }()
	}
	for range cap(results) {
		require.NoError(t, <-results)
	}
	require.ErrorIs(t, pay(t.Context(), locker, db, "43", send), sql.ErrNoRows)
	require.EqualValues(t, 100, sent.Load())
}

func TestAPausedWorkerPaysNothing(t *testing.T) {
	db := payments(t)
	// While the first worker transfers, it is paused for so long that a second one begins.
	locker, later := newLocker(t, distlock.Config{}), newLocker(t, distlock.Config{})
	sent := 0
	err := pay(t.Context(), locker, db, "42", func(context.Context, string, int64) error {
		return pay(t.Context(), later, db, "42", func(context.Context, string, int64) error { sent++; return nil })
	})
	require.ErrorIs(t, err, sql.ErrNoRows, "its write is refused")
	require.Equal(t, 1, sent)

	_, err = db.Exec("UPDATE payment SET paid = FALSE, fence = fence + 1000000000")
	require.NoError(t, err)
	err = pay(t.Context(), locker, db, "42", func(context.Context, string, int64) error { t.Error("it pays"); return nil })
	require.ErrorIs(t, err, sql.ErrNoRows)
}

func TestAWorkerWithoutAFencingTokenPaysNothing(t *testing.T) {
	locker := newLocker(t, distlock.Config{NoFencing: true})
	err := pay(t.Context(), locker, payments(t), "42", func(context.Context, string, int64) error { t.Error("it pays"); return nil })
	require.ErrorIs(t, err, sql.ErrNoRows)
}
