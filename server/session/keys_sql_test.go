package session

import (
	"runtime"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/server/sql/budget"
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

func TestOldKeysAreChargedToTheirCursor(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	m := newMemory()
	node := budget.NewNode(1<<30, 1<<30, 2)
	reader := openBudgeted(t, m, nil, node, 1)
	writer := openBudgeted(t, m, nil, budget.NewNode(1<<30, 1<<30, 2), 2)
	const load = "INSERT INTO sequence_keys SELECT 's', repeat('k', 250) || g, nextval('s') FROM generate_series(1, 4500) g"
	writer.send(simple("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s"), simple(load))
	reader.send(simple("BEGIN; DECLARE c CURSOR FOR SELECT key FROM sequence_keys; FETCH c"))

	charged := func() int64 {
		runtime.GC()
		reader.directory.pins.Measure(m)
		return node.Used()
	}

	shared := charged()
	writer.send(simple(load))
	old := charged()
	reader.send(simple("CLOSE c"))

	if closed := charged(); shared > mib/4 || old < mib || closed > mib/4 {
		t.Errorf("charged %d bytes while shared, %d after all keys have advanced and %d after CLOSE",
			shared, old, closed)
	}
}
