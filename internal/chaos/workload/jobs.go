package workload

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
)

// maxStartSkew is how much the schedules of the clients differ.
const maxStartSkew = 300 * time.Millisecond

// followSchedule does the worker's part of one Config.Interval.
func (w *worker) followSchedule() {
	interval := w.config.Interval
	if w.number > 1 {
		w.lead(interval, true)
		return
	}
	w.sleep(interval - w.env.Now()%interval + w.between(0, maxStartSkew))
	if w.isRunning() {
		w.once(interval-2*maxStartSkew, true)
	}
}

// once calls Once with the given timeout.
func (w *worker) once(timeout time.Duration, long bool) {
	key, o := w.env.Keys().Job, history.Op{TTL: w.config.Locker.TTL}
	period, opts := w.config.Period, []distlock.Option(nil)
	if w.config.Varied {
		period = w.between(period/16, []time.Duration{period / 4, period / 4, 2 * period}[w.rand.IntN(3)])
		o, opts = w.drawTerms()
	} else {
		opts = w.drawGrace(&o)
	}
	if !long {
		opts = append(opts, distlock.WithWait(w.patience(0, timeout, long)))
	}
	once := w.begin(history.Op{Kind: history.OpOnce, Key: key, Period: period})
	c := w.newCall(o, key)
	defer c.close()
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	_, err := w.locker.Once(ctx, key, once.Period, func(ctx context.Context) error {
		return w.runJob(ctx, c, once.Period, func(l *lease) {
			once.Token = l.token
			long := long || w.oneIn(4) // few calls run the job, and others should meet them
			w.work(l, w.drawJobHold(long), long)
		})
	}, opts...)
	w.end(once, err)
}

// lead calls Lead for at most the given time. A brief leader steps down after one piece of work.
func (w *worker) lead(term time.Duration, long bool) {
	key := w.env.Keys().Leader
	o := history.Op{TTL: w.config.Locker.TTL, Permits: key.Permits}
	opts := w.drawGrace(&o)
	if key.Permits > 0 {
		opts = append(opts, distlock.WithPermits(key.Permits))
	}
	c := w.beginCall(o, key.Name)
	ctx, cancel := context.WithTimeout(c.ctx, term)
	defer cancel()
	c.finish(w.locker.Lead(ctx, key.Name, func(ctx context.Context) error {
		defer c.restart() // after a loss, Lead acquires the lock again
		return w.runJob(ctx, c, 0, func(l *lease) {
			for more := true; more; more = long && ctx.Err() == nil && w.isRunning() {
				w.work(l, w.drawJobHold(long), long)
			}
		})
	}, opts...))
}

// drawJobHold returns how long a piece of a job takes. A long one needs several renewals.
func (w *worker) drawJobHold(long bool) time.Duration {
	if long {
		return w.between(0, 2*w.config.Locker.TTL)
	}
	return w.drawHold(w.config.Locker.TTL, false)
}

var errJob = errors.New("the job failed")

// runJob is the function that Once and Lead run.
func (w *worker) runJob(ctx context.Context, c *call, period time.Duration, work func(*lease)) error {
	l := c.receiveFrom(ctx)
	if l == nil {
		return errJob
	}
	o := l.op(history.OpRun)
	o.Period = period
	o = w.begin(o)
	work(l)
	err := ctx.Err()
	switch {
	case err != nil && w.oneIn(3):
		err = nil // the job did not notice the end of its context
	case w.config.Interval == 0 && w.oneIn(6):
		err = errJob
	}
	w.end(o, err)
	l.expectRelease()
	return err
}
