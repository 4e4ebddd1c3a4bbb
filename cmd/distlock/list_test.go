package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// listArgs returns the arguments of list for the nodes.
func listArgs(nodes []*miniredis.Miniredis, more ...string) []string {
	return args("list", flags(nodes)[2:], more) // without --key
}

// listOf returns the output of list, as JSON and as lines of text below the heading.
func listOf(t *testing.T, nodes []*miniredis.Miniredis, prefix string) (locks []map[string]any, lines []string) {
	t.Helper()
	code, stdout, stderr := inProcess(listArgs(nodes, "--prefix", prefix, "--json")...)
	require.Zero(t, code, stderr)
	require.NoError(t, json.Unmarshal([]byte(stdout), &locks), stdout)
	code, text, stderr := inProcess(listArgs(nodes, "--prefix", prefix)...)
	require.Zero(t, code, stderr)
	require.Regexp(t, `^KEY +STATE +OWNER +REMAINING( +PERMITS)?\n`, text)
	for _, control := range []string{"\x1b", "\u009b", "\u202e", "\xff"} {
		require.NotContains(t, stdout+text, control)
	}
	return locks, strings.Split(strings.TrimSuffix(text, "\n"), "\n")[1:]
}

func TestListShowsEachKindOfLock(t *testing.T) {
	nodes := startNodes(t, 1)
	l := newLocker(t, nodes[0], "web-7")
	acquire(t, l, "app:a")
	require.NoError(t, acquire(t, l, "app:b").Complete(t.Context(), time.Hour))
	for range 2 {
		acquire(t, l, "app:c", distlock.WithShared())
		acquire(t, l, "app:d", distlock.WithPermits(2))
	}
	acquire(t, newLocker(t, nodes[0], ""), "app:e")
	acquire(t, l, "other")
	require.NoError(t, nodes[0].Set("app:data", "no lock"))

	locks, lines := listOf(t, nodes, "app:")
	require.Len(t, locks, 5)
	require.Len(t, lines, 5)
	for i, want := range []string{
		"a +held +web-7", "b +completed +web-7", "c +shared +2 readers", "d +held +web-7", "e +held +-",
	} {
		require.Regexp(t, "^app:"+want+" +(1h|5[0-9]m)", lines[i])
	}
	require.Equal(t, true, locks[1]["completed"])
	require.InDelta(t, 2, locks[2]["readers"], 0)
}

func TestListShowsASemaphoreWithAnyHolder(t *testing.T) {
	nodes := startNodes(t, 1)
	l := newLocker(t, nodes[0], "web-7")
	first := acquire(t, l, "app:a", distlock.WithPermits(2))
	acquire(t, l, "app:a", distlock.WithPermits(2))
	require.NoError(t, first.Release(t.Context()))
	for range 10 {
		acquire(t, l, "app:b", distlock.WithPermits(10))
	}
	acquire(t, l, "app:c")

	locks, lines := listOf(t, nodes, "app:")
	require.Len(t, lines, 3)
	for i, permits := range []string{"1", "0,1,2,3,4,5,6,7 and 2 more", "-"} {
		require.Regexp(t, `^app:. +held +web-7 +\S+ +`+permits+"$", lines[i])
	}
	require.Equal(t, []any{1.0}, locks[0]["held_permits"])
	require.Len(t, locks[1]["held_permits"], 10)
	require.NotContains(t, locks[2], "held_permits")
}

func TestListJSONNamesAreStable(t *testing.T) {
	var out strings.Builder
	require.NoError(t, writeListJSON(&out, []distlock.Entry{{Key: "k", Status: distlock.Status{
		Locked: true, Owner: "o", Token: "t", FencingToken: 7, Remaining: time.Second, SinceSuccess: time.Minute,
	}}}))
	require.JSONEq(t, `[{"key":"k","state":"held","locked":true,"completed":false,"owner":"o","token":"t","fencing_token":7,
		"remaining_ms":1000,"since_success_ms":60000}]`, out.String())
}

func TestAnEmptyListIsAnEmptyArray(t *testing.T) {
	locks, lines := listOf(t, startNodes(t, 3), "app:")
	require.Equal(t, []map[string]any{}, locks)
	require.Empty(t, lines)
}

func TestListEscapesKeys(t *testing.T) {
	nodes := startNodes(t, 1)
	l := newLocker(t, nodes[0], "")
	keys := []string{"k\x1b[2J", "k\u009b2J", "k\u202e", "k\nk2  held", "k\t", "k\xff", "k\xfe"}
	for _, key := range keys {
		acquire(t, l, key)
	}
	locks, lines := listOf(t, nodes, "k")
	require.Len(t, lines, len(keys))
	distinct := make(map[any]bool)
	for _, lock := range locks {
		distinct[lock["key"]] = true
	}
	require.Len(t, distinct, len(keys))
}

func TestListNeedsAPrefixAndAMajority(t *testing.T) {
	nodes := startNodes(t, 3)
	for _, options := range [][]string{nil, {"--prefix", ""}, {"--key", "job"}} {
		code, _, stderr := inProcess(listArgs(nodes, options...)...)
		require.Equal(t, exit.Usage, code, stderr)
	}
	command := listArgs(nodes, "--prefix", "app:", "--json")
	nodes[0].Close()
	nodes[1].Close()
	code, stdout, stderr := inProcess(command...)
	require.Equal(t, exit.Unavailable, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "too few nodes answered")
}

func TestAPatternThatMatchesNothingGetsAWarning(t *testing.T) {
	nodes := startNodes(t, 1)
	acquire(t, newLocker(t, nodes[0], ""), "app:a")
	for options, advice := range map[string]string{
		"list --prefix app:*":           "list --prefix app:\n",
		"list --prefix app:?":           "list --prefix app:\n",
		"list --prefix app:[ab]":        "list --prefix app:\n",
		"list --prefix ^app:.*":         "list --prefix app:\n",
		"list --prefix *":               "the text that the keys begin with",
		"status --key app:*":            "list --prefix app:\n",
		"release --key app:* --token x": "list --prefix app:\n",
		"release --key app:a --token *": "the whole token",
	} {
		_, stdout, stderr := inProcess(args(strings.Fields(options), flags(nodes)[2:])...)
		require.Contains(t, stderr, "is text, not a pattern", options)
		require.Contains(t, stderr, advice, options)
		require.NotContains(t, stdout, "pattern")
	}
	locks, _ := listOf(t, nodes, "app:*")
	require.Empty(t, locks)
}

func TestAKeyWithAWildcardGetsNoWarningWhileItIsHeld(t *testing.T) {
	nodes := startNodes(t, 1)
	h := acquire(t, newLocker(t, nodes[0], ""), "app:*")
	for _, options := range []string{"list --prefix app:*", "status --key app:*", "release --key app:* --token " + h.Token()} {
		code, stdout, stderr := inProcess(args(strings.Fields(options), flags(nodes)[2:])...)
		require.Zero(t, code)
		require.Contains(t, stdout, "app:*")
		require.Empty(t, stderr)
	}
}

func TestListAllShowsLocksWithoutACommonPrefixAndNoOtherData(t *testing.T) {
	for _, count := range []int{1, 3} {
		nodes := startNodes(t, count)
		for _, n := range nodes {
			for key, value := range map[string]string{
				"session:1": "0b6f3f3e-5d0c-4a53-9d0e-0c1f6a7b8c9d",
				"session:2": "0b6f3f3e-d15c-4a53-9d0e-0c1f6a7b8c9d", // a random UUID that has one of the marks
				"upload":    "tenant/0b6f3f3e-5d0c-4a53-9d0e-0c1f6a7b8c9d",
				"task":      "0b6f3f3e-5d0c-4a53-9d0e-0c1f6a7b8c9d/completed",
				"cache":     "text",
			} {
				require.NoError(t, n.Set(key, value))
				n.SetTTL(key, time.Hour)
			}
		}
		l := lockerOn(t, nodes, distlock.Config{})
		acquire(t, l, "alpha")
		require.NoError(t, acquire(t, l, "beta").Complete(t.Context(), time.Hour))
		acquire(t, l, "gamma", distlock.WithShared())
		acquire(t, l, "{tag}omega", distlock.WithPermits(2))
		acquire(t, l, "{tag}omega", distlock.WithPermits(2))
		acquire(t, lockerOn(t, nodes, distlock.Config{NoFencing: true, Owner: "web-7"}), "unfenced")

		code, stdout, stderr := inProcess(listArgs(nodes, "--all", "--json")...)
		require.Zero(t, code, stderr)
		var locks []struct{ Key string }
		require.NoError(t, json.Unmarshal([]byte(stdout), &locks), stdout)
		require.Equal(t, []struct{ Key string }{{"alpha"}, {"beta"}, {"gamma"}, {"unfenced"}, {"{tag}omega"}}, locks)
		require.Regexp(t, `1 key .*such as "session:2"`, stderr, "it may be a lock, so the list must not omit it in silence")
	}
}

func TestListTakesEitherAllOrAPrefix(t *testing.T) {
	nodes := startNodes(t, 1)
	for _, options := range [][]string{nil, {"--prefix", ""}, {"--all", "--prefix", "app:"}, {"--all", "--prefix", ""}} {
		code, _, stderr := inProcess(listArgs(nodes, options...)...)
		require.Equal(t, exit.Usage, code, stderr)
		require.Regexp(t, "--prefix.*--all", stderr)
	}
	code, _, stderr := inProcess(listArgs(nodes, "--all")...)
	require.Zero(t, code, stderr)
	require.Empty(t, stderr)
}

// lockerOn is like newLocker, for any number of nodes.
func lockerOn(t *testing.T, nodes []*miniredis.Miniredis, cfg distlock.Config) *distlock.Locker {
	t.Helper()
	var clients []redis.UniversalClient
	for _, n := range nodes {
		clients = append(clients, redistest.NewClient(t, n.Addr()))
	}
	cfg.TTL, cfg.NodeTimeout = time.Hour, 10*time.Second
	open := func() (*distlock.Locker, error) { return redlock.New(clients, cfg) }
	if len(clients) == 1 {
		open = func() (*distlock.Locker, error) { return single.New(clients[0], cfg) }
	}
	l, err := open()
	require.NoError(t, err)
	t.Cleanup(func() { redistest.Close(t, l) })
	return l
}
