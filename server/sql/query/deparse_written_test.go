package query

import (
	"testing"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// cancelingHost counts the pauses of a meter, and cancels the work after limit of them, unless that is 0.
type cancelingHost struct{ pauses, limit int }

func (h *cancelingHost) BeforeAllocation(int)   {}
func (h *cancelingHost) Account() meter.Account { return nil }

func (h *cancelingHost) Pause() error {
	h.pauses++
	if h.limit > 0 && h.pauses > h.limit {
		return sqlstate.New(sqlstate.QueryCanceled, "canceling statement due to user request")
	}
	return nil
}

// TestBindingCanBeCanceled cancels the binding of many literals at several of its checks. There must be more
// checks than for analyzing and scanning the text alone.
func TestBindingCanBeCanceled(t *testing.T) {
	written := "(ARRAY[" + repeated(20000, "$$2020-01-01$$::date", ", ") + "])[1]"

	run := func(limit int, work func(*fakeSession) error) (checks int, err error) {
		f, host := newFakeSession(), &cancelingHost{limit: limit}
		f.timeSlice.Meter().Reset(host)
		err = work(f)
		return host.pauses, err
	}
	analyze := func(f *fakeSession) error {
		x, err := parseTarget(f.timeSlice.Meter(), written)
		if err == nil {
			_, err = (&scope{level: &level{}, a: &analyzer{s: f}}).expr(x)
		}
		if err == nil {
			_, err = replaceTokens(f.timeSlice.Meter(), written, nil)
		}
		return err
	}
	bind := func(f *fakeSession) error {
		_, err := StoredAsWritten(f, written, nil)
		return err
	}

	others, err := run(0, analyze)
	if err != nil {
		t.Fatal(err)
	}

	all, err := run(0, bind)
	if err != nil || all <= others+1 {
		t.Fatalf("got %v after %d checks, of which %d are for analyzing and scanning", err, all, others)
	}

	for _, limit := range []int{1, all / 4, all / 2, all * 3 / 4, all - 1} {
		if checks, err := run(limit, bind); sqlstate.CodeOf(err) != sqlstate.QueryCanceled || checks != limit+1 {
			t.Errorf("a cancellation after %d checks: got %v after %d", limit, err, checks)
		}
	}
}
