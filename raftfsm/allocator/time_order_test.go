package allocator

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sequence/timeorder"
	"seqd/protocol/sqlstate"
)

// testLayout begins before the year 2000, in which virtual time starts.
var testLayout = timeorder.Layout{Epoch: 900_000_000_000, Shift: 22}

// fakeWall is a wall clock that can be wrong or unknown. It counts how often it is read.
type fakeWall struct {
	skew, reads atomic.Int64
	unknown     atomic.Bool

	t               testing.TB
	instant, repeat atomic.Int64 // The virtual time of the last reading, and the number of readings at that time.
}

// maxRepeat is the number of readings at one instant from which the allocator counts as spinning.
const maxRepeat = 10_000

// Now implements WallClock. A goroutine that spins stops virtual time, so no deadline would expire. In that case Now
// fails the test and makes the time unknown, which blocks the allocator's requests until their deadlines.
func (w *fakeWall) Now() (int64, bool) {
	w.reads.Add(1)
	if now := time.Now().UnixNano(); w.instant.Swap(now) != now {
		w.repeat.Store(0)
	}
	if w.repeat.Add(1) == maxRepeat {
		w.t.Errorf("the allocator spins: it has read the wall clock %d times without waiting", maxRepeat)
		w.unknown.Store(true)
	}

	return time.Now().Add(time.Duration(w.skew.Load())).UnixMilli(), !w.unknown.Load()
}

func (w *fakeWall) Run(ctx context.Context, checked func()) {
	for {
		select {
		case <-time.After(50 * time.Millisecond):
			checked()
		case <-ctx.Done():
			return
		}
	}
}

// withTimeOrder runs a test in virtual time, with a time-ordered sequence and the given commit latency.
func withTimeOrder(t *testing.T, latency time.Duration, test func(*testing.T, *fakeLog, *Sequence, *fakeWall)) {
	synctest.Test(t, func(t *testing.T) {
		wall := &fakeWall{t: t}
		l := &fakeLog{
			t:     t,
			store: engine.NewStore(),
			index: 10,
			wall:  wall,
			delay: func() time.Duration { return latency },
		}
		l.lead(DefaultPrelogMax)
		defer l.crash()
		test(t, l, l.createTimed("events"), wall)
	})
}

func (l *fakeLog) createTimed(name string) *Sequence {
	s := l.create(name, nil)
	l.alter(s, &sequence.State{LastValue: 1}, func(def *engine.Sequence) {
		def.Options = &engine.LabelOptions{
			Values:    engine.TimeValues,
			TimeEpoch: testLayout.Epoch,
			Shift:     testLayout.Shift}
	})
	return s
}

// onTime runs allocate and checks that its value encodes a time during the call.
func onTime(t *testing.T, allocate func() int64) int64 {
	t.Helper()

	before := time.Now().UnixMilli()
	v := allocate()
	if at, after := testLayout.Time(v), time.Now().UnixMilli(); at < before || at > after {
		t.Fatalf("%d encodes %d, want %d to %d", v, at, before, after)
	}

	return v
}

func TestEveryKindOfRequestFollowsTheClock(t *testing.T) {
	for _, latency := range []time.Duration{time.Millisecond, 3 * reservedTime} {
		withTimeOrder(t, latency, func(t *testing.T, l *fakeLog, s *Sequence, _ *fakeWall) {
			last := int64(0)
			count := int64(0)
			took := func(b sequence.Block, _ uint64, err error) int64 {
				if err != nil || b.First <= last {
					t.Fatalf("after %d: %v, %v", last, b, err)
				}
				last, count = b.Last, count+int64(b.Count())
				return b.First
			}

			batch := func() int64 {
				out := make([]Fetch, 3)
				if !s.TryNextBatch(1, out) {
					s.NextBatch(bounded(t), []uint64{1, 1, 1}, out)
				}
				return took(sequence.Block{First: out[0].Block.First, Last: out[2].Block.Last, Increment: 1},
					0, out[2].Err)
			}

			for _, pause := range []time.Duration{0, 7 * time.Millisecond, 2 * time.Second, 2 * renewFor} {
				for _, allocate := range []func() int64{
					func() int64 { return took(s.Next(bounded(t), 1)) },
					func() int64 { return took(s.NextBlock(bounded(t), 1, 100)) },
					func() int64 { return took(s.NextRange(bounded(t), 1, 1000, false)) },
					batch,
				} {
					time.Sleep(pause)
					onTime(t, allocate)
				}
			}

			time.Sleep(time.Millisecond)
			// more than the reserved second
			onTime(t, func() int64 { return took(s.NextRange(bounded(t), 1, 1<<34, false)) })

			_, reserved := l.a.Refilled()
			uses := l.a.Uses()
			if len(uses) != 1 || uses[0].Allocated != count || reserved != 0 || s.pace.batch > 1000 {
				t.Errorf("%d values: statistics %+v, %d reserved, refill size %d", count, uses, reserved, s.pace.batch)
			}
		})
	}
}

func TestReservationsAreRenewedTogether(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, l *fakeLog, s *Sequence, _ *fakeWall) {
		all := []*Sequence{s, l.createTimed("a"), l.createTimed("b")}
		for _, s := range all {
			value(t, s, 1)
			time.Sleep(130 * time.Millisecond)
		}

		entries := l.entries.Load()
		for i := range 300 {
			began := time.Now()
			onTime(t, func() int64 { return value(t, all[i%3], 1) })
			if time.Since(began) > 0 {
				t.Fatalf("call %d waited for a commit", i)
			}
			time.Sleep(100 * time.Millisecond)
		}

		if n := l.entries.Load() - entries; n < 55 || n > 62 {
			t.Errorf("%d log entries in 30 s, want about 60", n)
		}

		time.Sleep(renewFor + 2*renewEvery)
		entries = l.entries.Load()
		time.Sleep(time.Minute)

		if l.entries.Load() != entries {
			t.Error("idle sequences are still renewed")
		}
	})
}

func TestCrashLoopStaysNearTheClock(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, l *fakeLog, s *Sequence, _ *fakeWall) {
		last := int64(0)
		for range 50 {
			v := value(t, l.a.Sequence(s.id), 1)
			if ahead := testLayout.Time(v) - time.Now().UnixMilli(); v <= last || ahead > reservedTime.Milliseconds() {
				t.Fatalf("%d after %d is %d ms ahead", v, last, ahead)
			}
			last = v
			l.crash()
			l.lead(DefaultPrelogMax)
		}
	})
}

func TestWrongClock(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, _ *fakeLog, s *Sequence, wall *fakeWall) {
		first := value(t, s, 1)
		wall.skew.Store(int64(-time.Hour))

		for i := range int64(100) {
			time.Sleep(time.Second)
			if value(t, s, 1) != first+1+i {
				t.Fatal("the sequence does not count while the clock is behind")
			}
		}

		wall.skew.Store(int64(100 * 365 * 24 * time.Hour))
		_, _, err := s.Next(bounded(t), 1)
		wantCode(t, err, sqlstate.SequenceGeneratorLimitExceeded, "")
		time.Sleep(3 * renewEvery)

		if at := testLayout.Time(s.a.source.(*fakeLog).position(s.id).State.LastValue); at > time.Now().UnixMilli() {
			t.Errorf("a clock beyond the limit moved the replicated position to %v", time.UnixMilli(at))
		}

		wall.skew.Store(0)
		onTime(t, func() int64 { return value(t, s, 1) })
	})
}

func TestRequestsWaitForTheTime(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, l *fakeLog, s *Sequence, wall *fakeWall) {
		wall.unknown.Store(true)
		plain := l.create("plain", nil)
		for range 100 {
			value(t, plain, 1)
		}

		if n := wall.reads.Load(); n != 0 {
			t.Errorf("a plain sequence read the wall clock %d times", n)
		}

		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()

		_, _, err := s.Next(ctx, 1)
		wantCode(t, err, sqlstate.QueryCanceled, "")
		if _, err := l.a.Lock(bounded(t), 2, s.id); err != nil {
			t.Fatalf("locking the sequence while the time is unknown: %v", err)
		}

		l.a.Unlock(2)
		time.AfterFunc(time.Second, func() { wall.unknown.Store(false) })
		onTime(t, func() int64 { return value(t, s, 1) })
	})
}

func TestBranchAndShutdownReleaseReservedTime(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, l *fakeLog, s *Sequence, _ *fakeWall) {
		v := value(t, s, 1)
		c := &engine.CreateDatabase{Template: engine.PostgresDatabase}
		_, _ = l.a.Execute(bounded(t), 1, c, func(proposed engine.Command) (engine.Result, error) {
			c := proposed.(*engine.CreateDatabase)
			if len(c.Exact) != 1 || c.Exact[0].State.LastValue != v {
				t.Errorf("a branch starts at %+v, want %d", c.Exact, v)
			}
			return engine.Result{}, nil
		})

		l.stop()
		if l.position(s.id).State.LastValue != v {
			t.Errorf("after a shutdown the position is %+v, want %d", l.position(s.id), v)
		}
	})
}

// TestConcurrentRangesStayNearTheClock queues ranges that are each within the limit. A rejected range must not be
// reserved either, because the next leader would continue after it.
func TestConcurrentRangesStayNearTheClock(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, l *fakeLog, s *Sequence, wall *fakeWall) {
		wall.unknown.Store(true)
		var granted atomic.Int64
		var all sync.WaitGroup
		for owner := range uint64(20) {
			all.Go(func() {
				switch _, _, err := s.NextRange(bounded(t), owner+1, 25_000<<testLayout.Shift, true); {
				case err == nil:
					granted.Add(1)
				case sqlstate.CodeOf(err) != sqlstate.InsufficientPrivilege:
					t.Error(err)
				}
			})
		}

		synctest.Wait()
		wall.unknown.Store(false)
		all.Wait()
		_, stored, _ := l.Sequence(s.id)
		ahead := testLayout.Time(stored.State.LastValue) - time.Now().UnixMilli()
		if granted.Load() != 2 || ahead > 51_000 {
			t.Errorf("%d ranges of 25 s were granted, and the Raft log is %d ms ahead of the clock",
				granted.Load(), ahead)
		}
	})
}

// Once a sequence is far ahead, limited ranges still work, but many small ones must not move it faster than the clock.
func TestRangesOfASequenceThatIsAheadFollowTheClock(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, _ *fakeLog, s *Sequence, _ *fakeWall) {
		hour := uint64(3_600_000) << testLayout.Shift
		tenth := uint64(100) << testLayout.Shift
		if _, _, err := s.NextRange(bounded(t), 1, hour, false); err != nil {
			t.Fatal(err)
		}

		for range 3 {
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
			granted := 0
			for range 30 {
				if _, _, err := s.NextRange(bounded(t), 1, tenth, true); err == nil {
					granted++
				}
			}

			if granted != 10 {
				t.Fatalf("%d ranges of 100 ms were granted in one second, want 10", granted)
			}
		}
	})
}

// A renewal skips discarded values without a nextval. The sequence must not look unused afterward.
func TestRenewalAfterUnknownCommitKeepsIsCalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
		s := l.createTimed("s")
		last := value(t, s, 1)

		alter := &engine.Commit{
			Database: s.id.Database,
			Writes: []engine.Write{
				&engine.PutSequence{Sequence: engine.Sequence{OID: s.id.Sequence}, Expect: 1, Move: engine.MoveNone}},
		}
		lost := func(engine.Command) (engine.Result, error) { return engine.Result{}, sqlstate.UnknownOutcome(nil) }
		if _, err := l.a.Execute(t.Context(), 1, alter, lost); !isUnknown(err) {
			t.Fatalf("commit: %v", err)
		}

		time.Sleep(reservedTime)
		if p, err := s.Position(t.Context()); err != nil || p.State.LastValue <= last || !p.State.IsCalled {
			t.Errorf("the position is %+v (%v) after the value %d", p.State, err, last)
		}
	})
}
