package diagnose

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

func TestASlowLinkIsNotTakenForAWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := func(there, back, shift time.Duration) clock {
			c, err := readClock(t.Context(), func(cmd redis.Cmder) error {
				time.Sleep(there)
				cmd.(*redis.TimeCmd).SetVal(time.Now().Add(shift))
				time.Sleep(back)
				return nil
			})
			require.NoError(t, err)
			return c
		}
		master := read(0, 3*time.Second, 0)
		require.False(t, read(3*time.Second, 0, 0).differsFrom(master, time.Millisecond))
		require.True(t, read(3*time.Second, 0, time.Second).differsFrom(master, time.Millisecond))
	})
}
