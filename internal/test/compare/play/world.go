package play

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
)

const ms = time.Millisecond

var background = context.Background()

// A world is one play of a situation. It measures the figures.
type world struct {
	setting      setting
	roundTrips   []time.Duration
	servers      []*server
	episodes     []episode     // of the trouble
	begins, ends time.Time     // from the first episode to the last
	renewal      time.Duration // the documented time between two renewals
	scriptTime   time.Duration // of a slow server
	loginSteps   int           // how often a login waits behind the scripts of a slow server
	slowKey      string        // a pipeline with a key that contains it takes slowShardDelay, as behind a proxy
	running      sync.WaitGroup

	mu        sync.Mutex
	random    *rand.ChaCha8
	processes []*process
	figures   compare.Figures
	samples   map[compare.Figure]float64 // how many values each average has
	renewedAt map[string]time.Time       // of each lease that is held, by its token
}

// An episode is a time in which the trouble lasts without a break.
type episode struct{ begins, ends time.Time }

// recurring is the length of a trouble that comes back. It shows backoffs and budgets that a recovery does not reset.
const recurring = "recurring"

// episodesOf returns the episodes of a trouble of the given length, stretched by a factor.
func episodesOf(length string, begins time.Time, factor float64) (episodes []episode) {
	const calm = 2500 * ms
	if length == recurring {
		length = "0.3s 0.7s 0.3s 35s 35s 0.7s 0.3s"
	}
	for text := range strings.FieldsSeq(length) {
		ends := begins.Add(time.Duration(float64(must(time.ParseDuration(text))) * factor))
		episodes, begins = append(episodes, episode{begins, ends}), ends.Add(calm)
	}
	return episodes
}

// latestEpisode returns the episode that has begun last, or the zero value.
func (w *world) latestEpisode() (latest episode) {
	for _, e := range w.episodes {
		if time.Since(e.begins) >= 0 {
			latest = e
		}
	}
	return latest
}

// Round plays one round. Both builds get the same random numbers in it.
func Round(s compare.Situation, round int) compare.Figures {
	return newWorld(s, round).run(programOf(s))
}

func (w *world) run(program func(*world)) compare.Figures {
	uuid.SetRand(w)
	w.running.Go(w.countOrphans)
	program(w)
	w.running.Wait()
	for _, p := range w.processes {
		w.running.Go(p.exit)
	}
	w.running.Wait()
	time.Sleep(time.Minute) // for go-redis's last dials
	return w.figures
}

func newWorld(s compare.Situation, round int) *world {
	w := &world{
		setting: settings[s[compare.Setting]], roundTrips: deployments[s[compare.Deployment]], scriptTime: 40 * ms,
		random:  rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, s, round))),
		samples: make(map[compare.Figure]float64), renewedAt: make(map[string]time.Time),
		figures: compare.Figures{
			compare.Successes: 0, compare.Failures: 0, compare.WrongErrors: 0, compare.LostLeases: 0, compare.Orphans: 0,
			compare.ErrorReplies: 0, compare.LeadersGone: 0, compare.LostSuccesses: 0, compare.ClientFailures: 0,
			compare.Questions: 0,
		},
	}
	w.setting.Trace = &distlock.Trace{Acquired: w.onAcquired, Extended: w.onExtended, Ended: w.onEnded}
	if s[compare.Trouble] == lagging || s[compare.Trouble] == lateReplica {
		w.setting.MinReplicas = 1
	}
	// The trouble begins just before the second renewal of a lease from the start of the play. Its length
	// varies, so that no build wins only because one of its retries falls on the end.
	w.renewal = w.setting.renewal()
	random := rand.New(w.random)
	w.begins = time.Now().Add(2*w.renewal - time.Duration(random.Int64N(int64(400*ms))))
	w.episodes = episodesOf(s[compare.Length], w.begins, 0.85+0.3*random.Float64())
	w.ends = w.episodes[len(w.episodes)-1].ends
	for i := range w.roundTrips {
		var delay time.Duration
		if s[compare.Trouble] == flush {
			delay = time.Duration(i) * time.Second // A renewal comes between the first two, and should repair the first.
		}
		w.servers = append(w.servers, newServer(w, troubleOf(s, i, len(w.roundTrips)), delay))
	}
	return w
}

// troubleOf returns the trouble of the i-th of n nodes. A lone node is always struck. With "last-empty",
// "last-restarted" and "last-hung", the trouble strikes a minority, and the last node has another one, so the minority is needed.
func troubleOf(s compare.Situation, i, n int) string {
	switch struck := s[compare.Struck]; {
	case i < max(n/2, 1), struck == "majority" && i == n/2, struck == "all":
		return s[compare.Trouble]
	case i == n-1 && struck == "last-empty":
		return flush
	case i == n-1 && struck == "last-restarted":
		return reboot
	case i == n-1 && struck == "last-hung":
		return hang
	}
	return none
}

// Read gives the library the random bits of its tokens, from which it also takes its jitter.
func (w *world) Read(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.Read(b)
}

// add adds n to a figure, and returns the sum.
func (w *world) add(f compare.Figure, n float64) float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.figures[f] += n
	return w.figures[f]
}

func (w *world) longest(f compare.Figure, d time.Duration) { w.atLeast(f, d.Seconds()) }

func (w *world) atLeast(f compare.Figure, value float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.figures[f] = max(w.figures[f], value)
}

func (w *world) average(f compare.Figure, d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.samples[f]++
	w.figures[f] += (d.Seconds() - w.figures[f]) / w.samples[f]
}

// call measures a call of the library, and reports whether it has succeeded.
func (w *world) call(f func() error) bool {
	began := time.Now()
	err := f()
	w.longest(compare.LongestCall, time.Since(began))
	w.average(compare.MeanCall, time.Since(began))
	if err == nil {
		w.add(compare.Successes, 1)
		return true
	}
	w.average(compare.MeanFailure, time.Since(began))
	if w.add(compare.Failures, 1); !w.hasRightSentinel(err) {
		w.add(compare.WrongErrors, 1)
	}
	return false
}

// hasRightSentinel reports whether a program can tell from err what has happened.
func (w *world) hasRightSentinel(err error) bool {
	if errors.Is(err, distlock.ErrRejected) {
		return w.servers[0].trouble == denied
	}
	failed, is := errors.AsType[*distlock.AcquisitionError](err)
	if !is {
		return true
	}
	return errors.Is(err, distlock.ErrUnavailable) || errors.Is(err, distlock.ErrHeld) && !strings.HasPrefix(failed.Key, ownKeys)
}

func (w *world) onAcquired(e distlock.Event) {
	if !strings.HasPrefix(e.Key, surplusKeys) {
		w.average(compare.MeanGrant, e.Elapsed)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.renewedAt[e.Token] = time.Now()
	// A call that begins much later shows when the program wants a lock, and not when it can get one.
	if _, has := w.figures[compare.NextGrant]; !has && time.Since(w.ends) >= 0 && time.Since(w.ends)-e.Elapsed < 300*ms {
		w.figures[compare.NextGrant] = time.Since(w.ends).Seconds()
	}
}

func (w *world) onExtended(e distlock.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, isHeld := w.renewedAt[e.Token]; isHeld && e.Err == nil {
		w.noteIfOverdue(compare.NextRenewal, e.Token)
		w.renewedAt[e.Token] = time.Now()
	}
}

func (w *world) onEnded(e distlock.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Err != nil {
		w.figures[compare.LostLeases]++
		w.noteIfOverdue(compare.LossSignal, e.Token)
	}
	delete(w.renewedAt, e.Token)
}

// noteIfOverdue records the time since the trouble, if the lease was due for a renewal at its end. w.mu must be held.
func (w *world) noteIfOverdue(f compare.Figure, token string) {
	if time.Since(w.ends) >= 0 && w.ends.Sub(w.renewedAt[token]) > w.renewal {
		w.figures[f] = max(w.figures[f], time.Since(w.ends).Seconds())
	}
}

// countOrphans adds up for how long, after the trouble, a majority of the nodes has locks that nobody
// holds. A lock must be seen twice, because a grant or a release may be on its way.
func (w *world) countOrphans() {
	time.Sleep(time.Until(w.ends))
	var before map[string]int
	for _, interval := range []time.Duration{500 * ms, 500 * ms, time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second} {
		time.Sleep(interval)
		nodes := make(map[string]int)
		for _, s := range w.servers {
			for _, key := range s.keys() {
				if !strings.HasPrefix(key.Name, "{") && uuid.Validate(key.Value) == nil {
					nodes[key.Value]++
				}
			}
		}
		w.mu.Lock()
		for token, n := range nodes {
			if _, isHeld := w.renewedAt[token]; isHeld {
				delete(nodes, token)
			} else if min(n, before[token]) > len(w.servers)/2 {
				w.figures[compare.Orphans] += interval.Seconds()
			}
		}
		w.mu.Unlock()
		before = nodes
	}
}

// sleep reports whether d has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
