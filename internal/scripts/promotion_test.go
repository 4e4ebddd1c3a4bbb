package scripts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

const (
	oldID, newID = "00000000000000000000000000000000000000a1", "00000000000000000000000000000000000000b2"
	noID         = "0000000000000000000000000000000000000000"

	fakeClock = 1_800_000_000_000 // ms
)

func replicationInfo(role, previousID string, replicas ...string) string {
	return fmt.Sprintf("# Replication\r\nrole:%s\r\n%s\r\nmaster_replid:%s\r\nmaster_replid2:%s\r\nrepl_backlog_active:1\r\n",
		role, strings.Join(replicas, "\r\n"), newID, previousID)
}

// runWith runs a script on a server whose clock stands at fakeClock. answers has Lua expressions that replace the answers to
// commands, by their first two words.
func (r *runner) runWith(answers map[string]string, script *scripts.Script, key string, args ...any) any {
	fake := fmt.Sprintf(`local answers = {['TIME '] = {'%d', '0'}, ['INFO server'] = 'run_id:a1 uptime_in_seconds:3600',`, fakeClock/1000)
	for command, answer := range answers {
		fake += fmt.Sprintf("[%q] = %s,", command, answer)
	}
	fake += `}
local function fake(real)
  return function(name, ...) return answers[name .. ' ' .. ((...) or '')] or real(name, ...) end
end
local redis = {call = fake(redis.call), pcall = fake(redis.pcall), acl_check_cmd = function() return not answers.forbidden end}
`
	answer, err := r.request(append([]any{"EVAL", r.prelude + fake + script.Source(), 1, key}, args...))
	require.NoError(r, err)
	return answer
}

func inLua(text string) string { return fmt.Sprintf("%q", text) }

func TestTheMarkerDatesAPromotion(t *testing.T) {
	const life = 35 * 24 * time.Hour
	key, promoted := scripts.PromotionKey("app:", 0), replicationInfo("master", oldID)
	marker := func(id string, since int64) string { return fmt.Sprint("promotion ", id, " ", since) }
	written, begins := content{value: marker(newID, fakeClock), ttl: life}, []any{int64(fakeClock), 0}
	onEachServer(t, func(t *testing.T, s server) {
		for name, c := range map[string]struct {
			info          string
			before, after content
			want          any
		}{
			"the first process writes it": {promoted, content{}, written, begins},
			"a later one reads and keeps it": {
				promoted,
				content{value: marker(newID, fakeClock-2500), ttl: time.Hour},
				content{value: marker(newID, fakeClock-2500), ttl: life},
				[]any{int64(fakeClock - 2500), 2500},
			},
			"it is of an earlier promotion": {promoted, content{value: marker(oldID, fakeClock-2500), ttl: life}, written, begins},
			"the clock was set back":        {promoted, content{value: marker(newID, fakeClock+1), ttl: life}, written, begins},

			"the key has other data": {promoted, content{value: "data", ttl: time.Hour}, content{value: "data", ttl: time.Hour}, "foreign"},
			"it never expires": {
				promoted, content{value: written.value, ttl: noExpiry}, content{value: written.value, ttl: noExpiry}, "foreign",
			},

			"a master that was not promoted":   {replicationInfo("master", noID), content{}, content{}, []any{"elsewhere", newID}},
			"the replica of a promoted master": {replicationInfo("slave", oldID), content{}, content{}, []any{"elsewhere", newID}},
			"another promoted master": {
				strings.ReplaceAll(promoted, newID, "c3"), content{}, content{}, []any{"elsewhere", "c3"},
			},
		} {
			t.Run(name, func(t *testing.T) {
				r := &runner{T: t, server: s}
				r.do("FLUSHALL")
				if c.before.ttl == noExpiry {
					r.do("SET", key, c.before.value)
				} else if c.before != (content{}) {
					r.do("SET", key, c.before.value, "PX", c.before.ttl.Milliseconds())
				}
				r.match(c.want, r.runWith(map[string]string{"INFO replication": inLua(c.info)}, scripts.Date, key, newID), "reply")
				r.checkKey("marker", key, c.after)
			})
		}
	})
}

func TestAReportTellsOfThoseWhoCouldReplaceTheMaster(t *testing.T) {
	// node returns a line of CLUSTER NODES whose ping has been unanswered for so many ms, or 0.
	node := func(flags string, unanswered int64, slots string) string {
		master, sent := "-", int64(0)
		if flags == "slave" {
			master = oldID
		}
		if unanswered > 0 {
			sent = fakeClock - unanswered
		}
		return fmt.Sprintf("%s 10.0.0.1:6379@16379 %s %s %d %d 3 connected%s\n", newID, flags, master, sent, fakeClock, slots)
	}
	cluster := func(others ...string) string {
		return inLua(node("myself,master", 0, " 0-99") + strings.Join(others, ""))
	}
	healthy, slow := node("master", 0, " 100"), node("master", 2900, " 100")
	silent, suspected := node("master", 3100, " 100"), node("master,fail?", 20_000, " 100-199")
	const sentinels, nodes = "PUBSUB NUMSUB", "CLUSTER NODES"
	onEachServer(t, func(t *testing.T, s server) {
		for name, c := range map[string]struct {
			question, command, answer string
			lag                       int
			want                      any
		}{
			"three Sentinels":      {scripts.AskSentinels, sentinels, "{'channel', 3}", 0, 3},
			"PUBSUB is refused":    {scripts.AskSentinels, sentinels, "{err = 'ERR unknown'}", 0, "ERR unknown"},
			"the ACL forbids it":   {scripts.AskSentinels, "forbidden", "true", 0, "the user may not call PUBSUB NUMSUB"},
			"there is no question": {"", nodes, cluster(silent, silent), 5, 0},

			"most masters are silent":        {scripts.AskMasters, nodes, cluster(silent, suspected), 0, 1},
			"they are only slow":             {scripts.AskMasters, nodes, cluster(slow, slow), 0, 0},
			"half of them are silent":        {scripts.AskMasters, nodes, cluster(healthy, silent, silent), 0, 0},
			"replicas have no vote":          {scripts.AskMasters, nodes, cluster(node("slave", 5000, ""), node("slave", 5000, "")), 0, 0},
			"nor have masters without slots": {scripts.AskMasters, nodes, cluster(node("master", 5000, ""), node("master", 5000, "")), 0, 0},
			"CLUSTER is refused":             {scripts.AskMasters, nodes, "{err = 'ERR unknown'}", 0, "ERR unknown"},

			"the replica keeps up": {scripts.AskMastersIfLate, nodes, cluster(silent, silent), 1, 0},
			"it is late":           {scripts.AskMastersIfLate, nodes, cluster(silent, silent), 2, 1},
			"it is very late":      {scripts.AskMastersIfLate, nodes, cluster(silent, silent), 12, 1},
		} {
			t.Run(name, func(t *testing.T) {
				r := &runner{T: t, server: s}
				info := replicationInfo("master", oldID, fmt.Sprint("slave0:ip=10.0.0.2,port=6379,state=online,offset=7,lag=", c.lag))
				answers := map[string]string{"INFO replication": inLua(info), c.command: c.answer}
				answer := r.runWith(answers, scripts.Watch, lock, strings.TrimSpace("none 0 0 "+c.question))
				_, notes := scripts.Open(answer)
				r.match(c.want, notes.Report[8], "the last field of the report")
			})
		}
	})
}
