package queue

// Queues returns how many keys have a queue.
func (t *Table[C, R]) Queues() int { return len(t.byKey) }

// Streaks returns how many keys have a streak.
func (t *Table[C, R]) Streaks() int { return len(t.streaks) }

// IsPlanning reports whether w is a follower that must plan.
func (w *Waiter[C, R]) IsPlanning() bool { return w.state == Planning }
