package budget

import "testing"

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
