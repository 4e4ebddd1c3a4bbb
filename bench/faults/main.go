// Command faults gives redsync, redislock and distlock the same faults on real redis-server processes,
// and prints what a user of each would see, as the table of docs/comparison.md:
//
//	go -C bench run ./faults
//
// It takes about two minutes. README.md in this folder has the method.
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
	if len(os.Args) > 1 {
		fmt.Fprintln(os.Stderr, "usage: go -C bench run ./faults\nIt takes no arguments, and prints the table of faults.")
		os.Exit(64) // EX_USAGE of sysexits(3)
	}
	if err := printTable(); err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		os.Exit(1)
	}
}

func printTable() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	version := server.Version()
	if version == "" {
		return server.ErrMissing
	}
	fmt.Fprintf(os.Stderr, "%d faults on Redis %s, with %s on %d cores: about two minutes\n",
		len(faults), version, runtime.Version(), runtime.NumCPU())
	t, err := measure(ctx, faults, columns)
	if err != nil {
		return err
	}
	_, err = fmt.Print(t)
	return err
}
