package session

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
)

// afterMissedDDL runs setup and warmUp, then runs in while the node has not yet applied the
// acknowledged statement ddl. It returns the answers to in.
func afterMissedDDL(t *testing.T, m *memory, setup, ddl string, warmUp bool, in ...pgproto3.FrontendMessage) []string {
	t.Helper()

	play(t, m, simple(setup))
	c := &script{waits: true}
	s := open(t, m, c)

	run := func() {
		c.in = in
		if _, err := runSession(t, s); err != nil {
			t.Fatal(err)
		}
	}

	if warmUp {
		run()
	}

	m.missed = func() { play(t, m, simple(ddl)) }
	c.answers = nil
	run()
	return c.answers
}

const swap = "alter sequence s rename to old; create sequence s start 100"

func TestAcknowledgedDDLIsVisible(t *testing.T) {
	prepared := func(sql, argument string) []pgproto3.FrontendMessage {
		return []pgproto3.FrontendMessage{
			&pgproto3.Parse{Query: sql},
			&pgproto3.Bind{Parameters: [][]byte{[]byte(argument)}},
			&pgproto3.Execute{},
			&pgproto3.Sync{},
		}
	}

	one := func(sql string) []pgproto3.FrontendMessage { return []pgproto3.FrontendMessage{simple(sql)} }
	for _, c := range []struct {
		setup, ddl string
		in         []pgproto3.FrontendMessage
		want       string
	}{
		{"create sequence s", swap, one("select nextval('s')"), `DataRow "100"`},
		{"create sequence s cache 10", swap, one("select nextval('s') + 0"), `DataRow "100"`},
		{"create sequence s", swap, one("select nextval('s'::text)"), `DataRow "100"`},
		{"create sequence s", swap, prepared("select nextval($1)", "s"), `DataRow "100"`},
		{"create table t ()", "alter table t add x int", one("insert into t (x) values (1)"),
			"CommandComplete INSERT 0 1"},
		{"create type e as enum ()", "alter type e add value 'a'", prepared("select $1::e", "a"), `DataRow "a"`},
		{"create view v as select 1 x", "create or replace view v as select 2 x", one("table v"), `DataRow "2"`},
		{"select", "create role r", one("set role r; reset role"), "CommandComplete RESET"},
		{"select", "create table t ()", one("select to_regclass('t')"), `DataRow "t"`},
	} {
		for _, warmUp := range []bool{false, true} {
			if got := afterMissedDDL(t, newMemory(), c.setup, c.ddl, warmUp, c.in...); !slices.Contains(got, c.want) {
				t.Errorf("after %q (plan cached: %t): no %s in\n  %s", c.ddl, warmUp, c.want, strings.Join(got, "\n  "))
			}
		}
	}
}

func TestNodeThatIsCutOffAllocatesNothingFromAnOldCatalog(t *testing.T) {
	for _, c := range []struct {
		sql       string
		reconnect bool // The leader answers a statement that waits for it.
		want      string
	}{
		{"select 1", false, `DataRow "1"`},
		{"select 's'::regclass", false, "WARNING 01000"},
		{"select nextval('s')", false, "ERROR 57P03"},
		{"select nextval('s')", true, `DataRow "100"`},
		{"select nextval('s') + 0", true, "ERROR 40001"},
		{"select setval('s', 7)", true, "ERROR 40001"},
	} {
		m := newMemory()
		m.cutOff = true
		if !c.reconnect {
			m.lost = sqlstate.New(sqlstate.CannotConnectNow, "no leader")
		}

		got := afterMissedDDL(t, m, "create sequence s", swap, false, simple(c.sql))
		if !slices.ContainsFunc(got, func(a string) bool { return strings.HasPrefix(a, c.want) }) {
			t.Errorf("%s: no %s in\n  %s", c.sql, c.want, strings.Join(got, "\n  "))
		}
	}
}
