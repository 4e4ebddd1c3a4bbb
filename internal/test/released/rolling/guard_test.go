//go:build integration && long

package rolling_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/released/worker"
)

const marker = "distlock:guard:1"

func TestOneVersionContinuesTheOthersFailoverGuard(t *testing.T) {
	t.Parallel()
	require.NoError(t, buildWorkers())
	for _, order := range [][2]string{{release, current}, {current, release}} {
		t.Run(order[0]+", then "+order[1], func(t *testing.T) {
			t.Parallel()
			const guard = "-failover-guard=1h"
			master := redistest.Start(t)
			redistest.Start(t).Follow(master)
			s := &servers{nodes: []*redistest.Server{master}}
			first, second := s.start(t, order[0], often, guard), s.start(t, order[1], often, guard)

			require.Contains(t, first.Ask("acquire", "job", time.Minute, 0), "locks resume in")
			written := master.Do("GET", marker)
			require.Contains(t, second.Ask("acquire", "job", time.Minute, 0), "locks resume in")
			require.Equal(t, written, master.Do("GET", marker), "the guard has started again")

			fields := strings.Fields(fmt.Sprint(written))
			require.Len(t, fields, 3)
			longer := s.start(t, current, often, "-failover-guard=2h")
			require.Contains(t, longer.Ask("acquire", "job", time.Minute, 0), "locks resume in")
			raised := fields[0] + " " + fields[1] + " 7200000"
			for _, p := range []*worker.Process{first, second} {
				require.Contains(t, p.Ask("acquire", "job", time.Minute, 0), "locks resume in")
				require.Equal(t, raised, master.Do("GET", marker))
			}

			master.Do("SET", marker, fields[0]+" 1 "+fields[2]) // The guard began long ago.
			held := second.Acquire("job", time.Minute, 0)
			first.RequireAnswer("held", "acquire", "job", time.Minute, 0)
			second.RequireAnswer("ok", "release", "job")
			require.Greater(t, first.Acquire("job", time.Minute, 0).Fence, held.Fence)
		})
	}
}
