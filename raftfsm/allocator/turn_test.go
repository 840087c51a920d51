package allocator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/locktable"
)

// someTurn is the length of the turns in these tests. It is much longer than a commit.
const someTurn = 100 * time.Millisecond

func takeTurn(t *testing.T, s *Sequence, owner uint64, do engine.TurnAction) engine.TurnResult {
	t.Helper()
	r, err := s.Turn(bounded(t), owner, do, someTurn)
	if err != nil {
		t.Error(err)
	}
	return r
}

// hasTurn reports whether a session has the sequence's turn, once all goroutines are blocked.
func hasTurn(s *Sequence, owner uint64) bool {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasTurn(owner)
}

// wantDuration checks how long f takes in virtual time.
func wantDuration(t *testing.T, want time.Duration, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if d := time.Since(began); d != want {
		t.Errorf("it took %v, want %v", d, want)
	}
}

// inBackground runs f until it blocks. The result waits until f has returned.
func inBackground(f func()) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()

	synctest.Wait()
	return func() { <-done }
}

func TestTurnActions(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
		at, err := s.Position(bounded(t))
		must.OK(t, err)

		if r := takeTurn(t, s, 1, engine.TurnContinue); r.Turn != 0 || r.Block != span(2, 2) || hasTurn(s, 1) {
			t.Errorf("TurnContinue without a turn: %+v", r)
		}

		read := takeTurn(t, s, 1, engine.TurnRead)
		if read.Turn == 0 || !read.At.State.Same(calledAt(2)) || read.At.Epoch != at.Epoch || read.Block.Increment != 0 {
			t.Errorf("TurnRead: %+v", read)
		}

		// The read has overtaken the session's EndTurn.
		first := read
		read = takeTurn(t, s, 1, engine.TurnRead)
		s.EndTurn(1, first.Turn)
		if read.At != first.At || !hasTurn(s, 1) {
			t.Errorf("second TurnRead: %+v, want a turn at %+v", read, first.At)
		}
		if r := takeTurn(t, s, 1, engine.TurnContinue); r.Turn != read.Turn || r.Block != span(3, 3) {
			t.Errorf("TurnContinue: %+v, want the turn %d", r, read.Turn)
		}

		r := takeTurn(t, s, 1, engine.TurnNext)
		if r.Turn == 0 || r.Turn == read.Turn || r.Block != span(4, 4) || r.At.Epoch != at.Epoch {
			t.Errorf("TurnNext: %+v, want a new turn", r)
		}
		wantDuration(t, 0, func() { value(t, s, 1) })
	})
}

func TestOthersWaitForTurn(t *testing.T) {
	for name, request := range requests {
		if name == "setval" { // TrySetVal never waits.
			continue
		}

		t.Run(name, func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, plain *Sequence) {
				l.drop(plain)
				s := offlineSequence(l, 60, 1<<40) // It accepts every kind of request.
				value(t, s, 1)
				turn := takeTurn(t, s, 1, engine.TurnRead)

				var succeeded bool
				wait := inBackground(func() { succeeded = request(bounded(t), l, s) })
				synctest.Sleep(someTurn - 1)
				if at := exact(t, s); succeeded || at != turn.At.State {
					t.Errorf("the position went from %+v to %+v; success: %t", turn.At.State, at, succeeded)
				}

				s.EndTurn(1, turn.Turn)
				wait()
				if !succeeded && !request(bounded(t), l, s) { // TryNextBatch has given up.
					t.Error("the request fails after the turn")
				}
			})
		})
	}
}

// A batch is queued under the name of its first session, but also has the calls of others.
func TestBatchOfHolderWaitsForTurn(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
		takeTurn(t, s, 1, engine.TurnRead)
		if s.TryNextBatch(1, make([]Fetch, 2)) {
			t.Error("TryNextBatch has allocated values")
		}
		wantDuration(t, someTurn, func() { batch(bounded(t), s, 1, 2) })
	})
}

// The holder's next call would queue on its follower behind that batch, where the leader cannot detect the deadlock.
func TestBatchBehindTurnNeverWaitsForLock(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		takeTurn(t, s, 1, engine.TurnRead)
		wait := inBackground(func() { batch(bounded(t), s, 2, 3) })

		wantDuration(t, 0, func() {
			_, err := l.a.Lock(bounded(t), 1, s.id)
			must.OK(t, err)
			wait()
		})
	})
}

func TestTurnLapses(t *testing.T) {
	for asked, want := range map[time.Duration]time.Duration{someTurn: someTurn, time.Hour: MaxTurn} {
		afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
			_, err := s.Turn(bounded(t), 1, engine.TurnRead, asked)
			must.OK(t, err)

			wantDuration(t, want, func() {
				wait := inBackground(func() { wantNextValue(t, s, 3) })
				time.Sleep(want / 2)
				takeTurn(t, s, 1, engine.TurnRead) // Neither action extends the turn.
				takeTurn(t, s, 1, engine.TurnContinue)
				wait()
			})
			wantSwap(t, s, blockOf(2, 10), engine.SwapConflict, sequence.Block{})
		})
	}
}

// TestSetvalEndsTurn lets another session wait from the read until the setval has taken effect, and no longer.
func TestSetvalEndsTurn(t *testing.T) {
	for name, c := range map[string]struct {
		setval  func(*testing.T, *fakeLog, *Sequence)
		next    int64
		commits time.Duration
	}{
		"swap": {func(t *testing.T, _ *fakeLog, s *Sequence) {
			wantSwap(t, s, blockOf(1, 10), engine.Swapped, span(2, 10))
		}, 11, 0},
		"swap with a reservation": {func(t *testing.T, _ *fakeLog, s *Sequence) {
			wantSwap(t, s, blockOf(1, 100), engine.Swapped, span(2, 100))
		}, 101, 1},
		"conflict": {func(t *testing.T, _ *fakeLog, s *Sequence) {
			wantSwap(t, s, blockOf(7, 10), engine.SwapConflict, sequence.Block{})
		}, 2, 0},
		"commit": {func(t *testing.T, l *fakeLog, s *Sequence) {
			wantSwap(t, s, engine.Swap{From: calledAt(1), To: calledAt(70)}, engine.SwapInLog, sequence.Block{})
			synctest.Wait()
			_, err := l.compareAndSet(bounded(t), s, 1, calledAt(70), engine.Comparison{From: calledAt(1)})
			must.OK(t, err)
		}, 71, 2},
	} {
		t.Run(name, func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
				takeTurn(t, s, 1, engine.TurnRead)
				wait := inBackground(func() { wantNextValue(t, s, c.next) })
				wantDuration(t, c.commits*time.Millisecond, func() {
					c.setval(t, l, s)
					wait()
				})
			})
		})
	}
}

func TestHolderKeepsItsPlaceAfterLapse(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		l.delay = func() time.Duration { return 3 * someTurn }
		takeTurn(t, s, 1, engine.TurnRead)
		wait := inBackground(func() { wantNextValue(t, s, 102) })
		if b, _, err := s.NextRange(bounded(t), 1, 100, false); err != nil || b != span(2, 101) {
			t.Errorf("got %+v, %v", b, err)
		}
		wait()
	})
}

func TestPlainCallerWaitsForOneTurn(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
		takeTurn(t, s, 1, engine.TurnRead)
		for owner, want := range []int64{3, 5, 6} {
			inBackground(func() {
				if r := takeTurn(t, s, uint64(2+owner), engine.TurnNext); r.Block.First != want {
					t.Errorf("session %d got %+v, want %d", 2+owner, r, want)
				}
			})
		}

		wantDuration(t, someTurn, func() { wantNextValue(t, s, 2) })
		wantDuration(t, someTurn, func() { wantNextValue(t, s, 4) })
	})
}

func TestNextTurnLetsOthersGoFirst(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
		takeTurn(t, s, 1, engine.TurnRead)
		wait := inBackground(func() { wantNextValue(t, s, 2) })
		wantDuration(t, 0, func() {
			takeTurn(t, s, 1, engine.TurnNext)
			wait()
		})
	})
}

func TestWaitForLockEndsTurn(t *testing.T) {
	for name, acquire := range map[string]func(t *testing.T, l *fakeLog, other *Sequence, owner uint64) error{
		"advisory": func(t *testing.T, l *fakeLog, _ *Sequence, owner uint64) error {
			_, err := l.a.LockTable().LockTag(t.Context(), owner, tag(1), locktable.TagRequest{Exclusive: true})
			return err
		},
		"row": func(t *testing.T, l *fakeLog, _ *Sequence, owner uint64) error {
			_, err := l.a.LockTable().LockRows(t.Context(), emptyLog{}, owner, locktable.RowRequest{
				Do:     locktable.RowsLock,
				Ticket: 1,
				Locks:  []locktable.RowLock{{Tag: engine.LockTag{Class: engine.LockRow}, Modes: engine.ForUpdate}},
			})
			return err
		},
		"sequence": func(t *testing.T, l *fakeLog, other *Sequence, owner uint64) error {
			_, err := l.a.Lock(t.Context(), owner, other.id)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
				other := l.create("other", nil)
				third := l.create("third", nil)
				takeTurn(t, s, 2, engine.TurnRead)
				must.OK(t, acquire(t, l, other, 2))
				if !hasTurn(s, 2) {
					t.Fatal("a lock that was free has ended the turn")
				}

				s.EndTurn(2, takeTurn(t, s, 2, engine.TurnRead).Turn)
				takeTurn(t, s, 1, engine.TurnRead)
				takeTurn(t, third, 1, engine.TurnRead)
				done, _ := later(func() error { return acquire(t, l, other, 1) })
				if *done || hasTurn(s, 1) || hasTurn(third, 1) {
					t.Errorf("the session has kept a turn, or has not waited (%t)", *done)
				}
			})
		})
	}
}

// TestCycleOfTurnsEndsAtOnce lets each session hold the turn of one sequence, and ask for that of the next.
func TestCycleOfTurnsEndsAtOnce(t *testing.T) {
	for _, size := range []int{2, 3} {
		afterFirstValue(t, func(t *testing.T, l *fakeLog, _ *Sequence) {
			ring := createMany(l, size)
			var turns []uint64
			for i, s := range ring {
				turns = append(turns, takeTurn(t, s, uint64(i+1), engine.TurnRead).Turn)
			}

			wantDuration(t, 0, func() {
				var waits []func()
				for i, own := range ring {
					waits = append(waits, inBackground(func() {
						takeTurn(t, ring[(i+1)%size], uint64(i+1), engine.TurnRead)
						own.EndTurn(uint64(i+1), turns[i])
					}))
				}
				for _, wait := range waits {
					wait()
				}
			})
		})
	}
}

func TestTurnsInSameOrderAreKept(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, first *Sequence) {
		second := l.create("second", nil)
		takeTurn(t, first, 1, engine.TurnRead)
		takeTurn(t, second, 1, engine.TurnRead)
		wait := inBackground(func() {
			takeTurn(t, first, 2, engine.TurnRead)
			takeTurn(t, second, 2, engine.TurnRead)
		})

		wantSwap(t, first, blockOf(1, 10), engine.Swapped, span(2, 10))
		if !hasTurn(first, 2) || !hasTurn(second, 1) {
			t.Error("a turn has ended, although the sessions do not wait for each other")
		}

		wantSwap(t, second, engine.Swap{From: uncalledAt(1), To: calledAt(5), Limit: 5}, engine.Swapped, span(1, 5))
		wait()
		if !hasTurn(first, 2) || !hasTurn(second, 2) {
			t.Error("session 2 lacks a turn")
		}
	})
}

func TestEndTurnEndsOnlyItsOwnTurn(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
		old := takeTurn(t, s, 1, engine.TurnNext).Turn
		time.Sleep(someTurn / 2)
		current := takeTurn(t, s, 1, engine.TurnNext).Turn
		s.EndTurn(1, old)
		s.EndTurn(2, current)
		time.Sleep(someTurn - 1) // The timer of the old turn would have fired.
		if !hasTurn(s, 1) {
			t.Fatal("the turn has ended")
		}

		s.EndTurn(1, current)
		wantDuration(t, 0, func() { value(t, s, 2) })
	})
}

func TestReadDoesNotWaitForLock(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		at := lock(t, l, 2, s)
		if r := takeTurn(t, s, 1, engine.TurnRead); r != (engine.TurnResult{At: at}) {
			t.Errorf("got %+v, want %+v without a turn", r, at)
		}

		wait := inBackground(func() { takeTurn(t, s, 1, engine.TurnNext) })
		if r := takeTurn(t, s, 2, engine.TurnNext); r.Turn != 0 || r.Block != span(2, 2) {
			t.Errorf("the lock holder got %+v, want 2 without a turn", r)
		}

		l.a.Unlock(2)
		wait()
		if !hasTurn(s, 1) {
			t.Error("the session got no turn after the lock was released")
		}
	})
}

func TestQueuedReadDoesNotWaitForLock(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		takeTurn(t, s, 1, engine.TurnRead)
		wait := inBackground(func() { takeTurn(t, s, 3, engine.TurnRead) })
		inBackground(func() { lock(t, l, 2, s) }) // It wants no turn, so it overtakes the read.
		wantDuration(t, someTurn, wait)
		if hasTurn(s, 3) {
			t.Error("a session has a turn while another holds the lock")
		}
	})
}

func TestFreezeDoesNotWaitForTurn(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		takeTurn(t, s, 1, engine.TurnRead)
		wantDuration(t, time.Millisecond, func() { must.OK(t, l.branch(20000, "copy")) })
	})
}

// TestWaitForTurnCanEnd also relies on afterFirstValue to find a turn that outlives its sequence or its leader.
func TestWaitForTurnCanEnd(t *testing.T) {
	for name, end := range map[string]func(*fakeLog, *Sequence, context.CancelFunc){
		"cancel": func(_ *fakeLog, _ *Sequence, cancel context.CancelFunc) { cancel() },
		"Stop":   func(l *fakeLog, _ *Sequence, _ context.CancelFunc) { l.a.Stop() },
		"drop":   func(l *fakeLog, s *Sequence, _ context.CancelFunc) { l.drop(s) },
	} {
		t.Run(name, func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
				takeTurn(t, s, 1, engine.TurnRead)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				_, err := later(func() error {
					_, err := s.Turn(ctx, 2, engine.TurnNext, someTurn)
					return err
				})

				end(l, s, cancel)
				synctest.Wait()
				if *err == nil {
					t.Error("the request has not failed")
				}
			})
		})
	}
}

// A read that returned during the commit would have a position that is about to be replaced, so its own comparison
// would always fail.
func TestReadWaitsForComparison(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		from := takeTurn(t, s, 1, engine.TurnRead).At.State
		wait := inBackground(func() {
			_, _ = l.compareAndSet(bounded(t), s, 1, calledAt(70), engine.Comparison{From: from})
		})

		if r := takeTurn(t, s, 2, engine.TurnRead); r.Turn == 0 || r.At.State != calledAt(70) {
			t.Errorf("got %+v, want the position 70 and a turn", r)
		}
		wait()
	})
}

// Session 1 joins the queue of the second sequence before session 2 has its turn there.
func TestCycleWithLaterTurnEndsAtOnce(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, first *Sequence) {
		second := l.create("second", nil)
		turn := takeTurn(t, first, 1, engine.TurnRead)
		wantDuration(t, time.Millisecond, func() {
			wait := inBackground(func() {
				turn := takeTurn(t, second, 2, engine.TurnNext) // It waits for a reservation.
				takeTurn(t, first, 2, engine.TurnRead)
				second.EndTurn(2, turn.Turn)
			})

			takeTurn(t, second, 1, engine.TurnRead)
			first.EndTurn(1, turn.Turn)
			wait()
		})
	})
}

// TestAwaitUnlockFollowsQueuedLock checks a request that ErrBlocked has rejected because a lock waits for a turn. If
// AwaitUnlock returned at once, its node would repeat both requests until the turn ended.
func TestAwaitUnlockFollowsQueuedLock(t *testing.T) {
	const holder, locker, other = 1, 2, 3
	for _, owner := range []uint64{holder, other} {
		afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
			takeTurn(t, s, holder, engine.TurnRead)
			wantDuration(t, 0, func() { must.OK(t, l.a.AwaitUnlock(t.Context(), other, s.id)) })

			later(func() error {
				_, err := l.a.Lock(t.Context(), locker, s.id)
				return err
			})
			free, _ := later(func() error { return l.a.AwaitUnlock(t.Context(), owner, s.id) })
			if kept := hasTurn(s, holder); *free || kept != (owner == other) {
				t.Errorf("session %d: the wait has ended: %t; the turn continues: %t", owner, *free, kept)
			}

			time.Sleep(2 * someTurn)
			l.a.Unlock(locker)
			if synctest.Wait(); !*free {
				t.Errorf("session %d still waits", owner)
			}
		})
	}
}

func TestNextLeaderUsesOtherTurnNumbers(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		old := takeTurn(t, s, 1, engine.TurnNext).Turn
		s = l.restart(s, (*fakeLog).crash)
		if next := takeTurn(t, s, 1, engine.TurnNext).Turn; next == old {
			t.Errorf("both turns have the number %d", old)
		}
	})
}
