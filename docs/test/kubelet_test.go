//go:build integration && unix

package docs_test

import (
	"cmp"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/child"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file does for a process what a kubelet does for a container.

// A podSpec has the fields of a manifest that decide what a kubelet does.
type podSpec struct {
	Termination int `yaml:"terminationGracePeriodSeconds"`
	Containers  []struct {
		Command []string
		Env     []struct {
			Name  string
			Value string
			From  struct {
				Field struct {
					Path string `yaml:"fieldPath"`
				} `yaml:"fieldRef"`
				Secret struct{ Key string } `yaml:"secretKeyRef"`
			} `yaml:"valueFrom"`
		}
		Readiness probeSpec `yaml:"readinessProbe"`
		Liveness  probeSpec `yaml:"livenessProbe"`
		Mounts    []struct {
			Path string `yaml:"mountPath"`
		} `yaml:"volumeMounts"`
	}

	hasRealPace bool // the liveness probe has the period of the manifest, and the timeout of a kubelet
}

type probeSpec struct {
	Get struct {
		Path string
		Port int
	} `yaml:"httpGet"`
	Period      int `yaml:"periodSeconds"`
	Threshold   int `yaml:"failureThreshold"`
	Termination int `yaml:"terminationGracePeriodSeconds"`
}

// tolerance is the shortest time from the first failure of a probe to the one that reaches its threshold.
func (p probeSpec) tolerance() time.Duration {
	return time.Duration((cmp.Or(p.Threshold, 3)-1)*cmp.Or(p.Period, 10)) * time.Second
}

// probeInterval is far shorter than any period, so that the test sees each moment at which a probe could fail.
const probeInterval = 50 * time.Millisecond

// A pod restarts its process whenever that ends, until the pod is deleted.
type pod struct {
	t       *testing.T
	name    string
	spec    podSpec
	addrs   map[int]string // by the port in the manifest
	command []string
	env     []string
	log     *os.File

	deleted chan time.Duration // gets the time between SIGTERM and SIGKILL
	gone    chan struct{}

	probing sync.Mutex // held while the probes are asked

	mu    sync.Mutex
	state podState
}

type podState struct {
	isReady  bool
	unready  int   // times that a process became unready again
	notAlive int   // liveness probes that were answered with an error
	evicted  int   // times that the liveness probe reached its threshold
	killed   int   // times that SIGTERM was not enough
	exits    []int // the codes with which the process has ended by itself
}

// startPod runs the command of spec, whose programs are in bin. Its environment has nothing else, not even a shell.
// dir also stands for the mounted secret.
func startPod(t *testing.T, name string, spec podSpec, bin, dir, redisAddr string) *pod {
	p := &pod{
		t: t, name: name, spec: spec, addrs: map[int]string{8080: redistest.ClosedAddr(t), 8081: redistest.ClosedAddr(t)},
		deleted: make(chan time.Duration, 2), gone: make(chan struct{}),
	}
	p.env = []string{"PATH=" + bin, "TEST_DIR=" + dir, "TEST_POD=" + name, "TEST_ADDR=" + p.addrs[8080]}
	replaced := []string{
		"redis.example.com:6379", redisAddr, "localhost:8080", p.addrs[8080], ":8080", p.addrs[8080], ":8081", p.addrs[8081],
		spec.Containers[0].Mounts[0].Path, dir,
	}
	for _, v := range spec.Containers[0].Env {
		value := map[string]string{"metadata.name": name, "password": podPassword}[v.From.Field.Path+v.From.Secret.Key]
		value = cmp.Or(v.Value, value)
		require.NotEmpty(t, value, v.Name)
		p.env, replaced = append(p.env, v.Name+"="+value), append(replaced, "$("+v.Name+")", value)
	}
	for _, arg := range spec.Containers[0].Command {
		p.command = append(p.command, localize(t, strings.NewReplacer(replaced...), arg))
	}
	p.command[0] = filepath.Join(bin, p.command[0])
	var err error
	p.log, err = os.Create(filepath.Join(dir, name+".log"))
	require.NoError(t, err)
	go func() {
		defer close(p.gone)
		for p.runContainer() {
			time.Sleep(probeInterval)
		}
	}()
	t.Cleanup(func() {
		p.deleted <- 0
		<-p.gone
		require.NoError(t, p.log.Close())
		t.Logf("%s: %+v\n%s", name, p.status(), read(t, p.log.Name()))
	})
	return p
}

// runContainer runs the process once, and reports whether to restart it.
func (p *pod) runContainer() (restart bool) {
	cmd := exec.Command(p.command[0], p.command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = p.env, p.log, p.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without the terminal of go test
	process, err := child.Start(cmd, func() { _ = cmd.Wait() })
	if !assert.NoError(p.t, err) {
		return false
	}
	defer p.update(func(s *podState) { s.isReady = false })
	terminate := func(grace time.Duration) {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-process.Done():
		case <-time.After(grace):
			p.update(func(s *podState) { s.killed++ })
			_ = process.Kill()
		}
	}
	liveness := p.spec.Containers[0].Liveness
	hasReachedThreshold := p.prober()
	for {
		select {
		case grace := <-p.deleted:
			terminate(grace)
			return false
		case <-process.Done():
			p.update(func(s *podState) { s.exits = append(s.exits, cmd.ProcessState.ExitCode()) })
			return true
		case <-time.After(probeInterval):
		}
		if hasReachedThreshold() {
			p.update(func(s *podState) { s.evicted++ })
			terminate(time.Duration(cmp.Or(liveness.Termination, p.spec.Termination)) * time.Second)
			return true
		}
	}
}

// prober returns a function that asks the probes if they are due, and reports whether the process is to be restarted.
func (p *pod) prober() func() bool {
	liveness, wasAlive := p.spec.Containers[0].Liveness, time.Now()
	if !p.spec.hasRealPace {
		return func() bool {
			if p.probe() {
				wasAlive = time.Now()
			}
			return time.Since(wasAlive) > liveness.tolerance()
		}
	}
	failures, due := 0, time.Now()
	return func() bool {
		if time.Now().Before(due) {
			return false
		}
		due, failures = due.Add(time.Duration(cmp.Or(liveness.Period, 10))*time.Second), failures+1
		if p.probe() {
			failures = 0
		}
		return failures == cmp.Or(liveness.Threshold, 3)
	}
}

// probe asks both probes, and reports whether the process is alive.
func (p *pod) probe() bool {
	p.probing.Lock() // so that no older answer is counted after this one
	defer p.probing.Unlock()
	container := p.spec.Containers[0]
	ready, _ := p.get(container.Readiness.Get.Port, container.Readiness.Get.Path)
	alive, _ := p.get(container.Liveness.Get.Port, container.Liveness.Get.Path)
	p.update(func(s *podState) {
		if s.isReady && ready >= http.StatusBadRequest {
			s.unready++
		}
		s.isReady = ready == http.StatusOK
		if alive >= http.StatusBadRequest {
			s.notAlive++
		}
	})
	return alive == http.StatusOK
}

// kubeletClient is more patient than a kubelet, because the machine may be busy.
var kubeletClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}

// get returns the status 0 if there is no answer.
func (p *pod) get(port int, path string) (status int, body string) {
	client := *kubeletClient
	if p.spec.hasRealPace {
		client.Timeout = time.Second
	}
	answer, err := client.Get("http://" + p.addrs[port] + path)
	if err != nil {
		return 0, ""
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(text)
}

func (p *pod) metrics() string {
	_, text := p.get(p.spec.Containers[0].Liveness.Get.Port, "/metrics")
	return text
}

func (p *pod) update(change func(*podState)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.state)
}

func (p *pod) status() podState {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.state
	s.exits = slices.Clone(s.exits)
	return s
}

// remove begins to delete the pod, and does not wait for its end.
func (p *pod) remove() { p.deleted <- time.Duration(p.spec.Termination) * time.Second }
