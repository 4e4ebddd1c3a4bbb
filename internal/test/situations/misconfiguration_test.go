//go:build integration

package situations_test

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A wrongSetup is a mistake of the user. The first call fails with an error that names the node, the cause and the
// remedy.
type wrongSetup struct {
	cause, remedy string
	options       redis.Options
	cfg           distlock.Config
	key           string // "job" unless set
}

func TestEveryErrorNamesTheNodeTheCauseAndTheRemedy(t *testing.T) {
	t.Parallel()
	for name, c := range mergeSetups(permissionSetups(t), keySetups(t), stateSetups(t), connectionSetups(t)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := redis.NewClient(&c.options)
			t.Cleanup(func() { _ = client.Close() })
			if c.cfg.NodeTimeout == 0 {
				c.cfg.NodeTimeout = 5 * time.Second
			}
			if c.key == "" {
				c.key = "job"
			}
			l := newLocker(t, c.cfg, client)
			_, err := l.TryAcquire(background, c.key)
			for end := time.Now().Add(testTimeout); err != nil && !strings.Contains(err.Error(), c.cause) && time.Now().Before(end); {
				_, err = l.TryAcquire(background, c.key) // this process was paused
			}
			require.Error(t, err)
			t.Log(err)
			require.ErrorContains(t, err, "\n\t"+c.options.Addr+": ", "the node")
			require.ErrorContains(t, err, c.cause, "the cause")
			require.ErrorContains(t, err, c.remedy, "the remedy")
		})
	}
}

func mergeSetups(parts ...map[string]wrongSetup) map[string]wrongSetup {
	all := make(map[string]wrongSetup)
	for _, part := range parts {
		for name, c := range part {
			all[name] = c
		}
	}
	return all
}

func permissionSetups(t *testing.T) map[string]wrongSetup {
	server := redistest.Start(t)
	for user, permissions := range map[string][]any{
		"no-command": {"~*", "&*", "+@all", "-get"},
		"no-scripts": {"~*", "&*", "+@all", "-@scripting"},
		"own-prefix": {"~myapp:*", "&*", "+@all"},
		"no-keys":    {"~other:*", "&*", "+@all"},
		"no-info":    {"~*", "&*", "+@all", "-info"},
	} {
		server.Do(append([]any{"ACL", "SETUSER", user, "on", ">secret"}, permissions...)...)
	}
	as := func(user string) redis.Options {
		return redis.Options{Addr: server.Addr(), Username: user, Password: "secret"}
	}
	locked := redistest.Start(t, "--requirepass", "right")
	noScripts := redistest.Start(t, "--rename-command", "EVAL", "", "--rename-command", "EVALSHA", "")
	return map[string]wrongSetup{
		"wrong password": {
			cause: "WRONGPASS", remedy: "check Username and Password",
			options: redis.Options{Addr: locked.Addr(), Password: "wrong"},
		},
		"no password": {cause: "NOAUTH", remedy: "set Username and Password", options: redis.Options{Addr: locked.Addr()}},
		"no password, and a command of more than ten words": {
			cause: "unauthenticated", remedy: "set Username and Password", options: redis.Options{Addr: locked.Addr()},
			cfg: distlock.Config{RestartGuard: time.Minute},
		},
		"no such user": {cause: "WRONGPASS", remedy: "ACL LIST", options: as("nobody")},
		"a command is missing": {
			cause: "command", remedy: "ACL SETUSER no-command +evalsha +eval +get", options: as("no-command"),
		},
		"scripts are missing": {cause: "NOPERM", remedy: "ACL SETUSER no-scripts", options: as("no-scripts")},
		"the keys beside the lock are missing": {
			cause: "NOPERM", remedy: "'~myapp:*' '~{myapp:*'", options: as("own-prefix"), cfg: distlock.Config{KeyPrefix: "myapp:"},
		},
		"the keys are missing": {cause: "NOPERM", remedy: "'~job*' '~{job*'", options: as("no-keys")},
		"INFO is missing for RestartGuard": {
			cause: "command", remedy: "+info", options: as("no-info"), cfg: distlock.Config{RestartGuard: time.Minute},
		},
		"scripts are disabled": {cause: "unknown command", remedy: "enable EVAL and EVALSHA", options: redis.Options{Addr: noScripts.Addr()}},
		"no such database":     {cause: "DB index is out of range", remedy: "raise databases", options: redis.Options{Addr: server.Addr(), DB: 99}},
	}
}

func keySetups(t *testing.T) map[string]wrongSetup {
	server := redistest.Start(t)
	server.Do("HSET", "hash", "field", "value")
	server.Do("SET", "forever", "value")
	server.Do("SET", "{spoiled}:fence", "many")
	on := redis.Options{Addr: server.Addr()}
	return map[string]wrongSetup{
		"a key of another type":    {cause: "hash is no lock", remedy: "use another key or Config.KeyPrefix", options: on, key: "hash"},
		"a key that never expires": {cause: "the key never expires", remedy: "use another key or Config.KeyPrefix", options: on, key: "forever"},
		"a spoiled counter":        {cause: "{spoiled}:fence holds no fencing counter", remedy: "delete it", options: on, key: "spoiled"},
	}
}

func stateSetups(t *testing.T) map[string]wrongSetup {
	master := redistest.Start(t)
	_, port, err := net.SplitHostPort(master.Addr())
	require.NoError(t, err)
	replica := redistest.Start(t, "--replicaof", "127.0.0.1", port)
	full := redistest.Start(t, "--maxmemory", "1")
	alone := redistest.Start(t, "--min-replicas-to-write", "1")
	crowded := redistest.Start(t, "--maxclients", "1")
	conn := crowded.Client().Conn()
	require.NoError(t, conn.Ping(background).Err())
	t.Cleanup(func() { _ = conn.Close() })
	cluster := redistest.StartCluster(t, 1, 1) // the first node has the slot of the key
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	require.NoError(t, os.WriteFile(config, nil, 0o600))
	sentinel := redistest.StartSentinel(t, config)

	setups := map[string]wrongSetup{
		"a replica":                     {cause: "READONLY", remedy: "the address of its master", options: redis.Options{Addr: replica.Addr()}},
		"no memory":                     {cause: "OOM", remedy: "raise maxmemory", options: redis.Options{Addr: full.Addr()}},
		"no replicas":                   {cause: "NOREPLICAS", remedy: "min-replicas-to-write", options: redis.Options{Addr: alone.Addr()}},
		"too many clients":              {remedy: "maxclients", options: redis.Options{Addr: crowded.Addr()}},
		"a plain client and a Cluster":  {cause: "MOVED", remedy: "redis.NewClusterClient", options: redis.Options{Addr: cluster.Nodes[1].Addr()}},
		"a plain client and a Sentinel": {cause: "unknown command", remedy: "redis.NewFailoverClient", options: redis.Options{Addr: sentinel.Addr()}},
	}
	for name, c := range map[string]struct {
		answer, remedy string
		cfg            distlock.Config
	}{
		"protected mode":       {"DENIED Redis is running in protected mode because protected mode is enabled", "set a password", distlock.Config{}},
		"a full disk":          {"MISCONF Errors writing to the AOF file: No space left on device", "free space", distlock.Config{}},
		"a server that starts": {"LOADING Redis is loading the dataset in memory", "wait", distlock.Config{}},
		"a service without INFO in scripts": {
			"ERR INFO is not supported for scripts", "leave the guard out", distlock.Config{RestartGuard: time.Minute},
		},
	} {
		addr := redistest.NewMock(t, func(request []string) string {
			if redistest.IsScript(request) {
				return "-" + c.answer + "\r\n"
			}
			return "-ERR unknown command\r\n" // as Redis 5 answers HELLO
		})
		setups[name] = wrongSetup{cause: c.answer, remedy: c.remedy, options: redis.Options{Addr: addr, MaxRetries: -1}, cfg: c.cfg}
	}
	return setups
}

func connectionSetups(t *testing.T) map[string]wrongSetup {
	server := redistest.Start(t)
	secure, trusting := redistest.NewTLS(t, server.Addr())
	frozen := redistest.Start(t)
	frozen.Freeze()
	closed := redistest.ClosedAddr(t)
	socketDir, err := os.MkdirTemp("", "distlock-") //nolint:usetesting // t.TempDir is too long for a socket
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.Remove(socketDir) })
	short := distlock.Config{NodeTimeout: 300 * time.Millisecond}
	return map[string]wrongSetup{
		"TLS on a plain port":  {cause: "no connection", remedy: "leave out TLSConfig", options: redis.Options{Addr: server.Addr(), TLSConfig: trusting}, cfg: short},
		"no TLS on a TLS port": {remedy: "set TLSConfig", options: redis.Options{Addr: secure}},
		"an unknown authority": {cause: "certificate", remedy: "RootCAs", options: redis.Options{Addr: secure, TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12}}},
		"no master": {
			cause: "connection refused", remedy: "only as a replica", options: redis.Options{Addr: closed}, cfg: distlock.Config{MinReplicas: 1},
		},
		"no server":           {cause: "connection refused", remedy: "that Redis is running)", options: redis.Options{Addr: closed}},
		"no socket":           {cause: "no such file", remedy: "path of its socket", options: redis.Options{Network: "unix", Addr: filepath.Join(socketDir, "none")}},
		"a server that hangs": {cause: "within 300ms", remedy: "raise Config.NodeTimeout", options: redis.Options{Addr: frozen.Addr()}, cfg: short},
	}
}

func TestAClientWithoutAFreeConnectionNamesItsPool(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), PoolSize: 1, PipelinePoolSize: 1, ReadTimeout: time.Minute})
	t.Cleanup(func() { _ = client.Close() })
	var blocked sync.WaitGroup
	blocked.Go(func() { client.BLPop(background, time.Minute, "jobs") })
	blocked.Go(func() {
		_, _ = client.Pipelined(background, func(p redis.Pipeliner) error { return p.BLPop(background, time.Minute, "jobs").Err() })
	})
	defer blocked.Wait()
	defer server.Do("RPUSH", "jobs", 1, 2)
	server.Await(func() bool { return strings.Count(server.Do("CLIENT", "LIST").(string), "cmd=blpop") == 2 })
	l := newLocker(t, distlock.Config{}, client)
	_, err := l.TryAcquire(background, "job")
	require.ErrorContains(t, err, server.Addr())
	require.ErrorContains(t, err, "PoolSize")
}

// The shard that has a key is down, and the Ring would use another one.
func TestARingNamesTheShardThatIsDown(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 2)
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": servers[0].Addr(), "b": servers[1].Addr()}})
	t.Cleanup(func() { _ = ring.Close() })
	for _, s := range servers {
		s.Kill()
	}
	l := newLocker(t, distlock.Config{}, ring)
	var text string
	require.Eventually(t, func() bool {
		_, err := l.TryAcquire(background, "job")
		text = err.Error()
		return strings.Contains(text, "127.0.0.1:") || strings.Contains(text, "ring shards are down")
	}, testTimeout, 50*time.Millisecond)
	require.Contains(t, text, "start")
}

// Such clients are refused before anything is sent.
func TestUnsupportedClientsAreRejected(t *testing.T) {
	client := redistest.NewClient(t, redistest.ClosedAddr(t))
	for name, c := range map[string]struct {
		clients []redis.UniversalClient
		texts   []string
	}{
		"no client":               {[]redis.UniversalClient{nil}, []string{"client is nil", "give a go-redis client"}},
		"no client in a quorum":   {[]redis.UniversalClient{client, (*redis.Client)(nil)}, []string{"clients[1] is nil", "give"}},
		"one client twice":        {[]redis.UniversalClient{client, client}, []string{"clients[0] and clients[1]", "give each master once"}},
		"a multi-database client": {[]redis.UniversalClient{new(redis.MultiDBClient)}, []string{"MultiDBClient", "give a client of each database to redlock.New"}},
	} {
		_, err := lockerOn(distlock.Config{}, c.clients...)
		require.ErrorIs(t, err, distlock.ErrInvalidArgument, name)
		for _, text := range c.texts {
			require.ErrorContains(t, err, text, name)
		}
	}
}
