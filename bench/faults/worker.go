package main

import (
	"io"
	"net/rpc"
	"os"
	"os/exec"
	"time"

	"github.com/lilith/distlock/bench/internal/server"
	"github.com/lilith/distlock/internal/rig/child"
)

// A worker is a process that uses a lock, as the trial sees it. It runs a [Program].
type worker struct {
	trial   *trial
	process *child.Process
	calls   *rpc.Client
	links   []*link // to each master
}

// pipes joins a process's standard input and output.
type pipes struct {
	io.Reader
	io.WriteCloser
}

// startWorker returns nil if the trial has failed.
func (t *trial) startWorker(job Job, masters []*server.Server) *worker {
	w := &worker{trial: t}
	for _, master := range masters {
		l := t.startLink(master)
		if l == nil {
			return nil
		}
		w.links, job.Addrs = append(w.links, l), append(job.Addrs, l.addr())
	}
	if !t.check(w.start()) {
		return nil
	}
	w.call("Open", job)
	return w
}

func (w *worker) start() error {
	program, err := server.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(program)
	output, stdout := io.Pipe()
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), workerVariable+"=1"), stdout, os.Stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	child.Detach(cmd)
	w.process, err = child.Start(cmd, func() { _ = stdout.CloseWithError(cmd.Wait()) })
	if err != nil {
		return err
	}
	w.calls = rpc.NewClient(pipes{output, input})
	w.trial.cleanUp = append(w.trial.cleanUp, w.process.Kill)
	return nil
}

// call calls a method of the Program, whose error fails the trial.
func (w *worker) call(method string, args any) Reply {
	if w.trial.ctx.Err() != nil {
		return Reply{} // an earlier step has failed, or still runs
	}
	var reply Reply
	select {
	case done := <-w.calls.Go("Program."+method, args, &reply, nil).Done:
		w.trial.check(done.Error)
		return reply
	case <-w.trial.ctx.Done():
		return Reply{}
	}
}

func (w *worker) lock(key string, wait time.Duration) (at time.Time, granted bool) {
	r := w.call("Lock", Request{key, wait})
	return r.At, r.OK
}

func (w *worker) work(d time.Duration) (stopped time.Time, lost bool) {
	r := w.call("Work", d)
	return r.At, !r.OK
}

func (w *worker) unlock() (released bool) { return w.call("Unlock", true).OK }

func (w *worker) hold(keys []string) { w.call("Hold", keys) }

func (w *worker) countLost() int { return w.call("CountLost", true).Count }

func (w *worker) serve(calls int) (failed int) { return w.call("Serve", calls).Count }

func (w *worker) claim() { w.call("Claim", true) }

func (w *worker) write() (accepted bool) { return w.call("Write", true).OK }

func (w *worker) fillPools(connections int) { w.call("FillPools", connections) }
