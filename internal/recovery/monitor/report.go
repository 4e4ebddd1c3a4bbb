package monitor

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
)

// parseReport parses the result of readEpoch in lib/epoch.lua. The comment of that function lists the
// fields. query is the failover query of the request, which decides what the last field means.
//
// rejection is the server's error, or "". If the report has no RunID, the server has rejected INFO or lacks
// its fields. Otherwise an error is about the failover query.
func parseReport(fields []any, query string) (r recovery.Report, rejection string) {
	text := func(i int) string { return scripts.Text(fields, i) }
	number := func(i int) int64 { return scripts.Number(fields, i) }
	const maxAge = 100 * 365 * 24 * time.Hour // does not overflow an Instant; some services report the Unix time
	r = recovery.Report{
		RunID: text(0), Age: time.Duration(min(max(number(1), 0), maxAge.Milliseconds())) * time.Millisecond,
		Start: number(9), LastSave: text(2), LacksLastSave: number(3) == 1, HasLoadedKeys: number(4) > 0,
		HasAOF: number(5) > 0, HasLoadedAOF: number(5) == 2, OmitsPersistence: number(5) < 0,
		Promotion: text(6), Replication: parseReplication(text(7)),
	}
	switch query {
	case scripts.AskSentinels:
		r.Replication.Sentinels = int(number(8))
	case scripts.AskMasters, scripts.AskMastersIfLate:
		r.Replication.IsPartitioned = number(8) == 1
	}
	return r, cmp.Or(text(1), text(8))
}

// parseReplication parses an answer of INFO replication.
func parseReplication(info string) (r recovery.Replication) {
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":"); name {
		case "master_replid":
			// A replica shows the ID of its master. As a fingerprint, that ID would not tell the two apart.
			if strings.Contains(info, "role:master") {
				r.ID = value
			}
		case "master_replid2":
			r.Predecessor = value
		case "repl_backlog_active":
			r.IsActive = value == "1"
		case "master_repl_offset":
			r.Offset = wholeNumber(value)
		default:
			if m := onlineReplica.FindStringSubmatch(value); m != nil {
				r.Replicas = append(r.Replicas, recovery.Replica{
					Addr: m[1] + ":" + m[2], Offset: wholeNumber(m[3]), IsLate: wholeNumber(m[4]) >= lateAfter,
				})
			}
		}
	}
	return r
}

// lateAfter is the age in whole seconds from which a heartbeat counts as missed. Replicas acknowledge and
// Sentinels ping once a second, so an age of 1 is normal. lib/deciders.lua has the same limit.
const lateAfter = 2

// onlineReplica matches the line of a replica that has its master's data. Its groups are the IP address,
// the port, the offset and the lag. It does not match a tool that takes a backup, which has the port 0.
var onlineReplica = regexp.MustCompile(`^ip=([^,]*),port=([1-9]\d*),state=online,offset=(\d+),lag=(\d+)`)

// wholeNumber returns 0 for a text that is no number.
func wholeNumber(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}
