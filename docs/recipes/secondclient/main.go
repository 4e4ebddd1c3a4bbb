package main

import (
	"context"
	"log"

	"github.com/gomodule/redigo/redis"
	goredis "github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

const url = "redis://127.0.0.1:7001/0"

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	conn, err := redis.DialURL(url) // the program's own client stays as it is
	if err != nil {
		return err
	}
	defer conn.Close()

	options, err := goredis.ParseURL(url)
	if err != nil {
		return err
	}
	client := goredis.NewClient(options) // only for the locks
	defer client.Close()
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:"})
	if err != nil {
		return err
	}
	defer locker.Close()

	return locker.Do(ctx, "export", func(ctx context.Context) error {
		number, err := redis.Int(redis.DoContext(conn, ctx, "INCR", "exports"))
		if err == nil {
			log.Printf("writing export %d", number)
		}
		return err
	})
}
