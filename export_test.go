package distlock

// Waiting returns how many callers wait in l and have no request in flight.
func Waiting(l *Locker) int {
	l.queues.mu.Lock()
	defer l.queues.mu.Unlock()
	n := 0
	for _, q := range l.queues.byKey {
		n += len(q.followers)
		if q.head.state != attempting {
			n++
		}
	}
	return n
}

// Streaks returns how many streaks l keeps.
func Streaks(l *Locker) int {
	l.queues.mu.Lock()
	defer l.queues.mu.Unlock()
	return len(l.queues.streaks)
}
