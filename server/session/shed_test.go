package session

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// droppingBackend makes a session drop its caches in the middle of a statement, as a shortage of memory does.
type droppingBackend struct {
	Backend
	session *Session
	calls   int // Number of calls of Catalog that remain until the caches are dropped.
}

func (b *droppingBackend) Catalog() *engine.Catalog {
	b.calls--
	if b.calls == 0 {
		b.session.dropCaches()
	}
	return b.Backend.Catalog()
}

// atEachStep runs a test repeatedly. Each time, the session drops its caches one step later during the test.
func atEachStep(t *testing.T, setup []pgproto3.FrontendMessage, test func(budgeted)) {
	for step, dropped := 1, true; dropped && !t.Failed(); step++ {
		b := &droppingBackend{Backend: newMemory()}
		s := openBudgeted(t, b, nil, budget.NewNode(1<<30, 1<<30, 2), 1)
		s.send(setup...)
		b.session = s.Session
		b.calls = step
		test(s)
		dropped = b.calls <= 0
		b.calls = 0
	}
}

func TestParameterTypesSurviveDropCachesDuringReplan(t *testing.T) {
	setup := []pgproto3.FrontendMessage{
		simple("CREATE TABLE t (a int)"),
		&pgproto3.Parse{Name: "p", Query: "SELECT a FROM t WHERE a = $1"},
		&pgproto3.Sync{},
		simple("CREATE SEQUENCE s"), // Invalidates the plan.
	}

	atEachStep(t, setup, func(s budgeted) {
		for range 2 {
			s.send(&pgproto3.Bind{PreparedStatement: "p", Parameters: [][]byte{[]byte("1")}},
				&pgproto3.Execute{}, &pgproto3.Sync{})
		}
	})
}

// If the copy were not marked, setval could use its largest key, and nextval would return duplicates.
func TestCopyOfIncompleteTableIsMarkedAfterDropCaches(t *testing.T) {
	setup := []pgproto3.FrontendMessage{simple("CREATE TABLE t (id serial); PREPARE p AS TABLE t")}
	atEachStep(t, setup, func(s budgeted) {
		s.partialTables().Mark(s.tableOID("t"), "a row was rejected")
		s.send(simple("CREATE TABLE u AS EXECUTE p"))
		if !s.db().LacksRows(s.tableOID("u")) {
			t.Error("the copy is not marked as incomplete")
		}
	})
}

func (s budgeted) tableOID(name string) engine.OID {
	s.t.Helper()
	_, rest, _ := strings.Cut(s.send(simple("SELECT '"+name+"'::regclass::oid;")), "DataRow ")
	var oid engine.OID
	if _, err := fmt.Sscanf(rest, `"%d"`, &oid); err != nil {
		s.t.Fatal(err)
	}

	return oid
}

func TestDeallocateNeedsNoMemory(t *testing.T) {
	node := budget.NewNode(8<<20, 8<<20, 2)
	s := openBudgeted(t, newMemory(), nil, node, 1)
	s.send(&pgproto3.Parse{Name: "p", Query: "SELECT 1 /*" + strings.Repeat(" x", 50_000) + "*/"}, &pgproto3.Sync{})
	s.dropCaches()
	s.send(simple("SELECT count(pg_advisory_lock(g)) FROM generate_series(1, 10000) g"), simple("DEALLOCATE p"))
}

func TestDroppedSequencesAreForgotten(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, nil, 1)
	s.send(simple("CREATE SEQUENCE kept; CREATE TEMP SEQUENCE temporary; SELECT nextval('kept'), nextval('temporary')"))
	const churn = "CREATE TEMP TABLE t (id serial); INSERT INTO t DEFAULT VALUES; DROP TABLE t"
	s.send(simple("BEGIN; DROP SEQUENCE kept"))

	for i := range 4 * sequenceStep {
		s.send(simple(churn))
		if i == 2*sequenceStep {
			s.send(simple("ROLLBACK"))
		}
	}

	if s.sequences.Len() > 2*sequenceStep {
		t.Errorf("the session keeps the state of %d sequences", s.sequences.Len())
	}

	s.send(simple("SELECT currval('kept'), currval('temporary')"))
}

func TestStateOfSequencesCountsOnlyWhenHeapIsFull(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	const count = 10 * sequenceStep
	backend := newMemory()
	d := NewDirectory()
	node := budget.NewNode(1<<30, 1<<30, 2)
	many := openBudgeted(t, backend, d, node, 1)
	few := openBudgeted(t, backend, d, node, 2)
	for i := range count {
		few.send(simple(fmt.Sprint("CREATE SEQUENCE s", i)))
	}

	few.send(simple("DISCARD ALL"), simple("SELECT count(nextval('s' || g)) FROM generate_series(1, 100) g"))
	many.send(simple("SELECT count(nextval(oid)) FROM pg_class WHERE relkind = 'S'"))
	many.trim()

	if node.Used() > count*sequenceSize/2 {
		t.Errorf("the sessions are charged %d bytes", node.Used())
	}

	many.resume()
	shed := func(limit int64) budget.Outcome { return d.Sessions.ShedSuspect(budget.Shortage{Limit: limit}, nil) }
	if shed(2*count*sequenceSize) != budget.Spared {
		t.Error("a session was shed below the limit")
	}
	if shed(count*sequenceSize/2) != budget.Terminated || many.interrupt.Terminated() == nil {
		t.Error("the session with the most sequences was not terminated")
	}
	if shed(count*sequenceSize/2) != budget.Spared {
		t.Error("the other session was shed too")
	}
}

// malformedConn is a connection on which an invalid message arrives slowly.
type malformedConn struct {
	*script
	deadline time.Time
}

type invalidMessage struct{ error }

func (invalidMessage) Extended() bool   { return false }
func (invalidMessage) PartOfCopy() bool { return false }
func (invalidMessage) SQL() string      { return "" }
func (m invalidMessage) Unwrap() error  { return m.error }

func (*malformedConn) Receive() (pgproto3.FrontendMessage, error) {
	return nil, invalidMessage{sqlstate.New(sqlstate.ProtocolViolation, "invalid message format")}
}

func (c *malformedConn) SetReadDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

func TestMalformedMessageEndsIdlePeriod(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, nil, 1)
	s.send(simple("SET idle_session_timeout = '1h'"))
	c := &malformedConn{script: s.c}
	s.conn = c

	if _, err := s.serve(); err != nil || !c.deadline.IsZero() || !s.idleTimer.since.IsZero() {
		t.Errorf("error %v, read deadline %v, idle since %v", err, c.deadline, s.idleTimer.since)
	}
}
