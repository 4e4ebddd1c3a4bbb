package transport

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A flight reads the clock before it waits for the mutex. So in a busy process, answers can be recorded in the wrong order.
func TestAnAnswerThatIsRecordedLateShortensNoWait(t *testing.T) {
	const ms = time.Millisecond
	l := newLane(New(&Client{}, Options{}), route{})
	request := func() *Request { return &Request{sender: l.sender, lane: l, Timeout: 100 * ms} }
	queued, renewal, inFlight := request(), request(), request()
	renewal.LeaseLeft = time.Minute
	l.newFlight([]*Request{inFlight}, 2*ms).isWritten = true

	for _, answeredAt := range []instant{300 * ms, 100 * ms} {
		l.record(&flight{requests: []*Request{request()}, since: ms, isWritten: true}, nil, answeredAt)
		for _, r := range []*Request{queued, renewal, inFlight} {
			require.Equal(t, 300*ms+r.allowedWait(), r.deadline())
		}
	}
}
