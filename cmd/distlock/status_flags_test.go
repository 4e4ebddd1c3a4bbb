package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/test/redistest"
)

// namedFlag matches a flag in a message, and the subcommand to which the message attributes it.
var namedFlag = regexp.MustCompile(`(\brun )?--([a-z][a-z-]*)`)

// requireKnownFlags fails if text has a flag that the subcommand lacks, unless it is named as a flag of distlock run.
func requireKnownFlags(t *testing.T, subcommand, text string) {
	t.Helper()
	for _, match := range namedFlag.FindAllStringSubmatch(strings.Join(strings.Fields(text), " "), -1) {
		owner := subcommand
		if match[1] != "" {
			owner = "run"
		}
		require.Contains(t, strings.Join(helpOf(t, owner), "\n"), "\n  --"+match[2]+" ", "%s says: %s", subcommand, text)
	}
}

func TestTheGlossaryOfASubcommandNamesOnlyItsFlagsOrThoseOfRun(t *testing.T) {
	onlyInChaos := []wording.Term{
		wording.ChaosClients, wording.ChaosGuard, wording.ChaosKeyPrefix, wording.ChaosNodes,
	}
	for _, name := range []string{"chaos", "check", "status", "list", "release"} {
		for term, words := range output.GlossaryOf(newRoot(nil).Command(name)) {
			if name == "chaos" || !slices.Contains(onlyInChaos, term) {
				requireKnownFlags(t, name, words)
			}
		}
	}
}

// withoutLease has the subcommands that take no lock, with the arguments that they need.
var withoutLease = map[string][]string{
	"status":  {"--key", "job", "--failover-guard", "1s"},
	"list":    {"--prefix", "job"},
	"release": {"--key", "job", "--token", "t"},
}

func TestSubcommandsThatTakeNoLockAttributeTheFlagsOfLocksToRun(t *testing.T) {
	addr := redistest.NewFilter(t, startNodes(t, 1)[0].Addr(), func(request []string, forward func([]string) string) string {
		switch {
		case request[0] == "scan":
			return "*2\r\n$1\r\n0\r\n*1\r\n$3\r\njob\r\n"
		case redistest.IsScript(request):
			return "-ERR This Redis command is not allowed from scripts\r\n"
		}
		return forward(request)
	})
	for name, needed := range withoutLease {
		t.Run(name, func(t *testing.T) {
			code, stdout, stderr := inProcess(args(name, "--node", addr, "--node-timeout", "10s", needed)...)
			require.Equal(t, exit.Unavailable, code, stderr)
			require.Contains(t, stdout+stderr, "--no-fencing")
			requireKnownFlags(t, name, stdout+stderr)
		})
	}
}

func TestSubcommandsThatTakeNoLockDoNotAdviseALongerTTL(t *testing.T) {
	for name, needed := range withoutLease {
		t.Run(name, func(t *testing.T) {
			code, _, stderr := inProcess(args(name, "--node", redistest.ClosedAddr(t), "--node-timeout", "30s", needed)...)
			require.Equal(t, exit.Usage, code, stderr)
			require.Equal(t, "distlock: --node-timeout is 30s: it must be below 30s\n", stderr)
		})
	}
}

func TestStatusBlamesTheFailoverGuardForARefusalOfItsScript(t *testing.T) {
	addr := redistest.NewFilter(t, startNodes(t, 1)[0].Addr(), func(request []string, forward func([]string) string) string {
		if redistest.IsScript(request) && strings.Contains(request[3], "distlock:guard") {
			return "-ERR command 'TIME' is not allowed from script\r\n"
		}
		return forward(request)
	})
	_, stdout, _ := inProcess(args("status", "--node", addr, "--node-timeout", "10s", withoutLease["status"])...)
	require.Contains(t, stdout, "the failover guard and fencing tokens need TIME")
}
