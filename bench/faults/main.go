// Command faults gives redsync, redislock and distlock the same faults on real redis-server processes,
// and prints what a user of each would see, as the table of docs/comparison.md:
//
//	go -C bench run ./faults
//
// It takes about two minutes. With arguments, it plays only the faults whose names contain one of them:
//
//	go -C bench run ./faults contested rolling
//
// README.md in this folder has the method.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/bench/internal/server"
)

func main() {
	logging.Disable() // go-redis would log each connection that a fault breaks
	serveIfWorker()
	rows, err := faultsNamed(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		fmt.Fprintln(os.Stderr, "usage: go -C bench run ./faults [TEXT...]\nIt prints the table of faults, or the rows whose names contain a TEXT.")
		os.Exit(64) // EX_USAGE of sysexits(3)
	}
	if err := printTable(rows); err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		os.Exit(1)
	}
}

func printTable(rows []fault) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	version := server.Version()
	if version == "" {
		return server.ErrMissing
	}
	fmt.Fprintf(os.Stderr, "%d faults on Redis %s, with %s on %d cores: up to about two minutes\n",
		len(rows), version, runtime.Version(), runtime.NumCPU())
	t, err := measure(ctx, rows, columns)
	if err != nil {
		return err
	}
	_, err = fmt.Print(t)
	return err
}
