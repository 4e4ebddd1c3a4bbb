package node

import (
	"context"
	"fmt"
	"time"

	"github.com/lilith/distlock/internal/retry"
	"github.com/lilith/distlock/internal/transport"
)

// masters returns each server that may have keys. It waits until ctx ends, and for as
// long as a request with these limits would. Callers share one question to a Cluster, so a server that
// hangs costs one goroutine.
func (n *Node) masters(ctx context.Context, l limits) ([]transport.Server, error) {
	if n.client.Kind != transport.Cluster {
		return n.client.Masters(ctx) // does not block
	}
	patience := min(l.patience, n.client.ReadTimeout(nil))
	timer := time.NewTimer(max(retry.LongestWait(l.timeout), patience))
	defer timer.Stop()
	select {
	case res := <-n.mastersCall.DoChan("", func() (any, error) { return n.client.Masters(context.WithoutCancel(ctx)) }):
		return res.Val.([]transport.Server), res.Err
	case <-timer.C:
		timeout := &transport.TimeoutError{Missing: transport.NoAnswer, Limit: max(l.timeout, patience)}
		return nil, fmt.Errorf("%w to the request for the Cluster's masters", timeout)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
