package allocator

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

func copyOf(s *Sequence) engine.Command {
	info := engine.DatabaseInfo{OID: 20000, Name: "copy", Owner: engine.BootstrapSuperuser}
	return &engine.CreateDatabase{Database: info, Template: s.id.Database}
}

func commitOf(s *Sequence, w engine.Write) engine.Command {
	return &engine.Commit{Database: s.id.Database, Writes: []engine.Write{w}}
}

func alterOf(s *Sequence) engine.Command {
	return commitOf(s, &engine.PutSequence{Sequence: *s.def, Expect: s.def.Version, Move: engine.MoveNone})
}

// freezingCommands builds each kind of command that freezes a sequence.
var freezingCommands = map[string]func(*Sequence) engine.Command{
	"copy":          copyOf,
	"alter":         alterOf,
	"comparison":    peekOf,
	"drop database": func(s *Sequence) engine.Command { return &engine.DropDatabase{OID: s.id.Database} },
	"drop": func(s *Sequence) engine.Command {
		return commitOf(s, &engine.DropSequence{OID: s.id.Sequence, Expect: s.def.Version})
	},
	"restart": func(s *Sequence) engine.Command {
		return commitOf(s, &engine.PutSequence{
			Sequence: *s.def,
			Expect:   s.def.Version,
			Move:     engine.MoveTo,
			Position: &sequence.State{LastValue: 1},
		})
	},
}

// hold executes a command of session 2 up to its proposal. The result makes that proposal fail with the given error.
func (l *fakeLog) hold(c engine.Command) (fail func(error)) {
	outcome := make(chan error)
	go func() {
		_, _ = l.a.Execute(context.Background(), 2, c, func(engine.Command) (engine.Result, error) {
			return engine.Result{}, <-outcome
		})
	}()

	synctest.Wait()

	return func(err error) {
		outcome <- err
		synctest.Wait()
	}
}

// requests lists each way to allocate from a sequence or to move it. They report whether they have succeeded.
var requests = map[string]func(context.Context, *fakeLog, *Sequence) bool{
	"next": func(ctx context.Context, _ *fakeLog, s *Sequence) bool {
		_, _, err := s.Next(ctx, 2)
		return err == nil
	},
	"range": func(ctx context.Context, _ *fakeLog, s *Sequence) bool {
		_, _, err := s.NextRange(ctx, 2, 1000, false)
		return err == nil
	},
	"batch": func(ctx context.Context, _ *fakeLog, s *Sequence) bool {
		out := make([]Fetch, 1)
		s.NextBatch(ctx, []uint64{2}, out)
		return out[0].Err == nil
	},
	"batch without waiting": func(_ context.Context, _ *fakeLog, s *Sequence) bool {
		return s.TryNextBatch(2, make([]Fetch, 1))
	},
	"node cache": func(ctx context.Context, _ *fakeLog, s *Sequence) bool {
		return s.NextAhead(ctx, 5).Err == nil
	},
	"offline cache": func(ctx context.Context, _ *fakeLog, s *Sequence) bool {
		return s.StartTopUp(ctx, TopUp{Target: 5}).Wait(ctx).Err == nil
	},
	"swap": func(ctx context.Context, _ *fakeLog, s *Sequence) bool {
		_, err := s.Swap(ctx, 2, engine.Swap{From: calledAt(1), To: calledAt(5), Limit: 5, Spare: 5})
		return err == nil
	},
	"turn": func(ctx context.Context, _ *fakeLog, s *Sequence) bool {
		_, err := s.Turn(ctx, 2, engine.TurnNext, MaxTurn)
		return err == nil
	},
	"setval": func(ctx context.Context, l *fakeLog, s *Sequence) bool {
		_, err := s.TrySetVal(ctx, 2, &engine.SetVal{ID: s.id, State: sequence.State{LastValue: 500}}, l.propose)
		return err == nil
	},
}

// TestFrozenSequenceDoesNotMove tries every request during every command, also as the holder of the sequence's lock.
func TestFrozenSequenceDoesNotMove(t *testing.T) {
	for commandName, command := range freezingCommands {
		for requestName, request := range requests {
			t.Run(commandName+"/"+requestName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := newFakeLog(t, DefaultPrelogMax, nil)
					s := l.create("s", nil)
					value(t, s, 1)

					for _, locked := range []bool{true, false} {
						if locked {
							_, _ = l.a.Lock(bounded(t), 2, s.id)
						}

						fail := l.hold(command(s))
						if request(bounded(t), l, s) {
							t.Errorf("the request succeeded during the freeze (locked: %t)", locked)
						}

						fail(ErrNotServing)
						l.a.Unlock(2)
					}

					if v := value(t, s, 1); v != 2 {
						t.Errorf("after the failed commands, the next value is %d, want 2", v)
					}
					if !request(bounded(t), l, s) {
						t.Error("the request fails after the freeze")
					}
				})
			})
		}
	}
}

// TestSlowCommandDelaysNoOtherSequence also checks that nothing is proposed for the frozen sequence, although it has a
// large reservation to release. The state machine would have to delay that entry, and all later ones.
func TestSlowCommandDelaysNoOtherSequence(t *testing.T) {
	for name, command := range freezingCommands {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
				s := l.create("s", nil)
				if err := l.branch(30000, "other"); err != nil {
					t.Fatal(err)
				}

				other := l.a.Sequence(engine.SequenceID{Database: 30000, Sequence: s.id.Sequence})
				for range 10_000 {
					value(t, s, 1)
				}

				time.Sleep(10 * time.Millisecond)

				fail := l.hold(command(s))
				before := l.position(s.id)
				s.Expect()

				for range 10_000 {
					value(t, other, 2)
				}

				time.Sleep(waitLimit)

				if after := l.position(s.id); after != before {
					t.Errorf("the replicated position has moved from %+v to %+v", before, after)
				}

				fail(ErrNotServing)
			})
		})
	}
}

// TestCommitFreezesOnlyWhatItMoves tries commits that resemble ALTER SEQUENCE.
func TestCommitFreezesOnlyWhatItMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, nil)
		s := l.create("s", nil)
		neighbor := l.create("neighbor", nil)
		grant := commitOf(s, &engine.PutSequence{Sequence: *s.def, Expect: s.def.Version})

		for i, c := range []engine.Command{grant, alterOf(neighbor)} {
			fail := l.hold(c)
			if v := value(t, s, 2); v != int64(i+1) {
				t.Errorf("value %d, want %d", v, i+1)
			}
			fail(ErrNotServing)
		}
	})
}

func TestFreezeCoversNewHandles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, nil)
		fail := l.hold(copyOf(l.create("s", nil)))

		late := l.create("late", nil)
		if _, _, err := late.Next(bounded(t), 2); err == nil {
			t.Error("a sequence of the template allocated a value during the copy")
		}

		fail(ErrNotServing)
		if v := value(t, late, 2); v != 1 {
			t.Errorf("first value %d", v)
		}
	})
}

// TestFreezeWaitsForChangesInFlight checks that a copy continues exactly after a request that began before it.
func TestFreezeWaitsForChangesInFlight(t *testing.T) {
	for name, want := range map[string]int64{"next": 2, "setval": 500} {
		synctest.Test(t, func(t *testing.T) {
			l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
			s := l.create("s", nil)
			go requests[name](t.Context(), l, s)
			synctest.Wait()

			if err := l.branch(20000, "copy"); err != nil {
				t.Fatal(err)
			}

			copied := l.a.Sequence(engine.SequenceID{Database: 20000, Sequence: s.id.Sequence})
			if v := value(t, copied, 1); v != want {
				t.Errorf("after %s, the copy's first value is %d, want %d", name, v, want)
			}
		})
	}
}

// TestOverlappingFreezesStarveNobody copies a template continuously, so that some copy is always on its way.
func TestOverlappingFreezesStarveNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, 0, oneMillisecond)
		s := l.create("s", nil)
		second := l.create("second", nil)

		var stop atomic.Bool
		defer stop.Store(true)

		slow := func(engine.Command) (engine.Result, error) {
			time.Sleep(10 * time.Millisecond)
			return engine.Result{}, nil
		}
		for range 3 {
			time.Sleep(3 * time.Millisecond)
			go func() {
				for !stop.Load() {
					_, _ = l.a.Execute(context.Background(), 1, copyOf(s), slow)
				}
			}()
		}

		for range 100 {
			value(t, s, 2)
			value(t, second, 2)
		}
	})
}

// TestUnknownOutcomeDiscardsReservedValues lets another command fail during an ALTER SEQUENCE whose outcome is unknown.
// That entry may still cancel the reservation.
func TestUnknownOutcomeDiscardsReservedValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, nil)
		s := l.create("s", nil)
		value(t, s, 1)
		reserved := l.position(s.id).State.LastValue

		failFirst := l.hold(alterOf(s))
		failSecond := l.hold(alterOf(s))
		failSecond(sqlstate.UnknownOutcome(nil))
		failFirst(ErrNotServing)

		if v := value(t, s, 1); v != reserved+1 {
			t.Errorf("next value %d, want the first one after the old reservation, %d", v, reserved+1)
		}
	})
}

func TestCanceledFreezeLeavesNothingFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, func() time.Duration { return time.Second })
		busy := l.create("busy", nil)
		idle := l.create("idle", nil)
		go requests["next"](t.Context(), l, busy)
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()

		_, err := l.a.Execute(ctx, 1, copyOf(busy), func(engine.Command) (engine.Result, error) {
			panic("the command was proposed")
		})
		wantCode(t, err, sqlstate.QueryCanceled, "")

		value(t, busy, 1)
		value(t, idle, 1)
	})
}

// TestStopWaitsForFreezes checks that a position cannot be proposed in a later leadership than the one that read it.
func TestStopWaitsForFreezes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, nil)
		fail := l.hold(alterOf(l.create("s", nil)))

		var stopped atomic.Bool
		go func() {
			l.a.Stop()
			stopped.Store(true)
		}()

		synctest.Wait()
		if stopped.Load() {
			t.Error("Stop has returned during a proposal")
		}

		fail(ErrNotServing)
		if !stopped.Load() {
			t.Error("Stop is still waiting after the proposal")
		}
	})
}
