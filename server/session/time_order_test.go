package session

import (
	"context"
	"strings"
	"testing"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// confirmedClock is a backend whose voters have confirmed a time that differs from the local clock.
type confirmedClock struct {
	*memory
	now time.Time
	err error
}

func (b *confirmedClock) WallTime(context.Context) (int64, error) { return b.now.UnixMilli(), b.err }

func TestPrivatePositionFollowsConfirmedClock(t *testing.T) {
	b := &confirmedClock{memory: newMemory(), now: time.Date(2025, 3, 4, 12, 0, 0, 0, time.UTC)}
	s := openBudgeted(t, b, nil, budget.NewNode(5<<20, 5<<20, 2), 1)
	const label = " SEQUENCE s; SECURITY LABEL ON SEQUENCE s IS 'values=time'; "
	for _, sql := range []string{
		"CREATE" + label + "SELECT seqd.time_of('s', nextval('s'))",
		"ALTER SEQUENCE s RESTART; SELECT seqd.time_of('s', first) FROM seqd.nextval_range('s', 5)",
	} {
		if got := s.send(simple(sql)); !strings.Contains(got, "2025-03-04") {
			t.Errorf("%s:\n%s", sql, got)
		}
	}

	b.err = sqlstate.New(sqlstate.CannotConnectNow, "no quorum")
	if got := s.try("ALTER SEQUENCE s RESTART; SELECT nextval('s')"); !strings.Contains(got, "57P03") {
		t.Errorf("without a confirmed time: %s", got)
	}

	s.send(simple("CREATE TEMP" + label + "SELECT nextval('s')")) // A temporary sequence needs no quorum.
}
