package node

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheStatesOfARecordOnlyMoveOn(t *testing.T) {
	n := &Node{records: records{byToken: make(map[string]record)}}
	require.True(t, n.mayHave("token"))
	require.False(t, n.hasGivenUp("token"))

	n.NoteFailure("token")
	n.records.note("token", record{requests: unsent})
	require.False(t, n.mayHave("token"))
	require.True(t, n.hasGivenUp("token"))

	n.records.note("token", record{requests: copied})
	n.records.note("token", record{requests: unsent, use: released}) // one request says nothing about the others
	require.True(t, n.mayHave("token"))
	require.True(t, n.isCopied("token"))
	require.Equal(t, abandoned, n.records.of("token").use)
}

func TestAFloodOfRecordsIsBoundedAndDisplacesNoOtherClass(t *testing.T) {
	classes := []record{{use: released}, {requests: unsent}, {requests: copied}, {use: abandoned}}
	for _, flood := range classes {
		rs := records{byToken: make(map[string]record)}
		for i, r := range classes {
			rs.note("old "+strconv.Itoa(i), r)
		}
		kept := int(keptWrites[flood.class()])
		for i := range 3 * kept {
			rs.note(strconv.Itoa(i), flood)
			if len(rs.byToken) > 2*kept || rs.of(strconv.Itoa(max(i-kept+1, 0))) == (record{}) {
				t.Fatalf("class %d: %d records after %d, or a recent one is missing", flood.class(), len(rs.byToken), i)
			}
		}
		for i, r := range classes {
			require.Equal(t, r == flood, rs.of("old "+strconv.Itoa(i)) == record{}, "%+v after a flood of %+v", r, flood)
		}
	}
}
