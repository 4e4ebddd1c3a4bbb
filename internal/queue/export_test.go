package queue

// Queues returns how many keys have a queue.
func (t *Table[C, R]) Queues() int { return len(t.byKey) }

// Streaks returns how many keys have a streak.
func (t *Table[C, R]) Streaks() int { return len(t.streaks) }
