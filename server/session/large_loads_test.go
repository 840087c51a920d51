package session

import (
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/server/sql/budget"
)

func TestDeferredChecksAreSmall(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s := openBudgeted(t, newMemory(), nil, budget.NewNode(2<<20, 2<<20, 2), 1)
	s.send(simple(deferredKey+"INSERT INTO t VALUES (1)"), simple("BEGIN"),
		simple("INSERT INTO u SELECT 1 FROM generate_series(1, 10000)"))
	const count = 2000
	heap := liveHeap()

	for range count {
		s.send(simple("INSERT INTO u VALUES (1)"))
	}

	if each := (liveHeap() - heap) / count; each > 400 {
		t.Errorf("each INSERT keeps %d bytes alive", each)
	}

	s.send(simple("COMMIT"))
}

// A check must not use the definition that an earlier statement saw.
func TestDeferredCheckSeesNewEnumLabel(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, nil, 1)
	s.send(simple("CREATE TYPE e AS ENUM ('a'); CREATE TABLE p (v e PRIMARY KEY); INSERT INTO p VALUES ('a');"+
		"CREATE TABLE c (v e REFERENCES p DEFERRABLE INITIALLY DEFERRED)"),
		simple("BEGIN; INSERT INTO c VALUES ('a'); ALTER TYPE e RENAME VALUE 'a' TO 'b'; INSERT INTO c VALUES ('b')"))

	if checks := &s.tx.deferred.checks; checks.Bytes() < 4000 {
		t.Errorf("%d checks share one target of %d bytes", checks.Len(), checks.Bytes())
	}
}

func TestConstantsInValuesAreChargedOnce(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(6<<20, 1<<30, 2), 1)
	s.send(simple("CREATE TABLE t (a int, b int, d int, e int)"),
		simple("INSERT INTO t VALUES "+strings.Repeat("(1, 2, 3, 4), ", 8000)+"(1, 2, 3, 4)"))
}
