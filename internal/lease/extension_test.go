package lease_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/lease"
)

func TestOnlyAConfirmedExtensionLengthensTheLeaseAndFromItsSending(t *testing.T) {
	for name, c := range map[string]struct {
		ttl        time.Duration
		answer     lease.Answer
		length     time.Duration
		extensions int
		errAtEnd   error
	}{
		"confirmed":             {ttl, lease.Confirmed, time.Second + validity, 1, errExpired},
		"confirmed but shorter": {time.Second, lease.Confirmed, validity, 1, errExpired},
		"unknown":               {ttl, lease.Unknown, validity, 0, errUnanswered},
		"unknown but shorter":   {time.Second, lease.Unknown, validity, 0, errExpired},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := hold()
				time.Sleep(time.Second)
				justLost, err := h.extend(c.ttl, 500*ms, c.answer)
				require.NoError(t, err)
				require.False(t, justLost)
				require.Equal(t, c.length, h.length())
				_, extensions := h.Term()
				require.Equal(t, c.extensions, extensions)
				<-h.Done()
				require.Same(t, c.errAtEnd, h.Err())
			})
		})
	}
}

func TestARefusedExtensionEndsTheLeaseAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		justLost, err := h.extend(ttl, 0, lease.Refused)
		require.True(t, justLost)
		require.Same(t, errRefused, err)
		require.Same(t, errRefused, h.Err())
		require.Zero(t, h.losses.Load(), "the caller of Apply reports the loss")
		_, _, err = h.BeginExtension(ttl)
		require.Same(t, errRefused, err)
	})
}

func TestAConfirmationAfterTheEndDoesNotReviveTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		justLost, err := h.extend(time.Hour, validity, lease.Confirmed)
		require.True(t, justLost)
		require.Same(t, errExpired, err)
		require.False(t, h.IsHeld())

		h = hold()
		time.AfterFunc(ms, func() { h.End(errReleased, 0) })
		justLost, err = h.extend(time.Hour, 2*ms, lease.Confirmed)
		require.False(t, justLost)
		require.Same(t, errReleased, err)
		require.Equal(t, validity, h.length())
	})
}

func TestLateAnswersDecideAnUnknownExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		time.Sleep(time.Second)
		term, _, err := h.BeginExtension(ttl)
		require.NoError(t, err)
		h.FinishExtension()
		_, _ = h.Apply(term, lease.Unknown, errUnanswered)
		time.Sleep(time.Second)
		_, _ = h.Apply(term, lease.Confirmed, nil)
		require.Equal(t, time.Second+validity, h.length())
		<-h.Done()
		require.Same(t, errExpired, h.Err())
	})
}

func TestARepairCoversTheNewTermAndThePresentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		time.Sleep(time.Second)
		_, repairTTL, _ := h.BeginExtension(time.Hour)
		require.Equal(t, time.Hour, repairTTL)
		_, repairTTL, _ = h.BeginExtension(10 * ms)
		require.GreaterOrEqual(t, margin.Validity(repairTTL), validity-time.Second)
		require.Less(t, margin.Validity(repairTTL-ms), validity-time.Second)
	})
}

func TestALeaseThatFallsBackEndsWithTheEarlierTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		first, _ := h.Term()
		_, err := h.extend(time.Hour, 0, lease.Confirmed)
		require.NoError(t, err)
		done := h.Done()
		time.Sleep(validity - 100*ms)
		require.False(t, h.FallBack(first, errUnanswered))
		<-done
		require.LessOrEqual(t, h.age(), validity)
		require.Same(t, errUnanswered, h.Err())

		require.True(t, hold().FallBack(lease.Term{}, errUnanswered), "without any term")
	})
}

func TestALeaseThatFallsBackIsRenewedBeforeTheEarlierTermEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		first, _ := h.Term()
		h.StartRenewal(func(time.Duration) bool {
			_, err := h.extend(ttl, 0, lease.Confirmed)
			return err == nil
		}, first.Start.Add(2*ttl), time.Second)
		time.Sleep(ttl * 3 / 4)
		h.FallBack(first, errUnanswered)
		time.Sleep(ttl / 2)
		require.NoError(t, h.Err())
		<-h.Done()
	})
}
