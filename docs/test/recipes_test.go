//go:build integration && unix

package docs_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/certs"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// An installation is the servers of a recipe in production.md, and a Locker from the recipe's client.
type installation struct {
	addresses []string // pairs: a name on the page, and what it is in the test
	locker    *distlock.Locker
	isManaged bool // Check cannot read all settings, and may say so

	guarded *redistest.Server // the master, if the recipe has a failover guard
}

// endGuard makes the marker that a check has left look old. The recipe's client and command must share it.
// It reports false if there is none, because a check on a busy machine has not got as far as its trial lock.
func (i installation) endGuard(t *testing.T) bool {
	markers := i.guarded.Do("KEYS", "*distlock:guard:*").([]any)
	if len(markers) == 0 {
		return false
	}
	require.Len(t, markers, 1)
	i.guarded.Do("SET", markers[0], fmt.Sprintf("%.40s 1 30000", i.guarded.Do("GET", markers[0])))
	return true
}

func isAboutOnceAlone(f distlock.Finding) bool {
	return f.Severity == distlock.Advice && strings.Contains(f.Problem, "FailoverGuard protects only locks")
}

// installations start the servers of each recipe with the given arguments.
var installations = map[string]func(t *testing.T, settings []string) installation{
	"One Redis": func(t *testing.T, settings []string) installation {
		server := redistest.Start(t, settings...)
		server.Do("CONFIG", "SET", "requirepass", "secret")
		return installation{locker: closed(t)(newSingle(server.Addr(), "secret")), addresses: []string{
			"redis.example.com:6379", server.Addr(), "distlock check", "DISTLOCK_PASSWORD=secret distlock check",
		}}
	},
	"Sentinel": behindSentinel,
	"Cluster": func(t *testing.T, settings []string) installation {
		c := redistest.StartCluster(t, 1, 2, append(settings, "--cluster-announce-ip", "127.0.0.1", "--repl-diskless-sync-delay", "0")...)
		c.Replicate(c.Nodes[1], c.Nodes[0])
		c.Replicate(c.Nodes[2], c.Nodes[0])
		c.Nodes[0].AwaitReplicas(2)
		addr := c.Nodes[0].Addr()
		return installation{
			addresses: []string{"cluster.example.com:6379", addr}, locker: closed(t)(newOnCluster([]string{addr}, "")), guarded: c.Nodes[0],
		}
	},
	"Set up": func(t *testing.T, settings []string) installation {
		s := redistest.StartN(t, 3, settings...)
		locker, clients, err := newQuorum([]string{s[0].Addr(), s[1].Addr(), s[2].Addr()}, "")
		return installation{locker: closed(t, clients[1:]...)(locker, clients[0], err), addresses: []string{
			"a.example.com:6379", s[0].Addr(), "b.example.com:6379", s[1].Addr(), "c.example.com:6379", s[2].Addr(),
		}}
	},
	"Managed services": managed,
}

// closed returns a function that takes the results of a constructor, and closes them when the test ends.
func closed(t *testing.T, others ...redis.UniversalClient) func(*distlock.Locker, redis.UniversalClient, error) *distlock.Locker {
	return func(locker *distlock.Locker, client redis.UniversalClient, err error) *distlock.Locker {
		require.NoError(t, err)
		t.Cleanup(func() {
			_ = locker.Close()
			for _, c := range append(others, client) {
				_ = c.Close()
			}
		})
		return locker
	}
}

func behindSentinel(t *testing.T, settings []string) installation {
	s := redistest.StartN(t, 3, settings...)
	s[1].Follow(s[0])
	s[2].Follow(s[0])
	s[0].AwaitReplicas(2)
	addrs := redistest.StartSentinels(t, 3, s[0], time.Hour).Addrs()
	locker := closed(t)(newBehindSentinel(redistest.MasterName, addrs, "", ""))
	return installation{guarded: s[0], locker: locker, addresses: sentinelAddresses(addrs)}
}

func sentinelAddresses(addrs []string) []string {
	return []string{
		"s1.example.com:26379", addrs[0], "s2.example.com:26379", addrs[1], "s3.example.com:26379", addrs[2],
		"master_name=main", "master_name=" + redistest.MasterName, "-master main", "-master " + redistest.MasterName,
	}
}

// withTwoReplicas has the flags for the settings that the page gives to a managed service with two replicas.
const withTwoReplicas = " --min-replicas 1 --failover-guard 30s"

// managed stands for a service without persistence: a master with TLS, a user and two replicas.
func managed(t *testing.T, _ []string) installation {
	authority, err := certs.NewAuthority("docs")
	require.NoError(t, err)
	cert, err := authority.Issue()
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	require.NoError(t, err)
	ca, own := filepath.Join(t.TempDir(), "ca.crt"), filepath.Join(t.TempDir(), "server.pem")
	require.NoError(t, os.WriteFile(ca, authority.PEM(), 0o600))
	require.NoError(t, os.WriteFile(own, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})), 0o600))

	addr := redistest.ClosedAddr(t)
	master := redistest.Start(t, "--tls-port", portOf(addr), "--tls-cert-file", own, "--tls-key-file", own, "--tls-auth-clients", "no")
	for _, replica := range redistest.StartN(t, 2) {
		replica.Follow(master)
	}
	master.AwaitReplicas(2)
	master.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
	return installation{isManaged: true, guarded: master, locker: closed(t)(newManaged(addr, "secret", authority.Pool())), addresses: []string{
		"managed.example.com:6379", addr, "ca.crt", ca, "distlock check", "DISTLOCK_PASSWORD=secret distlock check",
	}}
}

func recipePages(t *testing.T) string {
	return read(t, manual("production.md")) + read(t, manual("quorum.md"))
}

// recipe returns the server's settings in a section of production.md or quorum.md as arguments, and its commands.
func recipe(t *testing.T, heading string) (settings, commands []string) {
	t.Helper()
	_, section, found := strings.Cut(recipePages(t), "\n## "+heading+"\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range fenced.FindAllStringSubmatch(section, -1) {
		switch m[1] {
		case "conf":
			settings = strings.Fields(regexp.MustCompile(`(?m)^\b`).ReplaceAllString(m[2], "--"))
		case "sh":
			commands = append(commands, m[2])
		}
	}
	return settings, commands
}

func TestCheckFindsNoRiskAfterEachRecipe(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	const others = 1 // the job for one replica, which has a test of its own
	require.Equal(t, len(installations)+others, strings.Count(recipePages(t), "```sh\ndistlock check"))
	for heading, install := range installations {
		t.Run(heading, func(t *testing.T) {
			settings, commands := recipe(t, heading)
			// Without the recipe's settings, these servers would evict.
			site := install(t, append([]string{"--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru"}, settings...))
			sh := newShell(t, site.addresses)
			if site.isManaged {
				commands[0] = strings.TrimSpace(commands[0]) + withTwoReplicas
			}
			var findings []distlock.Finding
			var output string
			isSound := false
			for try := 0; try < 20 && !isSound; try++ { // a busy machine has findings of its own, such as a slow round trip
				var err error
				findings, err = site.locker.Check(t.Context())
				output = sh.run(t, t.TempDir(), strings.TrimSpace(commands[0])+" || echo unsafe")
				if site.guarded != nil {
					if !site.endGuard(t) {
						continue
					}
					findings = slices.DeleteFunc(findings, func(f distlock.Finding) bool {
						return isAboutOnceAlone(f) || site.isManaged && f.Severity == distlock.Advice
					})
				}
				hasOnlyAdvice := site.guarded != nil && !regexp.MustCompile(`(?m)^(unsafe|risky)`).MatchString(output)
				isSound = err == nil && len(findings) == 0 && (hasOnlyAdvice || strings.HasPrefix(output, "sound"))
			}
			require.True(t, isSound, "Check: %v\nthe command: %s", findings, output)
			ran, err := site.locker.Once(t.Context(), "report", time.Hour, func(context.Context) error { return nil })
			require.NoError(t, err)
			require.True(t, ran)
		})
	}
}

func TestTheLoopForARollingRestartEndsOnlyWhenAllNodesAreUp(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	settings, _ := recipe(t, "Set up")
	_, commands := recipe(t, "Restart the nodes")
	s := redistest.StartN(t, 3, settings...)
	sh := newShell(t, []string{"a.example.com:6379", s[0].Addr(), "b.example.com:6379", s[1].Addr(), "c.example.com:6379", s[2].Addr()})
	var loop *exec.Cmd
	s[0].RestartCleanly(func() {
		var log string
		loop, log = sh.start(t, t.TempDir(), commands[0])
		require.Eventually(t, func() bool { return strings.Count(read(t, log), "[node-unreachable]") > 1 }, 3*time.Minute, 10*time.Millisecond)
	})
	require.NoError(t, loop.Wait())
}

func TestTheDrillOnAManagedServiceEndsAsThePageSays(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	_, commands := recipe(t, "Managed services")
	site := managed(t, nil)
	sh := newShell(t, append(site.addresses,
		"distlock run", "DISTLOCK_PASSWORD=secret distlock run", "--ttl 30s", "--ttl 9s", "sleep 300", "$WORK"))
	const patiently = " --node-timeout 4s"
	require.Regexp(t, `(?s)\| lock +\| works .*\| guard +\| not-tried .*\[failover-loses-locks\]`,
		sh.run(t, t.TempDir(), strings.TrimSpace(commands[0])+patiently))
	require.Regexp(t, `\| replicas +\| works .*\n\| guard +\| works `,
		sh.run(t, t.TempDir(), strings.TrimSpace(commands[0])+withTwoReplicas+patiently))

	for _, c := range []struct {
		event          func()
		work, expected string
	}{
		{func() {}, "true", "status 0"},
		{func() { site.guarded.Do("DEL", "myapp:drill") }, "sleep 600", "(?s)the key is gone.*status 79"},
		{site.guarded.Kill, "sleep 600", "(?s)could not be extended.*status 79"},
	} {
		script := fmt.Sprintf("export WORK='%s'; %s && echo status 0 || echo status $?", c.work, strings.TrimSpace(commands[1]))
		cmd, log := sh.start(t, t.TempDir(), script)
		require.Eventually(t, func() bool { return strings.Contains(read(t, log), "held\n") }, 3*time.Minute, 10*time.Millisecond)
		c.event()
		require.NoError(t, cmd.Wait())
		require.Regexp(t, c.expected, read(t, log))
	}
}

func TestTheJobForOneReplicaAcceptsOneRiskAndNoOther(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	settings, commands := recipe(t, "One replica")
	s := redistest.StartN(t, 2, append([]string{"--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lru"}, settings...)...)
	s[1].Follow(s[0])
	addrs := redistest.StartSentinels(t, 3, s[0], time.Hour).Addrs()
	sh, locker := newShell(t, sentinelAddresses(addrs)), closed(t)(newWithOneReplica(redistest.MasterName, addrs, "", ""))
	requireResult := func(want string) {
		var output string
		for try := 0; try < 20 && !regexp.MustCompile(want).MatchString(output); try++ { // a busy machine has findings of its own
			output = sh.run(t, t.TempDir(), strings.TrimSpace(commands[0])+" && echo passed || echo failed")
		}
		require.Regexp(t, want, output)
	}
	requireResult(`^risky .*\[failover-loses-locks\] \(accepted\)\npassed\n$`)
	require.NoError(t, locker.Do(t.Context(), "export", work))

	verdict := sh.run(t, t.TempDir(), "distlock chaos --no-scenarios --sentinel "+
		"'redis://s1.example.com:26379?master_name=main' || true")
	verdict = strings.Join(strings.Fields(verdict), " ")
	require.Regexp(t, "--accept failover-loses-locks.*a failover can lose a lock", verdict)

	for i, id := range []string{"eviction", "replica-eviction"} {
		s[i].Do("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		requireResult(`(?s)\[` + id + `\].*\nfailed\n$`)
		s[i].Do("CONFIG", "SET", "maxmemory-policy", "noeviction")
	}
	s[1].Kill()
	requireResult(`(?s)\[replica-disconnected\].*\nfailed\n$`)
}

func TestTheServiceRunsBehindSentinelWithTheRecipesFlags(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	service := filepath.Join(t.TempDir(), "service")
	built, err := exec.Command("go", "-C", root, "build", "-ldflags=-w", "-o", service, "./examples/service").CombinedOutput()
	require.NoError(t, err, string(built))
	settings, commands := recipe(t, "Sentinel")
	site := behindSentinel(t, settings)
	sh := newShell(t, append(site.addresses, "go run ./examples/service", "exec "+service+" -listen 127.0.0.1:0"))
	for try := 0; !site.endGuard(t); try++ {
		require.Less(t, try, 20, "the check starts no guard")
		sh.run(t, t.TempDir(), commands[0])
	}
	cmd, log := sh.start(t, t.TempDir(), commands[1])
	defer func() { t.Log(read(t, log)) }()
	for _, message := range []string{"listening", "Redis checked", "leading"} {
		require.Eventually(t, func() bool { return strings.Contains(read(t, log), message) }, 3*time.Minute, 10*time.Millisecond)
	}
	require.NotRegexp(t, `"finding".*"problem".*(locks that are held|lacks a lock|Sentinel)`, read(t, log), "a finding is about the settings, not about a busy machine")

	url := "http://" + regexp.MustCompile(`"address":"(.+?)"`).FindStringSubmatch(read(t, log))[1] + "/orders/42/ship"
	defer http.DefaultClient.CloseIdleConnections()
	require.Eventually(t, func() bool {
		answer, err := http.Post(url, "", nil)
		return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusNoContent
	}, time.Minute, 10*time.Millisecond)
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait())
}
