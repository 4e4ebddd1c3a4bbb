package queue

// A Countable is a Table, or a value that embeds one as a Countable. The method is unexported, so a
// Locker that embeds a Countable gains no API, and tests in other packages can still call Count.
type Countable interface{ count() Counts }

// Counts says how much a Table holds.
type Counts struct {
	Waiting int // callers, except heads whose own request is in flight
	Streaks int
}

// Count is for tests that wait until a caller has joined, or that look for leaks.
func Count(c Countable) Counts { return c.count() }

func (t *Table[C, R]) count() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := Counts{Streaks: len(t.streaks)}
	for _, q := range t.byKey {
		for ; q != nil; q = q.sibling {
			c.Waiting += len(q.followers)
			if q.head.state != Attempt {
				c.Waiting++
			}
		}
	}
	return c
}
