// Package mutex has a lock with the methods of redsync's Mutex, for programs that call Lock and Unlock.
// It is an example: copy this file into your module, and change it as you need.
//
// As with redsync, nothing renews the lock by default, and nothing stops work that outlasts it. Prefer
// [distlock.Locker.Do] wherever one function can enclose the work. Without the context of
// Handle().Context, your code learns of a lost lock only from Extend or Unlock.
//
// A Mutex differs from redsync's in these ways:
//
//   - Its key is Config.KeyPrefix followed by the name. To share a lock with redsync, the two together
//     must be redsync's name.
//   - Its errors are those of distlock. Compare them with [errors.Is]. When Lock gives up, the error
//     also matches [context.DeadlineExceeded], even if the context has no deadline.
//   - Lock waits for a time, and not for a number of tries. It gives up at once after a permanent error,
//     such as a wrong password. If Redis hangs, each attempt can take the client's ReadTimeout, unless
//     you set Config.NodeTimeout.
//   - The expiry must not be longer than Config.RestartGuard or Config.FailoverGuard, if you set one.
//   - Extend and Unlock fail once the time of Until has passed, even if Redis still has the key.
//   - Unlock ends the lock even if Redis is down, so Extend fails afterwards. The Locker goes on trying
//     to delete the key, so close it before the process exits. If you repeat that Unlock, it can
//     succeed even if the key has expired, is gone or belongs to another holder, because the first
//     request may have deleted it. So that success does not prove that you held the lock to the
//     end. The same applies if the library resends the request after a lost reply.
//   - Unlock works with a cancelled context. No method accepts a nil context.
//   - After an Unlock that succeeds or returns ErrLost, Until and Value return zero values.
//   - There is no Valid, which redsync has deprecated, and nothing like WithSetNXOnExtend.
//   - A lock that expires counts as lost in logs and metrics. To let it expire on purpose, call
//     Handle().Detach() instead of Unlock. A later Unlock then leaves the key alone.
//   - Value is longer. It is a UUID of 36 characters, after Config.Owner and "/" if you set one.
//   - Only the Mutex that has taken a lock can unlock it. For redsync's WithValue, see
//     [distlock.Locker.Resume].
package mutex

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
)

// A Mutex is a lock on one key. It can be locked again after Unlock, and it is not reentrant.
//
// Its methods are safe for concurrent use, but each goroutine that locks needs its own Mutex. If
// two share one and the first one's lock expires, its Unlock would release the second one's lock.
type Mutex struct {
	locker *distlock.Locker
	name   string
	opts   []distlock.Option
	handle atomic.Pointer[distlock.Handle] // nil before Lock and after Unlock
}

// New returns an unlocked Mutex with redsync's defaults: the lock expires after 8 s, and Lock waits
// for 5 s, which is about as long as redsync's 32 tries take. The Mutex has no grace period, and
// ignores the Locker's TTL and MaxRetries.
//
// [distlock.WithTTL] and [distlock.WithWait] change these times. With [distlock.WithMaxHold], the
// lock is renewed in the background. Extend does not restart that limit, so it must cover all of
// the work.
func New(locker *distlock.Locker, name string, opts ...distlock.Option) *Mutex {
	defaults := []distlock.Option{distlock.WithTTL(8 * time.Second), distlock.WithGrace(0), distlock.WithWait(5 * time.Second)}
	return &Mutex{locker: locker, name: name, opts: slices.Concat(defaults, opts)}
}

// LockContext waits for the lock. If another holder keeps it, the error matches [distlock.ErrHeld].
// ctx limits only the wait: cancelling it later does not release the lock.
func (m *Mutex) LockContext(ctx context.Context) error { return m.lock(ctx) }

// TryLockContext is like LockContext, but makes only one attempt.
func (m *Mutex) TryLockContext(ctx context.Context) error { return m.lock(ctx, distlock.WithWait(0)) }

func (m *Mutex) lock(ctx context.Context, opts ...distlock.Option) error {
	handle, err := m.locker.Acquire(ctx, m.name, slices.Concat(m.opts, opts)...)
	if err == nil {
		m.handle.Store(handle)
	}
	return err
}

// UnlockContext releases the lock, and reports whether that has succeeded. If the lock has expired or m
// is not locked, the error matches [distlock.ErrLost]. After any other error, a further call tries again.
func (m *Mutex) UnlockContext(ctx context.Context) (bool, error) {
	handle := m.handle.Swap(nil) // Clear it first, because the release lets the next Lock store its handle.
	if handle == nil {
		return false, m.notLocked()
	}
	err := handle.Release(ctx)
	if err != nil && !errors.Is(err, distlock.ErrLost) {
		m.handle.CompareAndSwap(nil, handle)
	}
	return err == nil, err
}

// ExtendContext resets the expiry of the lock, and reports whether that has succeeded. If the lock has
// expired or m is not locked, the error matches [distlock.ErrLost].
func (m *Mutex) ExtendContext(ctx context.Context) (bool, error) {
	handle := m.Handle()
	if handle == nil || errors.Is(handle.Err(), distlock.ErrReleased) {
		return false, m.notLocked()
	}
	err := handle.Extend(ctx, 0)
	return err == nil, err
}

func (m *Mutex) notLocked() error {
	return fmt.Errorf("mutex %q is not locked: %w", m.name, distlock.ErrLost)
}

// Lock is LockContext without a context.
func (m *Mutex) Lock() error { return m.LockContext(context.Background()) }

// TryLock is TryLockContext without a context.
func (m *Mutex) TryLock() error { return m.TryLockContext(context.Background()) }

// Unlock is UnlockContext without a context.
func (m *Mutex) Unlock() (bool, error) { return m.UnlockContext(context.Background()) }

// Extend is ExtendContext without a context.
func (m *Mutex) Extend() (bool, error) { return m.ExtendContext(context.Background()) }

// Name returns the key of the lock, without Config.KeyPrefix.
func (m *Mutex) Name() string { return m.name }

// Value returns the value that the lock has in Redis.
func (m *Mutex) Value() string { return m.Handle().Token() }

// Until returns when the lock expires, unless it is extended.
func (m *Mutex) Until() time.Time { return m.Handle().ValidUntil() }

// Handle returns the current lease. It has the fencing token, and a context that is cancelled when
// the lock expires. Before Lock and after a successful Unlock, the result is nil, which acts like a
// lost lease.
func (m *Mutex) Handle() *distlock.Handle { return m.handle.Load() }
