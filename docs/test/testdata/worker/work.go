package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// This file is the leader's work in both Deployments of kubernetes.md. It also replaces examples/service/work.go.

func ship(context.Context, uint64) error { return nil }
func report(context.Context) error       { return nil }

// dispatch needs some time to stop, and does not stop while its pod has the fault "stuck". The fault "hung"
// stands for a deadlock.
func dispatch(ctx context.Context, progress func()) error {
	if err := record("begin"); err != nil {
		return err
	}
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		hangIfTold()
		progress()
	}
	for time.Sleep(200 * time.Millisecond); hasFault("stuck"); {
		time.Sleep(10 * time.Millisecond)
	}
	return record("end")
}

// record appends to the journal that all pods share.
func record(event string) error {
	journal, err := os.OpenFile(filepath.Join(os.Getenv("TEST_DIR"), "journal"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer journal.Close()
	_, err = fmt.Fprintln(journal, event, os.Getenv("TEST_POD"))
	return err
}

func hangIfTold() {
	for hasFault("hung") {
		time.Sleep(time.Hour)
	}
}

func hasFault(name string) bool {
	_, err := os.Stat(filepath.Join(os.Getenv("TEST_DIR"), os.Getenv("TEST_POD")+"."+name))
	return err == nil
}
