package session

import (
	"strings"
	"testing"

	"seqd/server/sql/budget"
)

func TestTriggerQueueIsCharged(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, budget.NewNode(8<<20, 8<<20, 2), 1)
	s.send(simple(`CREATE TABLE t (a int);
		CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'the queue was not limited'; END $$;
		DO $$ BEGIN FOR i IN 1..100 LOOP
			EXECUTE format('CREATE TRIGGER x%s AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()', i);
		END LOOP; END $$`))

	s.c.in = append(s.c.in, simple("INSERT INTO t SELECT generate_series(1, 1000)"))
	s.c.answers = nil
	_, err := runSession(t, s.Session)
	if err != nil || !strings.Contains(strings.Join(s.c.answers, "\n"), "ERROR 53200") {
		t.Errorf("%v %q", err, s.c.answers)
	}
}
