package distlock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func TestLeadAndOnceOutlastAMinuteOfRejectionsOnceAccepted(t *testing.T) {
	nothing := func(context.Context) error { return nil }
	for name, call := range map[string]func(*distlock.Locker) error{
		"Lead": func(l *distlock.Locker) error { return l.Lead(background, "k", nothing) },
		"Once": func(l *distlock.Locker) error { _, err := l.Once(background, "k", time.Hour, nothing); return err },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, store := newLocker(t, distlock.Config{})
				store.lockAsOther("k", time.Hour)
				ended := make(chan error, 2) // the head of the queue, and a caller behind it
				for range cap(ended) {
					go func() { ended <- call(l) }()
				}
				for range 2 {
					store.setVerdict("acquire", distlock.Agreed)
					time.Sleep(5 * time.Second)
					store.setVerdict("acquire", distlock.Rejected)
					time.Sleep(58 * time.Second)
					require.Empty(t, ended)
				}
				began := time.Now()
				require.ErrorIs(t, call(l), distlock.ErrRejected, "a call that was never accepted")
				require.Less(t, time.Since(began), time.Second)
				time.Sleep(7 * time.Second)
				require.Len(t, ended, 2)
				require.ErrorIs(t, <-ended, distlock.ErrRejected)
			})
		})
	}
}

func TestOnceOutlastsRejectionsThatBeginWithItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		for _, op := range []string{"inspect", "release"} {
			store.setVerdict(op, distlock.Rejected)
			time.AfterFunc(3*time.Second, func() { store.setVerdict(op, distlock.Agreed) })
		}
		ran, err := l.Once(background, "k", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.True(t, ran)
	})
}

func TestOnceRepeatsTheRecordOfASuccessThatIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setVerdict("complete", distlock.Rejected)
		time.AfterFunc(3*time.Second, func() { store.setVerdict("complete", distlock.Agreed) })
		_, err := l.Once(background, "k", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		_, err = l.TryAcquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrCompleted)
	})
}
