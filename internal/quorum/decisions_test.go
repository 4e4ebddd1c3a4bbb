package quorum_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/quorum"
)

// A lease is what the methods below make their requests of.
type lease struct {
	backend.AcquireRequest
	resumed, repeated bool
	left              time.Duration
}

// request returns a lease with the token "own", after the changes.
func request(changes ...func(*lease)) lease {
	l := lease{AcquireRequest: backend.AcquireRequest{
		Limits: backend.Limits{NodeTimeout: 200 * ms}, Key: "k", Token: "own", TTL: 10 * hour, Wake: true, Permits: 1, FencingHint: 1,
	}}
	for _, change := range changes {
		change(&l)
	}
	return l
}

func forPermit(l *lease)      { l.Permits = 2 }
func forReader(l *lease)      { l.Shared, l.Token = true, owner.Shared(someID) }
func resumed(l *lease)        { l.resumed = true }
func repeated(l *lease)       { l.repeated = true }
func awaitsMajority(l *lease) { l.MajorityTimeout, l.left = 2*time.Second, 4*time.Second }
func asAnother(l *lease)      { l.Token = "next" }

func (l lease) release() backend.ReleaseRequest {
	return backend.ReleaseRequest{
		Limits: l.Limits, Key: l.Key, Token: l.Token, TTL: l.TTL, Wake: l.Wake, Resume: l.resumed, Repeated: l.repeated,
	}
}

type method func(*quorum.Store, lease) backend.Verdict

func acquire(s *quorum.Store, l lease) backend.Verdict {
	return s.Acquire(background, l.AcquireRequest).Verdict
}

func extend(s *quorum.Store, l lease) backend.Verdict {
	return s.Extend(background, backend.ExtendRequest{
		Limits: l.Limits, Key: l.Key, Token: l.Token, TTL: l.TTL, FencingToken: l.FencingHint, Resume: l.resumed, LeaseLeft: l.left,
		RepairTTL: hour, Held: func() bool { return true },
	}).Verdict
}

func release(s *quorum.Store, l lease) backend.Verdict {
	return s.Release(background, l.release()).Verdict
}

func complete(s *quorum.Store, l lease) backend.Verdict {
	return s.Complete(background, backend.CompleteRequest{ReleaseRequest: l.release(), Record: "done", Keep: hour}).Verdict
}

func handOverToNext(s *quorum.Store, l lease) backend.Verdict {
	return s.HandOver(background, backend.HandOverRequest{
		Release: l.release(), Acquire: request(asAnother).AcquireRequest, OnAcquired: func(backend.AcquireResult) {},
	}).Verdict
}

func acquireNext(s *quorum.Store, _ lease) backend.Verdict { return acquire(s, request(asAnother)) }

// inTurn calls the methods a second apart, and returns the verdict of the last one.
func inTurn(methods ...method) method {
	return func(s *quorum.Store, l lease) backend.Verdict {
		for _, m := range methods[:len(methods)-1] {
			m(s, l)
			time.Sleep(time.Second)
		}
		return methods[len(methods)-1](s, l)
	}
}

var (
	other, third = heldBy("other", hour), heldBy("third", hour)
	success      = heldBy(owner.Completed(someID), hour)
	leftover     = heldBy("own", hour)
	handedOver   = answer{[]any{int64(1), int64(1)}, ms}
)

func TestWhatTheStoreSendsAfterTheReplies(t *testing.T) {
	type nodes = [][]answer
	for name, c := range map[string]struct {
		call    method
		req     lease
		answers nodes
		verdict backend.Verdict
		last    string // what the last node is asked
	}{
		"a refusal needs no rollback": {
			acquire, request(), nodes{{other}}, backend.Denied, "acquire own",
		},
		"a refusal after the verdict needs no rollback": {
			acquire, request(), nodes{{other}, {other}, {other.at(50 * ms)}}, backend.Denied, "acquire own",
		},
		"a grant beside another owner is rolled back in silence": {
			acquire, request(), nodes{{other}, {other}, {agrees}}, backend.Denied, "acquire own, release own buries",
		},
		"a grant in a split vote is rolled back with a notification": {
			acquire, request(), nodes{{other}, {third}, {agrees}}, backend.Denied, "acquire own, release own buries notifies",
		},
		"the grant of a permit in a split vote is rolled back in silence": {
			acquire, request(forPermit), nodes{{other}, {third}, {agrees}}, backend.Denied, "acquire own, release own buries",
		},
		"on the only node, the rollback of a permit notifies": {
			acquire, request(forPermit), nodes{{breaks, breaks}}, backend.Unanswered, "acquire own, acquire own, release own buries notifies",
		},
		"a node whose connection breaks is rolled back": {
			acquire, request(),
			nodes{{other.at(5 * ms)}, {other.at(5 * ms)}, {breaks, breaks}},
			backend.Denied,
			"acquire own, acquire own, release own buries",
		},
		"on the only node, a rollback that hangs is sent again": {
			acquire, request(),
			nodes{{breaks, breaks, {int64(1), hour}}},
			backend.Unanswered,
			"acquire own, acquire own, release own buries notifies, release own buries notifies",
		},
		"a copy that is refused may follow one that is granted later": {
			acquire, request(), nodes{{breaks, other}}, backend.Denied, "acquire own, acquire own, release own buries notifies",
		},
		"an acquisition whose answer does not come is rolled back after the verdict": {
			acquire, request(), nodes{{other}, {other}, {other.at(time.Minute)}}, backend.Denied, "acquire own, release own buries",
		},
		"a failed second phase is rolled back": {
			acquire, request(),
			nodes{{other}, {agrees.at(3 * ms), lacksKey}, {{int64(2), 3 * ms}}},
			backend.Denied, "acquire own, accept own, release own buries notifies",
		},
		"an acquisition is not copied after the verdict": {
			acquire, request(), nodes{{agrees}, {agrees}, {breaks.at(50 * ms)}}, backend.Agreed, "acquire own",
		},
		"a hand-over is not copied after the verdict": {
			handOverToNext, request(),
			nodes{{handedOver}, {handedOver}, {breaks.at(50 * ms)}},
			backend.Agreed,
			"handover own, release own buries notifies",
		},
		"a success replaces a grant": {
			acquire, request(), nodes{{success}, {success}, {agrees}}, backend.Denied, "acquire own, complete own buries",
		},
		"a success waits for a slower node": {
			acquire, request(), nodes{{success}, {success}, {agrees.at(50 * ms)}}, backend.Denied, "acquire own, complete own buries",
		},
		"a success is copied to a node that abstains": {
			acquire, request(), nodes{{success}, {success}, {abstains}}, backend.Denied, "acquire own, acquire completed",
		},
		"a success replaces what a node that abstains may have granted": {
			acquire, request(),
			nodes{{success}, {success}, {breaks, abstains}},
			backend.Denied,
			"acquire own, acquire own, complete own buries",
		},
		"a success is not copied near the end of its period": {
			acquire, request(),
			nodes{{success}, {heldBy(owner.Completed(someID), 150*ms)}, {agrees}},
			backend.Denied,
			"acquire own, release own buries",
		},
		"a reader copies no success": {
			acquire, request(forReader), nodes{{success}, {success}, {agrees}}, backend.Denied, "share shared, unshare shared buries",
		},
		"the token of a failed attempt is a leftover": {
			inTurn(acquire, acquireNext), request(),
			nodes{{other, other}, {other}, {agrees, agrees, leftover}},
			backend.Agreed,
			"acquire own, release own buries, acquire next, release own buries, acquire next",
		},
		"a released token is a leftover on the only node": {
			inTurn(release, acquireNext), request(),
			nodes{{agrees, leftover}},
			backend.Agreed,
			"release own notifies, acquire next, release own buries, acquire next",
		},
		"a released token is a leftover where its release was not awaited": {
			inTurn(release, acquireNext), request(),
			nodes{{agrees, other}, {agrees}, {agrees.at(50 * ms), leftover}},
			backend.Agreed,
			"release own notifies, acquire next, release own buries, acquire next",
		},
		"an attempt that has failed removes no leftover": {
			inTurn(release, acquireNext), request(),
			nodes{{agrees, other}, {agrees, other}, {agrees.at(50 * ms), leftover.at(50 * ms)}},
			backend.Denied, "release own notifies, acquire next",
		},
		"an attempt that fails after it has removed a leftover is rolled back": {
			inTurn(release, acquireNext), request(),
			nodes{{agrees, leftover, agrees, breaks, breaks}},
			backend.Unanswered,
			"release own notifies, acquire next, release own buries, acquire next, acquire next, release next buries notifies",
		},
		"a repair needs a tombstone": {
			inTurn(extend, release), request(),
			nodes{{}, {}, {lacksKey}},
			backend.Agreed,
			"extend own, acquire own, release own buries notifies",
		},
		"a repair does not make a resumed token a leftover after its release": {
			inTurn(extend, release, acquireNext), request(resumed),
			nodes{{agrees, agrees, other}, {}, {lacksKey, agrees, agrees, leftover}},
			backend.Denied, "extend own, acquire own, release own buries notifies, acquire next",
		},
		"a repair does not make a resumed token a leftover after its success": {
			inTurn(extend, complete, acquireNext), request(resumed),
			nodes{{agrees, agrees, other}, {}, {lacksKey, agrees, agrees, leftover}},
			backend.Denied, "extend own, acquire own, complete own buries notifies, acquire next",
		},
		"a grant is released if the copy of a success fails": {
			acquire, request(),
			nodes{{success}, {success}, {agrees, breaks, breaks}},
			backend.Denied,
			"acquire own, complete own buries, complete own buries, release own buries notifies",
		},
		"a resumed token is no leftover": {
			inTurn(release, acquireNext), request(resumed), nodes{{agrees, leftover}}, backend.Denied, "release own notifies, acquire next",
		},
		"the release of a resumed token is neither copied nor repeated": {
			release, request(resumed), nodes{{breaks}}, backend.Unanswered, "release own notifies",
		},
		"a copy of an acquisition needs a tombstone at the end of a run": {
			inTurn(acquire, complete), request(), nodes{{breaks, agrees}}, backend.Agreed, "acquire own, acquire own, complete own buries notifies",
		},
		"a node that was never reached needs no clean-up": {
			acquire, request(), nodes{{unreached}}, backend.Unanswered, "acquire own",
		},
		"a node that a lease never reached needs no clean-up after its release": {
			inTurn(acquire, release), request(), nodes{{agrees}, {agrees}, {unreached, unreached}}, backend.Agreed, "acquire own, release own notifies",
		},
		"a copy of a release may find the key gone": {
			release, request(), nodes{{breaks, lacksKey}}, backend.Agreed, "release own notifies, release own notifies",
		},
		"a repeated release may find the key gone": {
			release, request(repeated), nodes{{lacksKey}}, backend.Agreed, "release own notifies",
		},
		"a first release must find the key": {
			release, request(), nodes{{lacksKey}}, backend.Denied, "release own notifies",
		},
		"a late node is repaired after an extension": {
			extend, request(), nodes{{agrees}, {agrees}, {lacksKey.at(50 * ms)}}, backend.Agreed, "extend own, acquire own",
		},
		"a late node is not repaired after an extension that is denied": {
			extend, request(), nodes{{lacksKey}, {lacksKey}, {lacksKey.at(50 * ms)}}, backend.Denied, "extend own",
		},
		"a node that misses a success loses the lock": {
			complete, request(),
			nodes{{agrees.at(5 * ms)}, {agrees.at(5 * ms)}, {breaks, breaks}},
			backend.Agreed,
			"complete own notifies, complete own notifies, release own buries notifies",
		},
		"a node that misses the success of a resumed lease gets one release": {
			complete, request(resumed),
			nodes{{agrees.at(5 * ms)}, {agrees.at(5 * ms)}, {breaks, breaks, breaks}},
			backend.Agreed,
			"complete own buries notifies, complete own buries notifies, release own buries notifies",
		},
		"a minority keeps neither lock nor success of a lease that was lost": {
			complete, request(),
			nodes{{other}, {other}, {agrees}},
			backend.Denied,
			"complete own notifies, release own buries notifies, release done buries notifies",
		},
	} {
		t.Run(name, func(t *testing.T) {
			asked := withScripted(t, c.answers, func(t *testing.T, s *quorum.Store) {
				require.Equal(t, c.verdict, c.call(s, c.req))
			})
			// Two requests of the clean-up may overtake each other.
			require.ElementsMatch(t, strings.Split(c.last, ", "), strings.Split(asked[len(asked)-1], ", "))
		})
	}
}

func TestHowLongTheStoreWaits(t *testing.T) {
	type nodes = [][]answer
	const withoutMajorityTimeout = 700 * ms // three and a half node timeouts
	slowly := []answer{agrees.at(time.Second)}
	hung := []answer{hangs, hangs, hangs}
	for name, c := range map[string]struct {
		call    method
		answers nodes
		took    time.Duration
	}{
		"for a majority, with a majority timeout":                            {acquire, nodes{slowly, slowly, hung}, time.Second},
		"for the node that decides a split vote, without a majority timeout": {acquire, nodes{{other}, {agrees}, hung}, withoutMajorityTimeout + ms},
		"for the node on which a lease depends, with a majority timeout":     {extend, nodes{{lacksKey}, {agrees}, slowly}, time.Second},
		"for a silent node on which a lease depends, with a majority timeout": {
			inTurn(extend, extend),
			nodes{{agrees, lacksKey}, {}, append([]answer{breaks, breaks}, slowly...)},
			2*time.Second + ms,
		},
		"for the rollback of a grant":             {acquire, nodes{{other}, {other}, {agrees, agrees.at(30 * ms)}}, 32 * ms},
		"for a rollback that hangs, only briefly": {acquire, nodes{{other}, {other}, {agrees, hangs}}, 102 * ms},
		"for both phases of an acquisition, with one majority timeout": {
			acquire, nodes{append(slowly, hangs, hangs), {{int64(2), time.Second}, hangs, hangs}}, 2*time.Second + ms,
		},
	} {
		t.Run(name, func(t *testing.T) {
			withScripted(t, c.answers, func(t *testing.T, s *quorum.Store) {
				began := time.Now()
				c.call(s, request(awaitsMajority))
				require.Equal(t, c.took, time.Since(began))
			})
		})
	}
}

func TestNothingIsSentForAContextThatHasEnded(t *testing.T) {
	ended, cancel := context.WithCancel(background)
	cancel()
	asked := withScripted(t, make([][]answer, 3), func(t *testing.T, s *quorum.Store) {
		req := request().AcquireRequest
		req.OnVote = func(backend.Vote) { t.Error("the hook blames a node") }
		for _, v := range s.Acquire(ended, req).Votes {
			require.EqualError(t, v.Err, "context canceled")
		}
	})
	require.Equal(t, []string{"", "", ""}, asked)
}

func TestTheHookGetsOneVoteOfEachNode(t *testing.T) {
	late := []answer{agrees.at(time.Second), agrees.at(time.Second)}
	for name, c := range map[string]struct {
		answers       [][]answer
		wait          time.Duration // of the caller's context
		before, after string        // the outcomes until the call has returned, and the later ones
	}{
		"a node that is given up":          {[][]answer{late}, hour, "unreachable", ""},
		"nodes that are given up":          {[][]answer{late, late}, hour, "unreachable unreachable", ""},
		"the only node, when ctx ends":     {[][]answer{late}, ms, "unreachable", ""},
		"several nodes, when ctx ends":     {[][]answer{late, late}, ms, "", "granted granted"},
		"a node that the others have left": {[][]answer{{agrees}, {agrees}, late}, hour, "granted granted", "granted"},
	} {
		t.Run(name, func(t *testing.T) {
			withScripted(t, c.answers, func(t *testing.T, s *quorum.Store) {
				votes := make(chan string, 10)
				soFar := func() (outcomes string) {
					for synctest.Wait(); len(votes) > 0; {
						outcomes += " " + <-votes
					}
					return strings.TrimSpace(outcomes)
				}
				ctx, cancel := context.WithTimeout(background, c.wait)
				defer cancel()
				req := request().AcquireRequest
				req.OnVote = func(v backend.Vote) { votes <- assemble.Vote(v).Outcome.String() }
				s.Acquire(ctx, req)
				require.Equal(t, c.before, soFar())
				time.Sleep(time.Minute)
				require.Equal(t, c.after, soFar())
			})
		})
	}
}

// The caller can recover from a panic in a hook only on its own goroutine.
func TestOnOneNodeAFailedHandOverEndsBeforeItReturns(t *testing.T) {
	withScripted(t, [][]answer{{breaks, breaks}}, func(t *testing.T, s *quorum.Store) {
		req := backend.HandOverRequest{
			Release: request().release(), Acquire: request(asAnother).AcquireRequest,
			OnAcquired: func(backend.AcquireResult) { panic("hook") },
		}
		require.PanicsWithValue(t, "hook", func() { s.HandOver(background, req) })
	})
}
