package budget

import (
	"testing"
	"testing/synctest"
)

type uninterrupted struct{ *SessionAccount }

func (uninterrupted) Interrupted() error      { return nil }
func (s uninterrupted) OpenAccount() *Account { return s.Open() }

// A session with an open cursor never calls ReleaseStatements, so each message must return all of its memory.
func TestMeterLeavesNoCharge(t *testing.T) {
	node := NewNode(64<<20, 64<<20, 2)
	ts := node.NewTimeSlice(func() <-chan struct{} { return nil })
	ts.Watch(uninterrupted{node.OpenSession(nil, 1)}, &neverRaised)
	m := ts.Meter()
	m.Grow(5000)
	mark := m.Mark()
	m.Grow(1 << 20)
	m.Release(mark)
	ts.Begin()

	if node.Used() != 0 {
		t.Errorf("%d bytes are still charged", node.Used())
	}
}

// A large allocation frees the event loop first, but must not make a short statement wait behind long-running ones.
func TestLargeAllocationHandsOffWithoutWaiting(t *testing.T) {
	for _, c := range []struct {
		bytes          int
		busy, handsOff bool
	}{
		{slowCopy - 1, false, false},
		{slowCopy, false, true},
		{noticeableCopy - 1, true, false},
		{noticeableCopy, true, true},
		{slowCopy, true, true},
	} {
		synctest.Test(t, func(t *testing.T) { // A wait for the slot would be reported as a deadlock.
			node := NewNode(64<<20, 64<<20, 2)
			if c.busy {
				node.NewTimeSlice(func() <-chan struct{} { return nil }).Enter()
			}

			handedOff := false
			ts := node.NewTimeSlice(func() <-chan struct{} {
				handedOff = true
				return nil
			})

			ts.Meter().Grow(c.bytes)
			if handedOff != c.handsOff || ts.inside {
				t.Errorf("%+v: handed off: %v, took a slot: %v", c, handedOff, ts.inside)
			}
		})
	}
}
