package main

import (
	"regexp"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"
)

const (
	firstID  = "0b6f3f3e-d15c-4fe7-9d0e-0c1f6a7b8c9d"
	secondID = "7c1d2e4f-d15c-4fe7-8e0f-1a2b3c4d5e6f"
)

// startWithValues starts a node for each value, and stores the value at key. A node for "" stays empty.
func startWithValues(t *testing.T, key string, values ...string) []*miniredis.Miniredis {
	nodes := startNodes(t, len(values))
	for i, value := range values {
		if value != "" {
			require.NoError(t, nodes[i].Set(key, value))
			nodes[i].SetTTL(key, time.Hour)
		}
	}
	return nodes
}

func nodeOf(report map[string]any, i int) map[string]any {
	return report["nodes"].([]any)[i].(map[string]any)
}

func rowOf(text string, node *miniredis.Miniredis) string {
	return regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(node.Addr()) + ` .*`).FindString(text)
}

func TestStatusSaysWhoseKeyEachNodeHasIfTheyDisagree(t *testing.T) {
	const first, second = "web-1/" + firstID, "web-2/" + secondID
	for name, c := range map[string]struct {
		values      []string
		state, says string
	}{
		"two owners":         {[]string{first, first, first, second, second}, "held", "different holders"},
		"one name":           {[]string{first, first, "web-1/" + secondID}, "held", "different holders"},
		"no names":           {[]string{firstID, secondID, secondID}, "held", "different holders"},
		"another library":    {[]string{first, first, "q83vEjRWeJCrze8SNFZ4kA=="}, "held", "different holders"},
		"a job and a holder": {[]string{first + "/completed", first + "/completed", second}, "held", "different holders"},
		"no majority":        {[]string{first, second, ""}, "split", "different holders"},
		"half of the nodes":  {[]string{first, first, "", ""}, "split", "without a majority"},
		"a minority":         {[]string{first, "", ""}, "free", "without a majority"},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := startWithValues(t, "job", c.values...)
			report, text, _ := statusOf(t, nodes...)
			require.Equal(t, c.state, report["state"])
			require.Contains(t, report["disagreement"], c.says)
			require.Regexp(t, `(?ms)^disagreement +[^\n]*`+c.says+`.*missed a release.*different lists of nodes`, text)
			for i, value := range c.values {
				if value == "" {
					require.NotContains(t, nodeOf(report, i), "token")
					continue
				}
				require.Equal(t, value, nodeOf(report, i)["token"])
				require.Contains(t, rowOf(text, nodes[i]), value)
			}
		})
	}
}

func TestStatusReportsNoDisagreementAboutOneHolder(t *testing.T) {
	const token = "web-1/" + firstID
	for _, values := range [][]string{
		{token}, {"", "", ""}, {token, token, token}, {token, "", token}, {token + "/completed", token, token + "/completed"},
	} {
		report, text, _ := statusOf(t, startWithValues(t, "job", values...)...)
		require.NotContains(t, report, "disagreement", values)
		require.NotRegexp(t, "disagreement|HOLDER", text)
	}
}

func TestStatusNamesTheHolderAlthoughTooFewNodesAnswer(t *testing.T) {
	nodes := startWithValues(t, "job", "web-1/"+firstID, "", "")
	command := args("status", flags(nodes))
	nodes[1].Close()
	nodes[2].Close()
	_, text, _ := inProcess(command...)
	require.Regexp(t, `(?m)^state +unknown$`, text)
	require.Contains(t, rowOf(text, nodes[0]), "web-1/"+firstID)
	require.NotContains(t, text, "disagreement", "the silent nodes may complete the majority")
}

func TestStatusShowsReadersBesideAWriter(t *testing.T) {
	nodes := startWithValues(t, "job", "web-1/"+firstID, "web-1/"+firstID, "")
	_, err := nodes[2].ZAdd("job", float64(time.Now().Add(time.Hour).UnixMilli()), "web-2/"+secondID+"/shared")
	require.NoError(t, err)
	nodes[2].SetTTL("job", time.Hour)
	report, text, _ := statusOf(t, nodes...)
	require.Contains(t, report["disagreement"], "different holders")
	require.Equal(t, "web-1", nodeOf(report, 0)["owner"])
	require.Equal(t, true, nodeOf(report, 2)["shared"])
	require.NotContains(t, nodeOf(report, 2), "token")
	require.Regexp(t, " readers$", rowOf(text, nodes[2]))
}

func TestStatusShowsASecondHolderOfAPermit(t *testing.T) {
	nodes := startWithValues(t, "{job}:distlock:permit:2", "web-1/"+firstID, "web-1/"+firstID, "web-2/"+secondID)
	for _, n := range nodes {
		require.NoError(t, n.Set("{job}:distlock:permit:1", "web-3/"+firstID))
	}
	report, text, _ := statusOf(t, nodes...)
	require.Len(t, report["permits"], 2)
	require.Contains(t, report["disagreement"], "different holders")
	disputed := nodeOf(report, 2)["disputed_permits"].([]any)
	require.Len(t, disputed, 1)
	require.Subset(t, disputed[0], map[string]any{"permit": 2.0, "owner": "web-2", "token": "web-2/" + secondID})
	require.Regexp(t, `(?m)^2 +`+nodes[0].Addr()+` +\S+ +web-1/`+firstID, text)
	require.Regexp(t, `(?m)^2 +`+nodes[2].Addr()+` +\S+ +web-2/`+secondID, text)
}

func TestStatusCallsAFinishedJobCompletedOnEachNode(t *testing.T) {
	const token = "web-1/" + firstID
	nodes := startWithValues(t, "job", token+"/completed", token+"/completed", token)
	report, text, _ := statusOf(t, nodes...)
	require.Regexp(t, `^\S+ +completed +(1h|59m)`, rowOf(text, nodes[0]))
	require.Regexp(t, `^\S+ +held `, rowOf(text, nodes[2]))
	require.Equal(t, []string{"held", "held", "held"}, nodeStates(report), "scripts rely on these values")
	require.Equal(t, true, nodeOf(report, 0)["completed"])
	require.NotContains(t, nodeOf(report, 2), "completed")
}

func TestStatusEscapesTheValuesOfAMinority(t *testing.T) {
	const hostile = "\x1b[2J\u009b\u202e\xff\t\nstate  free"
	for _, key := range []string{"job", "{job}:distlock:permit:1"} {
		nodes := startWithValues(t, key, firstID, firstID, hostile)
		_, text, _ := statusOf(t, nodes...)
		_, stdout, _ := inProcess(args("status", flags(nodes), "--json")...)
		require.Contains(t, text, `\x1b[2J`)
		require.Contains(t, stdout, `\\xff`)
		for _, raw := range []string{"\x1b", "\u009b", "\u202e", "\xff", "\t", "\nstate  free"} {
			require.NotContains(t, text+stdout, raw)
		}
	}
}
