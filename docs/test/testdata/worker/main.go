// Command worker is a program that knows nothing of locks, and has a probe of its own.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	http.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		hangIfTold()
		if hasFault("unhealthy") {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	go func() { log.Fatal(http.ListenAndServe(os.Getenv("TEST_ADDR"), nil)) }()
	if err := dispatch(ctx, func() {}); err != nil {
		log.Print(err)
	}
}
