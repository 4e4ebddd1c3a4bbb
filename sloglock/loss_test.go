package sloglock_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestALostLeaseIsOneErrorWhicheverRequestFindsIt(t *testing.T) {
	for _, workTime := range []time.Duration{time.Second, time.Minute} { // The first ends before a renewal.
		tier.Seeded(t, func(t *testing.T) {
			f := newFixture(t)
			work := func(context.Context) error {
				f.server.Delete("myapp:job")
				time.Sleep(workTime)
				return nil
			}
			require.ErrorIs(t, f.Do(t.Context(), "job", work), distlock.ErrLost)
			_, err := f.Once(t.Context(), "job", time.Hour, work)
			require.ErrorIs(t, err, distlock.ErrLost)
			require.Equal(t, []string{"ERROR lease lost", "ERROR lease lost"}, f.summary())
			require.Equal(t, "myapp:job", f.lines()[0].Key)
			require.NotContains(t, f.lines()[0].Error, "\n")
		})
	}
}

func TestManyLossesAreCountedInFewLines(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		lose := func(n int) {
			for i := range n {
				_, err := f.Acquire(t.Context(), fmt.Sprint(i), distlock.WithTTL(time.Second))
				require.NoError(t, err)
				time.Sleep(59 * time.Millisecond)
			}
			time.Sleep(time.Minute)
		}
		lose(1000)
		lines, count := f.lines(), 5
		require.Len(t, lines, 5+4)
		for _, l := range lines[5:] {
			require.Equal(t, "ERROR", l.Level)
			require.Len(t, l.Keys, 10)
			count += l.Count
		}
		require.Equal(t, 1000, count)
		require.Equal(t, "myapp:5", lines[5].Keys[0])
		lose(1)
		require.Equal(t, []string{"ERROR lease lost"}, f.summary()[len(lines):], "a new series")
	})
}
