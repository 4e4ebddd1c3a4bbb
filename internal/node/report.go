package node

import (
	"strings"
	"time"

	"github.com/lilith/distlock/internal/recovery"
)

// parseReport parses the result of lib/epoch.lua. If that has no run ID, refusal is the error of INFO or "".
func parseReport(value any) (r recovery.Report, refusal string) {
	fields, _ := value.([]any)
	text := func(i int) string {
		s, _ := at[string](fields, i)
		return s
	}
	number := func(i int) int64 {
		n, _ := at[int64](fields, i)
		return n
	}
	const maxAge = 100 * 365 * 24 * time.Hour // does not overflow an Instant; some services report the Unix time
	return recovery.Report{
		RunID: text(0), Age: time.Duration(min(max(number(1), 0), maxAge.Milliseconds())) * time.Millisecond,
		LastSave: text(2), LacksLastSave: number(3) == 1, HasLoadedKeys: number(4) > 0, HasLog: number(5) == 1,
		Promotion: text(6), Replication: parseReplication(text(7)),
	}, text(1)
}

// parseReplication parses an answer of INFO replication.
func parseReplication(info string) (r recovery.Replication) {
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":"); name {
		case "master_replid":
			r.ID = value
		case "master_replid2":
			r.Predecessor = value
		case "repl_backlog_active":
			r.IsActive = value == "1"
		}
	}
	return r
}
