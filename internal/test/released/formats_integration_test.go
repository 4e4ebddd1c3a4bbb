//go:build integration

package released_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

const (
	guardMarker     = "distlock:guard:1"
	promotionMarker = "{0}:distlock:promotion"
)

func TestTheKeysOfEachFormatAreReadFromRedis(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{oneNode, quorum, cluster} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			eachFormat(t, 1, startDeployment(t, kind), checkKeys)
		})
	}
}

func TestAStoredFailoverGuardGoesOn(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, guarded)
	for format := 4; format <= lastFormat; format++ {
		t.Run(fmt.Sprint("format ", format), func(t *testing.T) {
			written := loadMarker(t, d, format, guardMarker)

			// This Locker has a much shorter guard, so it can only know of the hour from the marker.
			l := d.locker(t, distlock.Config{TTL: time.Minute, FailoverGuard: time.Minute, MinReplicas: 1, NodeTimeout: 10 * time.Second})
			_, err := l.TryAcquire(t.Context(), "job")
			require.Regexp(t, `locks resume in (1h|5\dm)`, err)
			require.Equal(t, written, d.do(t, "GET", guardMarker))
		})
	}
}

func TestAStoredPromotionKeepsItsDate(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, promoted)
	for format := 5; format <= lastFormat; format++ {
		t.Run(fmt.Sprint("format ", format), func(t *testing.T) {
			written := loadMarker(t, d, format, promotionMarker)
			d.do(t, "EXPIRE", promotionMarker, 3600)

			l := d.locker(t, patient)
			_, err := l.TryAcquire(t.Context(), "other")
			require.NoError(t, err)
			require.Equal(t, written, d.do(t, "GET", promotionMarker), "the pause has started again")
			require.Greater(t, d.do(t, "TTL", promotionMarker), int64(3600), "the marker has not been read")
			_, err = l.TryAcquire(t.Context(), "job")
			require.ErrorIs(t, err, distlock.ErrHeld)
		})
	}
}

// loadMarker loads the keys of a format into a master, and returns the value of a marker among them.
//
// A marker names the replication ID of its server and a time on that server's clock, and counts on no other server. So
// loadMarker puts in the ID of the new master, and moves the time so that the marker keeps its age.
func loadMarker(t *testing.T, d *deployment, format int, marker string) (value string) {
	r := readRecording(t, format, d.kind)
	r.requireKey(t, marker)
	id, now := identify(t, d)
	shift := now - number(t, r.notes["clock in ms"])
	for i, k := range r.keys {
		if k.name == marker {
			value = strings.ReplaceAll(k.value, r.notes["master_replid"], id)
			value = regexp.MustCompile(`\b\d{13}\b`).ReplaceAllStringFunc(value, func(ms string) string {
				return strconv.FormatInt(number(t, ms)+shift, 10)
			})
			r.keys[i].value = value
		}
	}
	r.load(t, d)
	return value
}

// identify returns the replication ID of a master, and its clock in ms.
func identify(t *testing.T, d *deployment) (id string, now int64) {
	id = d.nodes[0].InfoMap(t.Context(), "replication").Item("Replication", "master_replid")
	require.NotEmpty(t, id)
	clock, err := d.nodes[0].Time(t.Context()).Result()
	require.NoError(t, err)
	return id, clock.UnixMilli()
}
