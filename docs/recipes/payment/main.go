package main

import (
	"context"
	"database/sql"
	"log"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

const schema = `
CREATE TABLE IF NOT EXISTS payment (id TEXT PRIMARY KEY, amount BIGINT, paid BOOLEAN DEFAULT FALSE, fence BIGINT DEFAULT 0);
INSERT INTO payment (id, amount) VALUES ('41', 250), ('42', 100) ON CONFLICT DO NOTHING;`

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7001"})
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", MaxRetries: distlock.RetryForever})
	if err != nil {
		return err
	}
	defer locker.Close() // before the process exits
	db, err := sql.Open("sqlite3", "file:payments.db")
	if err != nil {
		return err
	}
	if _, err := db.ExecContext(ctx, schema); err != nil {
		return err
	}
	for _, id := range []string{"41", "42"} {
		if err := pay(ctx, locker, db, id, transfer); err != nil {
			return err
		}
	}
	return nil
}

// transfer stands for a request to the bank, with id as its idempotency key.
func transfer(ctx context.Context, id string, amount int64) error {
	log.Printf("transferring %d for payment %s", amount, id)
	return ctx.Err()
}

// pay makes a payment, unless it has been made.
func pay(ctx context.Context, locker *distlock.Locker, db *sql.DB, id string, transfer func(context.Context, string, int64) error) error {
	return locker.Do(ctx, "payment:"+id, func(ctx context.Context) error { // this ctx ends when the lease does
		token := distlock.FromContext(ctx).FencingToken()
		var amount int64
		var paid bool
		err := db.QueryRowContext(ctx, "UPDATE payment SET fence = $1 WHERE id = $2 AND fence <= $1 RETURNING amount, paid",
			token, id).Scan(&amount, &paid)
		if err != nil || paid { // sql.ErrNoRows: a later owner has begun
			return err
		}
		if err := transfer(ctx, id, amount); err != nil {
			return err
		}
		return db.QueryRowContext(ctx, "UPDATE payment SET paid = TRUE WHERE id = $1 AND fence = $2 RETURNING paid",
			id, token).Scan(&paid)
	})
}
