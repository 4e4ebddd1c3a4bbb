//go:build integration

package situations_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// requireRejected requires that each call ends at once with ErrRejected and an error that
// contains a text.
func requireRejected(t *testing.T, text string, clients ...redis.UniversalClient) {
	t.Helper()
	l := newLocker(t, distlock.Config{NodeTimeout: 5 * time.Second}, clients...)
	_, err := l.WaitForLock(background, "job", 6*time.Second)
	if !errors.Is(err, distlock.ErrRejected) || attempts(err) != 1 || !strings.Contains(err.Error(), text) {
		t.Errorf("acquire: want ErrRejected after one attempt, with %q in the text: %v", text, err)
	}
	_, err = l.Inspect(background, "job")
	if !errors.Is(err, distlock.ErrRejected) || !strings.Contains(err.Error(), text) {
		t.Errorf("inspect: want ErrRejected with %q in the text: %v", text, err)
	}
}

// Retries do not help against a wrong configuration, so each call fails at once.
func TestAWrongConfigurationIsRejectedAtOnce(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "no-keys", "on", ">secret", "~other:*", "+@all")
	server.Do("ACL", "SETUSER", "no-scripts", "on", ">secret", "~*", "&*", "+@all", "-@scripting")
	server.Do("ACL", "SETUSER", "no-commands", "on", ">secret", "~*", "&*", "+@all", "-@read", "-@write")
	locked := redistest.Start(t, "--requirepass", "right")
	noScripts := redistest.Start(t, "--rename-command", "EVAL", "", "--rename-command", "EVALSHA", "")
	renamed := redistest.Start(t, "--rename-command", "EVAL", "EVAL2", "--rename-command", "EVALSHA", "EVALSHA2")
	// The first node has the slot of the key, and the second one answers MOVED.
	cluster := redistest.StartCluster(t, 1, 1)

	for name, c := range map[string]struct {
		options redis.Options
		text    string // of the error
	}{
		"wrong password":                   {redis.Options{Addr: locked.Addr(), Password: "wrong"}, "WRONGPASS"},
		"no password":                      {redis.Options{Addr: locked.Addr()}, "NOAUTH"},
		"no such user":                     {redis.Options{Addr: server.Addr(), Username: "nobody", Password: "secret"}, "WRONGPASS"},
		"no right to the key":              {redis.Options{Addr: server.Addr(), Username: "no-keys", Password: "secret"}, "NOPERM"},
		"no right to scripts":              {redis.Options{Addr: server.Addr(), Username: "no-scripts", Password: "secret"}, "NOPERM"},
		"no right to commands in a script": {redis.Options{Addr: server.Addr(), Username: "no-commands", Password: "secret"}, ""},
		"scripts are disabled":             {redis.Options{Addr: noScripts.Addr()}, "unknown command"},
		"scripts are renamed":              {redis.Options{Addr: renamed.Addr()}, "unknown command"},
		"no such database":                 {redis.Options{Addr: server.Addr(), DB: 99}, "DB index is out of range"},
		"a plain client and a Cluster":     {redis.Options{Addr: cluster.Nodes[1].Addr()}, "MOVED"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := redis.NewClient(&c.options)
			t.Cleanup(func() { _ = client.Close() })
			requireRejected(t, c.text, client)
		})
	}
	t.Run("a plain client and a Sentinel", func(t *testing.T) {
		t.Parallel()
		config := filepath.Join(t.TempDir(), "sentinel.conf")
		require.NoError(t, os.WriteFile(config, nil, 0o600))
		requireRejected(t, "unknown command", redistest.StartSentinel(t, config).Client())
	})
	t.Run("a quorum with a wrong password", func(t *testing.T) {
		t.Parallel()
		var clients []redis.UniversalClient
		for _, s := range redistest.StartN(t, 3, "--requirepass", "right") {
			clients = append(clients, s.Client())
		}
		requireRejected(t, "NOAUTH", clients...)
	})
}

// permanent are errors as different servers word them.
var permanent = map[string]string{
	"Redis 5, scripts that may not be run":   "NOPERM this user has no permissions to run the 'evalsha' command or its subcommand",
	"Redis 6, a command in a script":         "ERR Error running script (call to f_6b1bf486c81ceb7edf3c093f4c48582e38c0e791): @user_script:12: @user_script: 12: The user executing the script can't run this command or subcommand",
	"Redis 6, a key":                         "NOPERM this user has no permissions to access one of the keys used as arguments",
	"Redis 7, a command in a script":         "ERR The user executing the script can't run this command or subcommand script: 6b1bf486, on @user_script:12.",
	"Redis 7.2 and 8, a command in a script": "ERR ACL failure in script: User app has no permissions to run the 'get' command script: 6b1bf486, on @user_script:12.",
	"Valkey, a key in a script":              "ERR ACL failure in script: No permissions to access a key script: 6b1bf486, on @user_script:12.",
	"Redis 7, a key":                         "NOPERM No permissions to access a key",
	"protected mode":                         "DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user.",
	"Redis 5, no password":                   "NOAUTH Authentication required.",
	"Redis 5, no scripts":                    "ERR unknown command `EVALSHA`, with args beginning with: `6b1bf486`, `2`, ",
	"a proxy without scripts":                "ERR unsupported command 'evalsha'",
	"a service without Lua":                  "ERR Lua scripts are disabled",
}

func TestPermanentErrorsAreRejectedAtOnce(t *testing.T) {
	t.Parallel()
	for name, message := range permanent {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr := redistest.NewMock(t, func(request []string) string {
				if redistest.IsScript(request) {
					return "-" + message + "\r\n"
				}
				return "-ERR unknown command\r\n" // as Redis 5 answers HELLO
			})
			text, _, _ := strings.Cut(message, " script: ")
			requireRejected(t, text, redistest.NewClient(t, addr))
		})
	}
	t.Run("Redis 5, wrong password", func(t *testing.T) {
		t.Parallel()
		addr := redistest.NewMock(t, func(request []string) string {
			switch request[0] {
			case "hello":
				return "-ERR unknown command `HELLO`, with args beginning with: `3`, \r\n"
			case "auth":
				return "-ERR invalid password\r\n"
			}
			return "-NOAUTH Authentication required.\r\n"
		})
		client := redis.NewClient(&redis.Options{Addr: addr, Password: "wrong"})
		t.Cleanup(func() { _ = client.Close() })
		requireRejected(t, "invalid password", client)
	})
}
