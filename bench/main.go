// Command bench compares the library with redsync, redislock, rueidislock and minimal reference
// implementations. It starts its own redis-server processes and writes a report with figures:
//
//	go -C bench run .            a complete run, into bench/report-full
//	go -C bench run . --update   the same, and refreshes bench/report
//	go -C bench run . --quick    a short run, into bench/report-part
//	go -C bench run . --list     lists the workloads
//
// Only bench/report is committed. It has the summary, three figures and the results of one complete run.
//
// It is a separate module, so that users of the library do not depend on its peers.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/server"
)

func main() {
	server.Relay()
	contest.Caller()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the program at once
	os.Exit(execute(ctx, os.Args, os.Stdout, os.Stderr))
}

// Exit codes.
const (
	exitFailed      = 1
	exitUsage       = 64  // EX_USAGE of sysexits(3)
	exitInterrupted = 130 // as in a shell
)

// execute runs the program and returns the exit code.
func execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	logging.Disable() // go-redis would log each timeout on a node that a workload suspends
	root := newCommand()
	root.Writer, root.ErrWriter = stdout, stderr
	err := root.Run(ctx, args)
	if err == nil {
		return 0
	}
	_, _ = fmt.Fprintf(stderr, "bench: %v\n", err)
	return codeOf(err)
}
