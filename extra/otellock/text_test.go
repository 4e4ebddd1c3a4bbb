package otellock_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/otellock"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestKeysAreValidUTF8AndBounded(t *testing.T) {
	repeat := strings.Repeat
	for name, c := range map[string]struct{ key, want string }{
		"valid":        {"größe:\uFFFD", "größe:\uFFFD"},
		"binary":       {"ö\uFFFD\xff\xc3", "ö\uFFFD" + `\xff\xc3`},
		"at the limit": {repeat("k", 512), repeat("k", 512)},
		"long":         {repeat("\xff", 1<<20), repeat(`\xff`, 256) + "…" + repeat(`\xff`, 256)},
		"cut rune":     {repeat("€", 200), repeat("€", 85) + "…" + repeat("€", 85)},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				r := newFixture(t, distlock.Config{}, otellock.WithKeyName(func(key string) string { return key }))
				_, err := r.Acquire(background, c.key)
				require.NoError(t, err)
				time.Sleep(time.Minute) // the lease expires

				want := attribute.String("distlock.lock.key", c.want)
				hold := r.span("hold lock")
				require.Contains(t, r.span("acquire lock").Attributes, want)
				require.Contains(t, hold.Attributes, want)
				losses := r.metrics()["losses"].Data.(metricdata.Sum[int64])
				require.Contains(t, losses.DataPoints[0].Attributes.ToSlice(), want)
				require.Less(t, len(hold.Status.Description), 5000)
				require.Contains(t, hold.Status.Description, "lease lost")
			})
		})
	}
}

func TestTheStatusIsValidUTF8AndBounded(t *testing.T) {
	r := newFixture(t, distlock.Config{})
	ctx, cancel := context.WithCancelCause(background)
	cancel(errors.New(strings.Repeat("€", 1<<16) + "cause \xff"))
	_, err := r.TryAcquire(ctx, "k")
	require.Error(t, err)
	status := r.span("acquire lock").Status.Description
	require.True(t, utf8.ValidString(status))
	require.Less(t, len(status), 5000)
	require.Contains(t, status, `cause \xff`)
}
