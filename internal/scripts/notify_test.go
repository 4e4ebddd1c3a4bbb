package scripts_test

import "github.com/lilith/distlock/internal/scripts"

// releaseAndNotify is a release that notifies the next waiting process, except for the entry.
func releaseAndNotify(token, except string) call {
	c := release(token, scripts.BuryIfMissing)
	c.keys = append(c.keys, waitingReaders, queue)
	if except != "" {
		c.args = append(c.args, scripts.BuryIfMissing, except)
	}
	return c
}

var notifyScenarios = []scenario{
	{
		name:       "notify: the process that has waited longest is notified and leaves the queue",
		given:      append(queued(short, first, second), set(lock, own, long)),
		subscribed: []string{first, second},
		call:       releaseAndNotify(own, ""),
		want:       outcome{reply: 2, message: notification(first, own), queue: queueOf(short, second)},
		again:      &outcome{reply: 0, tombstone: text("", short), queue: queueOf(short, second)},
	},
	{
		name:  "notify: without a queue the lock is released",
		given: []command{set(lock, own, long)},
		call:  releaseAndNotify(own, caller),
		want:  outcome{reply: 1},
		again: &onlyTombstone,
	},
	{
		name:       "notify: the caller's entry leaves the queue without a message",
		given:      append(queued(short, caller, first), set(lock, own, long)),
		subscribed: []string{caller, first},
		call:       releaseAndNotify(own, caller),
		want:       outcome{reply: 2, message: notification(first, own)},
		again:      &onlyTombstone,
	},
	{
		name:       "notify: a queue of the caller's entry alone notifies no process",
		given:      append(queued(short, caller), set(lock, own, long)),
		subscribed: []string{caller},
		call:       releaseAndNotify(own, caller),
		want:       outcome{reply: 1},
		again:      &onlyTombstone,
	},
	{
		name:       "notify: an entry without a subscriber leaves the queue, and the next is notified",
		given:      append(queued(short, gone, first, second), set(lock, own, long)),
		subscribed: []string{first},
		call:       releaseAndNotify(own, caller),
		want:       outcome{reply: 2, message: notification(first, own), queue: queueOf(short, second)},
		again:      &outcome{reply: 0, tombstone: text("", short), queue: queueOf(short, second)},
	},
	{
		name:  "notify: entries without subscribers leave the queue",
		given: append(queued(short, first, second), set(lock, own, long)),
		call:  releaseAndNotify(own, caller),
		want:  outcome{reply: 1},
		again: &onlyTombstone,
	},
	{
		name: "notify: at most sixteen entries are tried",
		given: append(queued(short, gone+"0", gone+"1", gone+"2", gone+"3", gone+"4", gone+"5", gone+"6", gone+"7",
			gone+"8", gone+"9", gone+"10", gone+"11", gone+"12", gone+"13", gone+"14", gone+"15", first), set(lock, own, long)),
		subscribed: []string{first},
		call:       releaseAndNotify(own, caller),
		want:       outcome{reply: 1, queue: queueOf(short, first)},
		again:      &outcome{reply: 0, tombstone: text("", short), queue: queueOf(short, first)},
	},
	{
		name:       "notify: a process on a Cluster gets the message",
		given:      append(queued(short, onCluster, first), set(lock, own, long)),
		subscribed: []string{onCluster, first},
		call:       releaseAndNotify(own, caller),
		want:       outcome{reply: 2, message: notification(onCluster, own), queue: queueOf(short, first)},
		again:      &outcome{reply: 0, tombstone: text("", short), queue: queueOf(short, first)},
	},
	{
		name:       "notify: a process on a Cluster counts as notified without a subscriber at this node",
		given:      append(queued(short, gone, onCluster, first), set(lock, own, long)),
		subscribed: []string{first},
		call:       releaseAndNotify(own, caller),
		want:       outcome{reply: 2, queue: queueOf(short, first)},
		again:      &outcome{reply: 0, tombstone: text("", short), queue: queueOf(short, first)},
	},
	{
		name:       "notify: releasing a free lock notifies no process",
		given:      queued(short, first),
		subscribed: []string{first},
		call:       releaseAndNotify(own, caller),
		want:       outcome{reply: 0, tombstone: text("", short), queue: queueOf(short, first)},
	},
	{
		name:       "notify: releasing another token's lock notifies no process",
		given:      append(queued(short, first), set(lock, other, long)),
		subscribed: []string{first},
		call:       releaseAndNotify(own, caller),
		want: outcome{
			reply: refused(long, other),
			lock:  text(other, long), tombstone: text("", short), queue: queueOf(short, first),
		},
	},
	{
		name:  "notify: a queue of another type does not prevent the release",
		given: []command{set(lock, own, long), set(queue, "x", long)},
		call:  releaseAndNotify(own, caller),
		want:  outcome{reply: 1, queue: text("x", long)},
		again: &outcome{reply: 0, tombstone: text("", short), queue: text("x", long)},
	},
	{
		name:       "notify: the message has a token of any bytes",
		given:      append(queued(short, first), set(lock, anyBytes, long)),
		subscribed: []string{first},
		call:       releaseAndNotify(anyBytes, caller),
		want:       outcome{reply: 2, message: notification(first, anyBytes)},
		again:      &onlyTombstone,
	},
	{
		name:       "notify: a release without the queue's key notifies no process",
		given:      append(queued(short, first), set(lock, own, long)),
		subscribed: []string{first},
		call:       release(own, scripts.BuryIfMissing),
		want:       outcome{reply: 1, queue: queueOf(short, first)},
		again:      &outcome{reply: 0, tombstone: text("", short), queue: queueOf(short, first)},
	},
}
