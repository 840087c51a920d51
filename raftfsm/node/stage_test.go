package node

import (
	"sync"
	"sync/atomic"
	"testing"
)

func TestStageOnlyMovesForward(t *testing.T) {
	for first := stageOpening; first <= stageClosed; first++ {
		for second := stageOpening; second <= stageClosed; second++ {
			l := newLifeCycle()
			l.advance(first)
			if moved := l.advance(second); moved != (second > first) {
				t.Errorf("from stage %d to %d: moved is %t", first, second, moved)
			}

			for s := stageOpening; s <= stageClosed; s++ {
				signaled := untilClosed(l.at(s)).Err() != nil
				if want := s <= max(first, second); l.reached(s) != want || signaled != want {
					t.Errorf("after stages %d and %d, stage %d is reached: %t, and signaled: %t",
						first, second, s, l.reached(s), signaled)
				}
			}
		}
	}
}

// Close relies on this to shut a node down only once.
func TestOneCallerReachesAStage(t *testing.T) {
	l := newLifeCycle()
	var winners atomic.Int32
	var callers sync.WaitGroup

	for range 8 {
		callers.Go(func() {
			if l.advance(stageClosing) {
				winners.Add(1)
			}
		})
	}

	callers.Wait()

	if winners.Load() != 1 {
		t.Errorf("%d callers moved the stage", winners.Load())
	}
}
