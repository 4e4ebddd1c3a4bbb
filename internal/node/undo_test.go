package node_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestOnlyAnAcquisitionThatMayHaveSetTheLockIsUndone(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		for answer, undone := range map[string]int64{
			":7\r\n": 1,
			"*3\r\n+refused\r\n:1000\r\n+another\r\n": 0,
			"-OOM command not allowed\r\n":            0,
		} {
			for _, answersFirst := range []bool{false, true} {
				mayAnswer, answered := make(chan struct{}), make(chan struct{})
				n := open(redistest.NewClient(t, redistest.NewMock(t, func(request []string) string {
					if !redistest.IsScript(request) {
						return "-ERR unknown command\r\n"
					}
					<-mayAnswer
					return answer
				})))
				r := n.Start(background, node.Acquire(request("mine")), func(node.Reply) { close(answered) })
				if answersFirst {
					close(mayAnswer)
					<-answered
				}
				var calls atomic.Int64
				r.UndoUnlessRefused(time.Hour, func() { calls.Add(1) })
				if !answersFirst {
					require.Zero(t, calls.Load())
					close(mayAnswer)
				}
				<-answered
				require.NoError(t, n.Close()) // waits for the request
				require.Equal(t, undone, calls.Load(), "%q", answer)
			}
		}
	})
}
