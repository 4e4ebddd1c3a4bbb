package client

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
)

// Operations of a killed client are not recorded. If it sent a release, the lease would have no end
// in the history.
func TestAKilledClientStartsNoOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &localInstance{dead: true, disconnected: make(chan struct{})}
		begun := make(chan struct{})
		go func() {
			l.Begin(history.Op{Kind: history.OpRelease})
			close(begun)
		}()
		synctest.Wait()
		select {
		case <-begun:
			require.Fail(t, "a killed client has started an operation")
		default:
		}
		close(l.disconnected)
		<-begun
	})
}
