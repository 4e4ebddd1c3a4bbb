package report_test

import (
	"bytes"
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
)

func TestJSONRoundTrip(t *testing.T) {
	full := sampleReport(3, true)
	full.Seed = math.MaxUint64 // more than a float64 holds
	full.Stopped = `interrupted, by </script> and "quotes"`
	full.History.Sightings = []history.Sighting{{Node: "node 1", Key: "stock", Value: "x", TTL: -1, At: 5}}
	full.History.Levels = []history.Level{{What: "goroutines", Before: 4, After: 5}}
	for name, r := range map[string]*report.Report{"full": full, "held": sampleReport(4, false), "empty": {}} {
		t.Run(name, func(t *testing.T) {
			var first, second bytes.Buffer
			require.NoError(t, r.WriteJSON(&first))
			written := first.String()
			back, err := report.Read(&first)
			require.NoError(t, err)
			require.Equal(t, r, back)
			require.NoError(t, back.WriteJSON(&second))
			require.Equal(t, written, second.String())
		})
	}
}

func TestJSONRoundTripOfACustomRow(t *testing.T) {
	r := &report.Report{History: &history.History{Injections: []history.Injection{{Row: 200, Fault: "custom fault"}}}}
	var b bytes.Buffer
	require.NoError(t, r.WriteJSON(&b))
	back, err := report.Read(&b)
	require.NoError(t, err)
	require.Equal(t, r, back)
}

func TestMatrixJSONHasNames(t *testing.T) {
	var m history.Matrix
	m[history.Partition][history.RenewalColumn] = 7
	text, err := json.Marshal(m) // a value, as well as a pointer
	require.NoError(t, err)
	var named map[string]map[string]int
	require.NoError(t, json.Unmarshal(text, &named))
	require.Len(t, named, len(history.Rows()))
	require.Len(t, named["crash"], len(history.Columns()))
	require.Equal(t, 7, named["partition"]["renewal"])
}

func TestReadInvalidReports(t *testing.T) {
	for name, text := range map[string]string{
		"nothing":          "",
		"half":             `{"layer":"embedded","seed":`,
		"two":              `{"seed":1}{"seed":2}`,
		"unknown fault":    `{"matrix":{"unknown":{"acquire":1}}}`,
		"unknown row":      `{"history":{"injections":[{"row":"row(3)"}]}}`,
		"unknown column":   `{"matrix":{"crash":{"unknown":1}}}`,
		"a matrix of rows": `{"matrix":[[1,2,3]]}`,
	} {
		t.Run(name, func(t *testing.T) {
			_, err := report.Read(strings.NewReader(text))
			require.Error(t, err)
		})
	}
}
