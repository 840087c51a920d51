package session

import (
	"strings"
	"testing"

	"seqd/engine/sql/budget"
)

func TestTransactionResumesKeysOnce(t *testing.T) {
	m := newMemory()
	s := openBudgeted(t, m, nil, budget.NewNode(1<<30, 1<<30, 2), 1)
	s.send(simple("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s"), simple("SELECT nextvals('s', '{a,b,c}')"))
	m.SuspendKeys()
	s.send(simple("BEGIN; SAVEPOINT p; SELECT seqd.resume_keys('s', skip => 500); ROLLBACK TO p"))
	got := s.send(simple("SELECT count(*) FILTER (WHERE seqd.resume_keys(sequence, skip => 10)) FROM sequence_keys; COMMIT"),
		simple("SELECT nextval('s', 'a')"))
	if !strings.Contains(got, `DataRow "1"`) || !strings.Contains(got, `DataRow "12"`) {
		t.Errorf("got %s", got)
	}
}
