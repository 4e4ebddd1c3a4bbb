//go:build integration

package situations_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file has the ways in which ordinary operation leaves the conditions of the failover guard.

// addReplica gives master a further replica, and returns it when it is in sync.
func addReplica(t *testing.T, master *redistest.Server) *redistest.Server {
	online := func() int { return strings.Count(fmt.Sprint(master.Do("INFO", "replication")), "state=online") }
	replica, before := redistest.Start(t), online()
	replica.Follow(master)
	master.Await(func() bool { return online() > before })
	return replica
}

// A warningLog has the calls of Trace.Warning.
type warningLog struct {
	mu     sync.Mutex
	events []distlock.Event
}

func (w *warningLog) trace() *distlock.Trace {
	return &distlock.Trace{Warning: func(e distlock.Event) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.events = append(w.events, e)
	}}
}

func (w *warningLog) all() []distlock.Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.events)
}

func TestEachGrantAndExtensionWarnsOfTooManyReplicas(t *testing.T) {
	inParallel(t, []string{"plain", "redlock", "Sentinel"}, func(t *testing.T, kind string) {
		d := startDeployment(t, kind, true)
		master := d.masters[0]
		d.pastTheGuard(t, guardedConfig())
		addReplica(t, master)

		grants := func(opts ...distlock.Option) func(*distlock.Locker) func() error {
			return func(l *distlock.Locker) func() error {
				return func() error { return l.Do(background, "k", noWork, opts...) }
			}
		}
		extends := func(key string, opts ...distlock.Option) func(*distlock.Locker) func() error {
			return func(l *distlock.Locker) func() error {
				h := mustLock(t, l, key, opts...)
				return func() error { return h.Extend(background, 0) }
			}
		}
		calls, logs := make(map[string]func() error), make(map[string]*warningLog)
		for name, prepare := range map[string]func(*distlock.Locker) func() error{
			"lock": grants(), "reader": grants(distlock.WithShared()), "permit": grants(distlock.WithPermits(2)),
			"extension": extends("leader"), "extension of a reader": extends("catalog", distlock.WithShared()),
			"extension without fencing": extends("unfenced"),
			"Once": func(l *distlock.Locker) func() error {
				return func() error { return second(l.Once(background, fmt.Sprint(time.Now().UnixNano()), time.Hour, noWork)) }
			},
		} {
			cfg := guardedConfig()
			logs[name] = new(warningLog)
			cfg.Trace, cfg.NoFencing = logs[name].trace(), strings.HasSuffix(name, "without fencing")
			calls[name] = prepare(d.locker(t, cfg, clientOptions{}))
		}

		master.StartBackup()
		for name, call := range calls {
			require.NoError(t, whenAvailable(call), name)
			require.Empty(t, logs[name].all(), "%s with two replicas and a backup", name)
		}
		redistest.Start(t).Follow(master)
		master.AwaitReplicas(3)
		for name, call := range calls {
			// The other nodes of a quorum may decide a call before this one is asked.
			await(t, name, func() bool { return call() == nil && len(logs[name].all()) > 0 })
			require.NoError(t, whenAvailable(call), name)
			warnings := logs[name].all()
			require.Len(t, warnings, 1, name)
			require.Contains(t, warnings[0].Vote.Server, master.Addr())
			require.Regexp(t, "has 3 replicas.*no majority.*set Config.MinReplicas to 2", warnings[0].Err)
		}
	})
}

func TestAnExtensionNeedsNoPermissionToCountTheReplicas(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, "plain", true)
	h := mustLock(t, d.pastTheGuard(t, guardedConfig()), "leader")
	d.do("ACL", "SETUSER", "default", "-info")
	require.NoError(t, h.Extend(background, 0))
}

// twoGuards returns Lockers with guards of an hour and of five.
func twoGuards(t *testing.T, master *redistest.Server) (short, long *distlock.Locker) {
	cfg := guardedConfig()
	short = newLocker(t, cfg, master.Client())
	cfg.FailoverGuard *= 5
	return short, newLocker(t, cfg, master.Client())
}

// setMarkersAge is ageMarker for any guard.
func setMarkersAge(master *redistest.Server, age time.Duration) {
	fields := strings.Fields(fmt.Sprint(master.Do("GET", marker)))
	master.Do("SET", marker, fmt.Sprint(fields[0], " ", time.Now().Add(-age).UnixMilli(), " ", fields[2]))
}

func TestAllProcessesWaitForTheLongestGuard(t *testing.T) {
	inParallel(t, []string{"asked first", "asked second", "asked without a replica"}, func(t *testing.T, when string) {
		master := redistest.Start(t)
		short, long := twoGuards(t, master)
		if when == "asked without a replica" {
			require.ErrorContains(t, tryOnce(long, "k"), "has 0 of 1 replicas")
		}
		addReplica(t, master)
		switch when {
		case "asked second":
			requireGuarded(t, tryOnce(short, "k"), "locks resume in")
			setMarkersAge(master, time.Hour/2+time.Second)
			require.ErrorContains(t, tryOnce(long, "k"), "locks resume in 4h29m", "the time does not start again")
		case "asked first":
			require.ErrorContains(t, tryOnce(long, "k"), "locks resume in 5h")
		}
		require.ErrorContains(t, tryOnce(short, "k"), "failover guard of 5h0m0s: another process has stored that time")
		setMarkersAge(master, 2*time.Hour+time.Second)
		require.ErrorContains(t, tryOnce(short, "k"), "locks resume in 2h59m")
		setMarkersAge(master, 6*time.Hour)
		require.NoError(t, whenAvailable(func() error { return lockOnce(short, "k") }))

		master.Do("SET", marker, "c0ffee"+fmt.Sprint(master.Do("GET", marker))) // of another master
		requireGuarded(t, tryOnce(short, "k"), "locks resume in 1h0m0s")        // A guard can be lowered.
	})
}

func TestALongerGuardDoesNotStartAFinishedOneAgain(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	addReplica(t, master)
	short, long := twoGuards(t, master)
	requireGuarded(t, tryOnce(short, "k"), "locks resume in")
	ageMarker(t, master, 2*time.Hour+time.Second)
	require.ErrorContains(t, tryOnce(long, "k"), "locks resume in 2h59m")
	require.NoError(t, lockOnce(short, "k"))
}

func TestCheckLengthensNobodysWait(t *testing.T) {
	t.Parallel()
	master, typo := redistest.Start(t), guardedConfig()
	typo.TTL, typo.FailoverGuard, typo.RestartGuard = 30*time.Hour, 30*time.Hour, 30*time.Hour
	short, long := twoGuards(t, master)
	// Other processes wait for the stored guard too, so the test reads the marker itself.
	requireStored := func(cfg distlock.Config, guard time.Duration) (findings string) {
		t.Helper()
		findings = findingsOf(t, cfg, master.Client())
		require.Regexp(t, fmt.Sprintf(`^\w+ \d+ %d$`, guard.Milliseconds()), master.Do("GET", marker))
		return findings
	}
	failOver := func() { master.Do("SET", marker, "c0ffee"+fmt.Sprint(master.Do("GET", marker))) }

	// The master lacks replicas.
	requireStored(typo, 0)
	requireGuarded(t, tryOnce(short, "k"), "has 0 of 1 replicas")
	setMarkersAge(master, time.Minute)
	before := master.Do("GET", marker)
	requireStored(typo, time.Hour)
	require.Equal(t, before, master.Do("GET", marker), "checks must not keep a stored guard alive")

	// The guard is due, and then runs.
	addReplica(t, master)
	master.Do("DEL", marker)
	require.Contains(t, requireStored(typo, 0), "failover guard of 30h0m0s")
	setMarkersAge(master, time.Hour/2+time.Second)
	requireGuarded(t, tryOnce(short, "k"), "locks resume in 29m")
	requireStored(typo, time.Hour)

	// The longest guard of a process still applies to all, also on the next master.
	require.ErrorContains(t, tryOnce(long, "k"), "locks resume in 4h29m")
	for _, cfg := range []distlock.Config{guardedConfig(), typo} {
		requireStored(cfg, 5*time.Hour)
		failOver()
		requireStored(cfg, 5*time.Hour)
	}
	require.Contains(t, requireStored(guardedConfig(), 5*time.Hour), "failover guard of 5h0m0s")

	// The guard is over, and does not pass to the next master.
	setMarkersAge(master, 6*time.Hour)
	requireStored(typo, 5*time.Hour)
	failOver()
	requireStored(typo, 0)

	// The first process comes after its own guard. A later one with a longer guard waits alone.
	setMarkersAge(master, 2*time.Hour+time.Second)
	require.NoError(t, whenAvailable(func() error { return lockOnce(short, "k") }))
	require.ErrorContains(t, tryOnce(long, "k"), "locks resume in 2h59m")
	require.NoError(t, lockOnce(short, "k"))
}

// findingsOf returns what Check says about the server, one finding a line.
func findingsOf(t *testing.T, cfg distlock.Config, client redis.UniversalClient) string {
	var lines []string
	for _, f := range check(t, cfg, client) {
		lines = append(lines, f.String())
	}
	return strings.Join(lines, "\n")
}

func TestCheckKnowsTheConditionsOfTheFailoverGuard(t *testing.T) {
	t.Parallel()
	master, cfg := redistest.Start(t), guardedConfig()
	findings := func() string { return findingsOf(t, cfg, master.Client()) }
	master.StartBackup() // It changes none of the findings.
	require.Regexp(t, "unsafe: .*replicas is 0.*connect more replicas.*first stop it.*the longest TTL", findings())

	redistest.Start(t).Follow(master)
	master.Await(func() bool { return strings.Contains(findings(), "no replica is to spare") })
	require.Regexp(t, "advice: .*working replicas is 1.*add a replica.*first stop it.*the longest TTL", findings())

	redistest.Start(t).Follow(master)
	master.AwaitReplicas(2)
	require.Contains(t, findingsOf(t, patientConfig(), master.Client()), "set Config.MinReplicas to 1 and Config.FailoverGuard to")
	master.Await(func() bool { return !strings.Contains(findings(), "to spare") })
	found := findings()
	require.Regexp(t, "advice: .*locks resume in", found)
	require.Regexp(t, "advice: .*a failover may lose completion records of Once", found)
	require.NotRegexp(t, "locks that are held|no majority|:0:|priority is", found)
	setMarkersAge(master, 2*time.Hour)
	require.NotContains(t, findings(), "locks resume")

	master.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-info")
	restricted := redis.NewClient(&redis.Options{Addr: master.Addr(), Username: "app", Password: "secret"})
	defer restricted.Close()
	require.Regexp(t, `unsafe: .*\+info`, findingsOf(t, cfg, restricted))

	redistest.Start(t).Follow(master)
	master.AwaitReplicas(3)
	require.Regexp(t, "risky: .*no majority.*set Config.MinReplicas to 2", findings())
}

func TestCheckTakesAHungReplicaForNoSpare(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	addReplica(t, master)
	freeze(t, addReplica(t, master))
	await(t, "the finding", func() bool {
		return strings.Contains(findingsOf(t, guardedConfig(), master.Client()), "repair the one that hangs")
	})
}

func TestCheckKnowsWhichPrioritiesVoidTheFailoverGuard(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	addReplica(t, master)
	replica := addReplica(t, master)
	for server, whose := range map[*redistest.Server]string{master: "", replica: " on its replica " + replica.Addr()} {
		for _, priority := range []int{0, 101} {
			server.Do("CONFIG", "SET", "replica-priority", priority)
			want := fmt.Sprintf("risky: %s: replica-priority is %d%s:", master.Addr(), priority, whose)
			await(t, want, func() bool { return strings.Contains(findingsOf(t, guardedConfig(), master.Client()), want) })
			require.NotContains(t, findingsOf(t, patientConfig(), master.Client()), "priority")
		}
		for _, priority := range []int{1, 100} {
			server.Do("CONFIG", "SET", "replica-priority", priority)
			require.NotContains(t, findingsOf(t, guardedConfig(), master.Client()), "priority is")
		}
	}
}
