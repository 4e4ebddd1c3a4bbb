package chaos_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
)

// Operations of a killed client are not recorded. If it sent a release, the lease would have no end
// in the history.
func TestAKilledClientStartsNoOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin, closeAll := chaos.KilledClient()
		begun := make(chan struct{})
		go func() {
			begin(chaos.Op{Kind: chaos.OpRelease})
			close(begun)
		}()
		synctest.Wait()
		select {
		case <-begun:
			require.Fail(t, "a killed client has started an operation")
		default:
		}
		closeAll()
		<-begun
	})
}
