package docs_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

func sendInvoice(ctx context.Context, locker *distlock.Locker, send func(context.Context) error) string {
	ran := false
	err := locker.Do(ctx, "invoice:42", func(ctx context.Context) error {
		ran = true
		return send(ctx)
	})
	switch {
	case err == nil:
		return "sent"
	case !ran:
		return "not sent"
	default:
		return "perhaps sent: look before you send it again"
	}
}

func TestAVariableTellsWhetherTheWorkRan(t *testing.T) {
	servers, clients := redistest.Minis(t, 1)
	locker, err := single.New(clients[0], distlock.Config{NodeTimeout: 10 * time.Second, MaxRetries: distlock.NoRetries})
	require.NoError(t, err)
	defer locker.Close()
	brief, err := single.New(clients[0], distlock.Config{TTL: 300 * time.Millisecond, MaxRetries: distlock.RetryForever})
	require.NoError(t, err)
	defer brief.Close()
	require.Equal(t, "sent", sendInvoice(t.Context(), locker, func(ctx context.Context) error {
		require.Equal(t, "not sent", sendInvoice(ctx, locker, nil), "it is held")
		return nil
	}))
	require.Equal(t, "perhaps sent: look before you send it again", sendInvoice(t.Context(), brief, func(ctx context.Context) error {
		servers[0].Del("invoice:42")
		<-ctx.Done()
		return nil
	}))
}
