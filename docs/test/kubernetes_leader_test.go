//go:build integration && unix

package docs_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/lilith/distlock/internal/test/tier"
)

const podPassword = "secret"

// A leaderRecipe is one of the Deployments of kubernetes.md.
type leaderRecipe struct {
	manifest, key string
	isRun         bool // of distlock run
	hasRealPace   bool // see podSpec
	bin           string
}

// shortGrace and three times that as the TTL keep the tests short.
const shortGrace = 3 * time.Second

func TestTheLeadersOfKubernetes(t *testing.T) {
	t.Parallel()
	service, run := leaderRecipes(t)
	playAll(t, map[string]func(*testing.T){
		"the check passes":                          service.playCheck,
		"a stuck service exits":                     service.playStuckService,
		"a stuck program is killed":                 run.playStuckProgram,
		"an unhealthy program fails its own probe":  run.playUnhealthyProgram,
		"a rolling update of the service completes": service.playRollingUpdate,
		"a rolling update of the program completes": run.playRollingUpdate,
		"a service on a replica is not ready":       service.playWrongServer,
		"a run on a replica is not ready":           run.playWrongServer,
		"an outage fails no probe of the service":   service.playOutage,
		"an outage fails no probe of distlock run":  run.playOutage,
	})
}

func leaderRecipes(t *testing.T) (service, run leaderRecipe) {
	tier.RequireRedis(t)
	bin, manifests := buildImages(t), yamlBlocks(t, "kubernetes.md")
	return leaderRecipe{manifest: manifests[0], key: "myapp:dispatcher", bin: bin},
		leaderRecipe{manifest: manifests[1], key: "myapp:worker", bin: bin, isRun: true}
}

// playAll does not take the few slots of t.Parallel, because the plays mostly wait.
func playAll(t *testing.T, plays map[string]func(*testing.T)) {
	var playing sync.WaitGroup
	for name, play := range plays {
		playing.Go(func() { t.Run(name, play) })
	}
	playing.Wait()
}

func yamlBlocks(t *testing.T, page string) (texts []string) {
	for _, b := range blocks(t, manual(page)) {
		if b.language == "yaml" {
			texts = append(texts, b.text)
		}
	}
	return texts
}

// buildImages returns a folder with the command, the worker, and the example service with the worker's work.
func buildImages(t *testing.T) string {
	bin := t.TempDir()
	overlay, err := json.Marshal(map[string]map[string]string{
		"Replace": {"examples/service/work.go": "docs/test/testdata/worker/work.go"},
	})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(file, overlay, 0o600))
	for _, build := range [][]string{
		{"-C", root, "build", "-ldflags=-w", "-o", bin, "-overlay", file, "./cmd/distlock", "./examples/service"},
		{"build", "-ldflags=-w", "-o", bin, "./testdata/worker"},
	} {
		output, err := exec.Command("go", build...).CombinedOutput()
		require.NoError(t, err, string(output))
	}
	return bin
}

// A leaders is a Deployment that has been applied, and its Redis.
type leaders struct {
	leaderRecipe
	t      *testing.T
	redis  *managedServer
	client *redis.Client
	dir    string
	spec   podSpec
	pods   []*pod
}

// apply starts the pods with the given TTL, or with that of the manifest if it is 0.
// It returns when all are ready and one leads.
func (r leaderRecipe) apply(t *testing.T, ttl time.Duration) *leaders {
	var manifest struct {
		Spec struct {
			Replicas int
			Template struct{ Spec podSpec }
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(r.manifest), &manifest))
	d := &leaders{leaderRecipe: r, t: t, dir: t.TempDir(), spec: manifest.Spec.Template.Spec}
	d.redis, d.spec.hasRealPace = startManagedServer(t, d.dir), r.hasRealPace
	d.client = d.redis.Client()
	command := &d.spec.Containers[0].Command
	switch {
	case ttl == 0:
	case r.isRun:
		*command = slices.Insert(*command, slices.Index(*command, "--"), fmt.Sprint("--ttl=", ttl), fmt.Sprint("--grace=", ttl/3))
	default:
		*command = append(*command, fmt.Sprint("-ttl=", ttl))
	}
	d.touch("journal")
	require.Equal(t, 3, manifest.Spec.Replicas)
	for range manifest.Spec.Replicas {
		d.awaitReady(d.addPod())
	}
	d.awaitLeader()
	return d
}

func (d *leaders) addPod() *pod {
	p := startPod(d.t, fmt.Sprint("pod-", len(d.pods)), d.spec, d.bin, d.dir, d.redis.tlsAddr)
	d.pods = append(d.pods, p)
	return p
}

func (d *leaders) touch(name string) {
	require.NoError(d.t, os.WriteFile(filepath.Join(d.dir, name), nil, 0o600))
}

func (d *leaders) await(what string, condition func() bool) {
	d.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !condition(); time.Sleep(probeInterval) {
		require.True(d.t, time.Now().Before(deadline), "waited in vain until %s; the journal is %q", what, d.journal())
	}
}

func (d *leaders) awaitReady(p *pod) {
	d.t.Helper()
	d.await(p.name+" is ready", func() bool { return p.status().isReady })
}

// journal returns lines such as "begin pod-0" and "end pod-0".
func (d *leaders) journal() []string {
	return strings.FieldsFunc(read(d.t, filepath.Join(d.dir, "journal")), func(r rune) bool { return r == '\n' })
}

// awaitLeader returns the pod that has begun to work last, once its gauge is the only one at 1 and Redis names it.
func (d *leaders) awaitLeader() (leader *pod) {
	d.t.Helper()
	d.await("the gauges and the owner name the pod that works", func() bool {
		leading := slices.DeleteFunc(slices.Clone(d.pods), func(p *pod) bool { return !strings.HasSuffix(p.metrics(), "} 1\n") })
		if len(leading) != 1 {
			return false
		}
		leader = leading[0]
		journal, token := d.journal(), d.client.Get(d.t.Context(), d.key).Val()
		return len(journal) > 0 && journal[len(journal)-1] == "begin "+leader.name && strings.HasPrefix(token, leader.name+"/")
	})
	return leader
}

func (d *leaders) requireNoOverlap() {
	d.t.Helper()
	journal := d.journal()
	for term := range slices.Chunk(journal, 2) {
		name, isBegin := strings.CutPrefix(term[0], "begin ")
		require.True(d.t, isBegin && (len(term) == 1 || term[1] == "end "+name), "two leaders overlap: %q", journal)
	}
}

// playRollingUpdate has the default strategy, which for three replicas adds one pod, and removes an old one once that is ready.
// The TTL is so long that only a release lets another pod lead.
func (r leaderRecipe) playRollingUpdate(t *testing.T) {
	d := r.apply(t, time.Hour)
	old := slices.Clone(d.pods)
	for remaining := slices.Clone(old); len(remaining) > 0; {
		d.awaitReady(d.addPod())
		next := max(slices.Index(remaining, d.awaitLeader()), 0) // the leader first, for the most hand-overs
		remaining[next].remove()
		<-remaining[next].gone
		remaining = slices.Delete(remaining, next, next+1)
	}
	require.NotContains(t, old, d.awaitLeader())
	d.requireNoOverlap()
	for _, p := range d.pods {
		s := p.status()
		require.Zero(t, s.unready+s.evicted+s.killed+len(s.exits), "%s: %+v", p.name, s)
	}
}

// playOutage lets Redis hang, and later die, each until the leader's grace is over.
func (r leaderRecipe) playOutage(t *testing.T) {
	d := r.apply(t, 3*shortGrace)
	exits := make(map[*pod][]int)
	for _, outage := range []struct{ begin, end func() }{{d.redis.Freeze, d.redis.Thaw}, {d.redis.Kill, d.redis.Restart}} {
		leader := d.awaitLeader()
		d.await("the leader is alive", leader.probe) // Its program may be starting.
		for _, p := range d.pods {
			d.awaitReady(p)
			p.update(func(s *podState) { s.notAlive = 0 })
		}
		outage.begin()
		newcomer, ended := d.addPod(), len(d.journal())+1
		d.await("the leader stops", func() bool { return len(d.journal()) == ended })
		if r.isRun {
			exits[leader] = append(exits[leader], 79)
			d.await("distlock run exits", func() bool { return len(leader.status().exits) == len(exits[leader]) })
		}
		time.Sleep(shortGrace + time.Second) // A probe that is going to fail has failed by now.
		for _, p := range d.pods {
			s := p.status()
			require.Zero(t, s.notAlive+s.evicted+s.unready, "%s: %+v", p.name, s)
			require.Equal(t, exits[p], s.exits, p.name)
			require.NotContains(t, p.metrics(), "} 1\n", p.name)
		}
		require.False(t, newcomer.status().isReady, "a pod that has never reached Redis")
		outage.end()
		d.awaitReady(newcomer)
	}
	d.awaitLeader()
	d.requireNoOverlap()
}

// playWrongServer gives a new pod the address of a replica, as of a service's endpoint for readers. It could never lead.
func (r leaderRecipe) playWrongServer(t *testing.T) {
	d := r.apply(t, time.Hour)
	replica := startManagedServer(t, d.dir)
	replica.Follow(d.redis.Server)
	p := startPod(t, "newcomer", d.spec, d.bin, d.dir, replica.tlsAddr)
	d.await("the pod is alive", p.probe)
	for range 10 {
		time.Sleep(probeInterval)
		require.False(t, p.status().isReady)
	}
}

// disturb gives the leader a fault, waits until its process has ended, and requires that no other pod has suffered.
func (r leaderRecipe) disturb(t *testing.T, fault string, losesKey bool) podState {
	d := r.apply(t, 3*shortGrace)
	leader := d.awaitLeader()
	d.touch(leader.name + "." + fault)
	if losesKey {
		require.NoError(t, d.client.Del(t.Context(), r.key).Err())
	}
	d.await("the process is replaced", func() bool {
		s := leader.status()
		return s.killed+len(s.exits) > 0 || slices.Contains(d.journal(), "end "+leader.name)
	})
	s := leader.status()
	require.NoError(t, os.Remove(filepath.Join(d.dir, leader.name+"."+fault)))
	d.awaitLeader()
	for _, p := range d.pods {
		if other := p.status(); p != leader {
			require.Zero(t, other.evicted+len(other.exits), "%s: %+v", p.name, other)
		}
	}
	return s
}

func (r leaderRecipe) playStuckService(t *testing.T) {
	require.Equal(t, []int{1}, r.disturb(t, "stuck", true).exits)
}

// playStuckProgram needs no kubelet, because distlock run kills the program as its probe begins to fail.
func (r leaderRecipe) playStuckProgram(t *testing.T) {
	require.Equal(t, []int{79}, r.disturb(t, "stuck", true).exits)
}

func (r leaderRecipe) playUnhealthyProgram(t *testing.T) {
	s := r.disturb(t, "unhealthy", false)
	require.Equal(t, 1, s.evicted)
	require.Zero(t, s.killed, "the program has obeyed SIGTERM")
}
