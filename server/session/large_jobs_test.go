package session

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/server/sql/budget"
)

// The sequences fit into the limit, and so does the script, but not both together.
func TestScriptReleasesFinishedStatements(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	var script strings.Builder
	for i := range 4000 {
		fmt.Fprintf(&script, "CREATE SEQUENCE s%d START 1 INCREMENT 1;", i)
	}
	openBudgeted(t, newMemory(), nil, budget.NewNode(5<<20, 5<<20, 2), 1).send(simple(script.String()))
}

// A session that holds advisory locks verifies them at commit. That must not fail a statement that has taken effect.
func TestDatabaseStatementIsNotShedAfterItTookEffect(t *testing.T) {
	s := openBudgeted(t, newMemory(), nil, nil, 1)
	s.send(simple("SELECT pg_advisory_lock(1)"))

	for _, sql := range []string{"CREATE DATABASE d", "DROP DATABASE d"} {
		failed, _ := s.runGuarded(func() error {
			s.start()
			statements, err := s.parseText(sql)
			if err == nil {
				err = s.simpleStatement(&statements[0], true, false, sql)
			}
			if err != nil {
				return err
			}

			memoryOwner{s.Session}.Shed(budget.Shortage{}, false)
			return s.finish()
		})
		if failed {
			t.Errorf("%s: %q", sql, s.c.answers)
		}
	}
}
