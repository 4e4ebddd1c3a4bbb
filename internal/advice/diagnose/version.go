package diagnose

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
)

// faults are the versions of servers that break locks.
var faults = []struct {
	field      string // of INFO, which has the version
	from, to   string // the first version with the fault, and the first without it; to may be "": all
	onlySynced bool   // it matters only if appendfsync is always
	kind       finding.Kind
	problem    string
}{
	{"redis_version", "0", "5", false, finding.OldRedis, "its scripts may not write after they have read the clock"},
	// Release notes of 7.0.5: "Fix AOF rewrite to fsync the old AOF file when a new one is created".
	{"redis_version", "7", "7.0.5", true, finding.RewriteBug, "a crash during an AOF rewrite may lose locks"},
	// github.com/dragonflydb/dragonfly/issues/2105
	{"dragonfly_version", "1.11.0", "1.11.1", false, finding.DragonflyExpiryBug, "a lock that was extended never expires"},
	{"garnet_version", "0", "", false, finding.GarnetScripts, "its scripts are atomic only with LuaTransactionMode"},
}

func (s *settings) checkVersion() *distlock.Finding {
	for _, f := range faults {
		version := s.info[f.field]
		if f.field == "redis_version" && s.info["kvrocks_version"] != "" {
			continue // Kvrocks reports 4.0.0, but its scripts may write after they have read the clock
		}
		affected := version != "" && !isOlder(version, f.from) && (f.to == "" || isOlder(version, f.to))
		if !affected || f.onlySynced && s.fsync != "always" {
			continue
		}
		remedy := "upgrade to " + f.to + " or later"
		if f.to == "" {
			remedy = "enable it, or use another server"
		}
		return f.kind.New(f.field+" is "+version+": "+f.problem, remedy)
	}
	return nil
}

// isOlder compares versions such as 7.0.15 or df-v1.11.0.
func isOlder(version, than string) bool {
	return slices.Compare(numbersOf(version), numbersOf(than)) < 0
}

// numbersOf returns the major, the minor and the patch number of a version. Missing ones are 0.
func numbersOf(version string) []int {
	numbers, digits := make([]int, 3), strings.FieldsFunc(version, func(r rune) bool { return r < '0' || r > '9' })
	for i := range min(len(numbers), len(digits)) {
		numbers[i], _ = strconv.Atoi(digits[i])
	}
	return numbers
}
