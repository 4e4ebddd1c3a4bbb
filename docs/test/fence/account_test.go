package account_test

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/redlock"
)

func TestTheDatabaseRefusesStaleWrites(t *testing.T) {
	db := openDatabase(t)
	cluster, recorder := chaos.Embedded(t, 3), chaos.NewRecorder()
	chaos.StartNemesis(t, cluster, recorder, chaos.NemesisOptions{})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var workers sync.WaitGroup
	for _, name := range []string{"web-1", "web-2", "web-3"} {
		cfg := distlock.Config{TTL: time.Second, Trace: recorder.Trace(name)}
		locker, err := redlock.New(cluster.Dial(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer locker.Close()
		write := func(held context.Context, statement string, args ...any) error {
			return recorder.Write(held, name, "account", func(ctx context.Context) error {
				return update(ctx, db, statement, args...)
			})
		}
		workers.Go(func() {
			for ctx.Err() == nil { // under faults, errors are expected
				_ = locker.Do(ctx, "account", func(held context.Context) error {
					defer recorder.Section(name, "account")()
					return deposit(held, db, write, distlock.FromContext(held).FencingToken())
				})
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
	workers.Wait()
	chaos.Verify(t, recorder)
}

// deposit stands for your work. In production, its write function is update with db.
func deposit(ctx context.Context, db *sql.DB, write func(context.Context, string, ...any) error, fence int64) error {
	err := write(ctx, "UPDATE account SET fence = $1 WHERE id = 7 AND fence <= $1 AND $1 > 0", fence)
	if err != nil {
		return err
	}
	var balance int64
	if err := db.QueryRowContext(ctx, "SELECT balance FROM account WHERE id = 7").Scan(&balance); err != nil {
		return err
	}
	return write(ctx, "UPDATE account SET balance = $1 WHERE id = 7 AND fence = $2 AND fence > 0", balance+10, fence)
}

// update fails unless the statement finds its row.
func update(ctx context.Context, db *sql.DB, statement string, args ...any) error {
	result, err := db.ExecContext(ctx, statement, args...)
	if err != nil {
		return err
	}
	if n, err := result.RowsAffected(); err != nil || n == 0 {
		return errors.Join(errors.New("a later holder has begun, or the token is 0"), err)
	}
	return nil
}

// openDatabase returns a new SQLite database. Use the database that your program has.
func openDatabase(t *testing.T) *sql.DB {
	const noDiskWaits = "?_pragma=busy_timeout(10000)&_pragma=synchronous(off)&_pragma=journal_mode(memory)"
	db, err := sql.Open("sqlite3", "file:"+filepath.Join(t.TempDir(), "test.db")+noDiskWaits)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(`CREATE TABLE account (id INTEGER PRIMARY KEY, balance BIGINT NOT NULL, fence BIGINT NOT NULL DEFAULT 0);
		INSERT INTO account (id, balance) VALUES (7, 0)`)
	if err != nil {
		t.Fatal(err)
	}
	return db
}

func init() { logging.Disable() } // go-redis logs each failed connection
