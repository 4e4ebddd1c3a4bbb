package docs_test

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// update fails unless the statement finds its row.
func update(ctx context.Context, db *sql.DB, statement string, args ...any) error {
	result, err := db.ExecContext(ctx, statement, args...)
	if err != nil {
		return err
	}
	if n, err := result.RowsAffected(); err != nil || n == 0 {
		return errors.Join(errors.New("a later holder has begun, or there is no such row"), err)
	}
	return nil
}

// account returns a database whose account 7 has the columns of fencing.md, and the page's
// statements for each change.
func account(t *testing.T) (*sql.DB, []string) {
	t.Helper()
	db := database(t, "CREATE TABLE account (id INTEGER PRIMARY KEY, balance BIGINT NOT NULL)", "INSERT INTO account VALUES (7, 100)")
	statements := statements(t, manual("fencing.md"))
	require.Len(t, statements, 4)
	_, err := db.Exec(statements[0])
	require.NoError(t, err)
	return db, statements[1:]
}

// database returns a new SQLite database on which the statements have run.
func database(t *testing.T, statements ...string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite3", "file:"+filepath.Join(t.TempDir(), "test.db"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	for _, s := range statements {
		_, err := db.Exec(s)
		require.NoError(t, err, s)
	}
	return db
}

// statements returns the SQL of a page.
func statements(t *testing.T, page string) []string {
	t.Helper()
	var found []string
	for _, b := range blocks(t, page) {
		if b.language == "sql" {
			found = append(found, strings.Split(strings.TrimSuffix(b.text, ";\n"), ";\n")...)
		}
	}
	return found
}

func TestTheDatabaseRefusesALateWrite(t *testing.T) {
	db, statements := account(t)
	open, read, write := statements[0], statements[1], statements[2]
	require.Error(t, update(t.Context(), db, open, 0), "0 is no fencing token")
	require.Error(t, update(t.Context(), db, write, 50, 0))
	require.NoError(t, update(t.Context(), db, open, 33))
	require.NoError(t, update(t.Context(), db, open, 34))
	require.Error(t, update(t.Context(), db, open, 33))
	require.Error(t, update(t.Context(), db, write, 0, 33))
	require.NoError(t, update(t.Context(), db, write, 150, 34))
	var balance int
	require.NoError(t, db.QueryRow(read).Scan(&balance))
	require.Equal(t, 150, balance)
}

// fencedSet writes a fencing token and the given fields to a hash. It fails if the token is 0, or the hash has a larger one.
var fencedSet = redis.NewScript(`
if tonumber(ARGV[1]) <= 0 then
	return redis.error_reply("NOFENCE the writer has no fencing token")
end
if tonumber(redis.call("HGET", KEYS[1], "fence") or 0) > tonumber(ARGV[1]) then
	return redis.error_reply("STALE a later holder has begun")
end
return redis.call("HSET", KEYS[1], "fence", unpack(ARGV))`)

func restock(ctx context.Context, locker *distlock.Locker, client *redis.Client, amount int64) error {
	return locker.Do(ctx, "lock:stock", func(ctx context.Context) error {
		fence := distlock.FromContext(ctx).FencingToken()
		if err := fencedSet.Run(ctx, client, []string{"stock"}, fence).Err(); err != nil { // claims the hash
			return err
		}
		count, err := client.HGet(ctx, "stock", "count").Int64()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		return fencedSet.Run(ctx, client, []string{"stock"}, fence, "count", count+amount).Err()
	})
}

// afterRead is a hook of go-redis that calls the function after each HGET.
type afterRead func()

func (afterRead) DialHook(next redis.DialHook) redis.DialHook { return next }

func (afterRead) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (f afterRead) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "hget" {
			defer f()
		}
		return next(ctx, cmd)
	}
}
