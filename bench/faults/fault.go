package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// A fault is a row of the table. Its function knows nothing of the library that the workers use.
type fault struct {
	name       string
	deployment deployment
	play       func(*trial) outcome
}

var faults = []fault{
	{"the work outlasts the TTL", oneServer, longWork},
	{"the holder is paused", oneServer, holderPaused},
	{"the holder is partitioned", oneServer, holderCutOff},
	{"the holder is killed", oneServer, holderKilled},
	{"the reply to a lock is lost", oneServer, grantLost},
	{"the reply to a release is lost", oneServer, releaseLost},
	{"eight idle connections are dead", oneServer, deadConnections},
	{"one of three masters hangs", quorum, minorityHangs},
	{"one of three masters dies a second after a contested vote", stockQuorum, deathAfterContest},
	{"a rolling restart of three masters, each back at once", stockQuorum, rollingRestart(0)},
	{"a rolling restart of three masters, each down for 3 s", stockQuorum, rollingRestart(3 * time.Second)},
	{"the key is deleted", oneServer, keyDeleted},
	{"a lock is on two of three masters, and one restarts empty", quorum, restartInMajority},
	{"the only Redis restarts empty", oneServer, restart},
	{"the same, but nobody else wants the lock", oneServer, restartWithoutRival},
	{"the only Redis restarts empty while the holder is partitioned", oneServer, restartWithoutHolder},
	{"the same, but the other process is a standby that waits", oneServer, restartBesideStandby},
	{"a failover loses the last writes", replicated, failover},
}

// faultsNamed returns the faults whose names contain one of the texts, or all faults if there is no text.
func faultsNamed(texts []string) ([]fault, error) {
	for _, text := range texts {
		if !slices.ContainsFunc(faults, func(f fault) bool { return strings.Contains(f.name, text) }) {
			return nil, fmt.Errorf("no fault has %q in its name", text)
		}
	}
	return slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		isNamed := slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(f.name, text) })
		return len(texts) > 0 && !isNamed
	}), nil
}

func longWork(t *trial) outcome {
	t.mustLock(t.first)
	o, lost := t.compete(ttl * 3 / 2)
	o.workCancelled = lost
	return o
}

// holderPaused stops the holder's process between its last look at the lock and its write.
func holderPaused(t *trial) outcome {
	t.mustLock(t.first)
	t.first.claim()
	t.check(t.first.process.Suspend())
	t.lockAtLast(t.second)
	t.second.claim()
	t.require(t.second.write(), "the database has refused the write of the present holder")
	t.check(t.first.process.Resume())
	return outcome{staleWrite: t.first.write()}
}

func holderCutOff(t *trial) outcome {
	t.mustLock(t.first)
	t.first.links[0].cut()
	o, _ := t.compete(2 * ttl)
	o.toStop, o.noLock = o.noLock, 0 // the key expires at the same time, however early its holder stops
	return o
}

func holderKilled(t *trial) outcome {
	t.mustLock(t.first)
	t.check(t.first.process.Kill())
	return t.awaitLock(t.second)
}

func grantLost(t *trial) outcome {
	link := t.first.links[0]
	link.loseReply(key)
	o := t.awaitLock(t.first)
	t.require(link.hasLostReply(), "no reply was lost")
	return o
}

func releaseLost(t *trial) outcome {
	t.mustLock(t.first)
	link := t.first.links[0]
	link.loseReply(key)
	released := t.first.unlock()
	t.require(link.hasLostReply(), "no reply was lost")
	o := t.awaitLock(t.second)
	o.falseError = !released
	return o
}

// deadConnections acts like a NAT gateway that has forgotten a client's connections. New ones work.
func deadConnections(t *trial) outcome {
	const idle = 8
	t.first.fillPools(idle)
	t.first.links[0].forgetConnections()
	return t.awaitLock(t.first)
}

// minorityHangs reports the slowest of some calls, each with its release.
func minorityHangs(t *trial) (o outcome) {
	const calls = 10
	t.check(t.servers[0].Suspend())
	for range calls {
		began := time.Now()
		call := t.awaitLock(t.first)
		released := t.first.unlock()
		o.failedCall = o.failedCall || call.failedCall || !released
		o.noLock = max(o.noLock, time.Since(began))
	}
	return o
}

func keyDeleted(t *trial) outcome {
	t.mustLock(t.first)
	admin := redis.NewClient(&redis.Options{Addr: t.servers[0].Addr()})
	defer admin.Close()
	deleted, err := admin.Del(t.ctx, key).Result()
	t.check(err)
	t.require(deleted == 1, "there was no key to delete")
	return t.afterLoss()
}

// restartInMajority keeps the holder from the third master. With all three, a restart of one would do no harm.
func restartInMajority(t *trial) outcome {
	t.first.links[2].cut()
	return restart(t)
}

func restart(t *trial) outcome {
	t.mustLock(t.first)
	t.restart(t.servers[0])
	return t.afterLoss()
}

func restartWithoutRival(t *trial) outcome {
	t.mustLock(t.first)
	t.restart(t.servers[0])
	_, lost := t.first.work(ttl * 3 / 2)
	return outcome{workCancelled: lost}
}

// restartWithoutHolder keeps the holder from the new server, so it can neither restore its key nor learn of the loss.
func restartWithoutHolder(t *trial) outcome {
	t.mustLock(t.first)
	t.first.links[0].cut()
	t.restart(t.servers[0])
	return t.afterLoss()
}

// restartBesideStandby is like restartWithoutHolder, but the second worker has been waiting for some seconds.
func restartBesideStandby(t *trial) outcome {
	t.mustLock(t.first)
	var fault sync.WaitGroup
	defer fault.Wait()
	fault.Go(func() {
		sleep(t.ctx, 3*time.Second)
		t.first.links[0].cut()
		t.restart(t.servers[0])
	})
	o, _ := t.compete(2 * ttl)
	o.toStop, o.noLock = o.noLock, 0 // as in holderCutOff
	return o
}

// afterLoss lets the workers compete for a key that Redis has lost.
func (t *trial) afterLoss() outcome {
	began := time.Now()
	o, lost := t.compete(ttl * 3 / 2)
	if !lost && o.twoOwners <= 0 {
		return o // The holder has kept its lock to the end of its work, so the other worker had to wait.
	}
	if o.twoOwners <= 0 {
		o.noLock = time.Since(began)
	}
	if o.twoOwners <= 0 && o.noLock < noticeable {
		t.fail(errLateRival)
	}
	return o
}

// failover cuts the master off from its replicas, lets it take a call, and replaces it by one of them.
func failover(t *trial) outcome {
	const wait = 3 * time.Second
	t.replication.cut()
	_, granted := t.first.lock(key, wait)
	t.promote()
	if granted {
		return t.afterLoss()
	}
	o := t.awaitLock(t.second)
	o.failedCall = true
	return o
}
