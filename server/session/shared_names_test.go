package session

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// sharingSession opens a session that uses the given cache, and returns a function that runs a query in it.
func sharingSession(t *testing.T, m *memory, cache *StatementCache, pid uint32) (*Session, func(string) []string) {
	c := &script{waits: true}
	s, err := New(Config{
		Backend:    m,
		Conn:       c,
		Statements: cache,
		Logger:     slog.New(slog.DiscardHandler),
		PID:        pid,
		User:       "postgres",
		Database:   "postgres",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)

	return s, func(sql string) []string {
		t.Helper()
		c.in = []pgproto3.FrontendMessage{simple(sql)}
		c.answers = nil
		if _, err := runSession(t, s); err != nil {
			t.Fatal(err)
		}
		return c.answers
	}
}

// TestResolutionFollowsRole checks that cached plans and names are not reused for another role after a session's
// role has been renamed or dropped. The search path starts with "$user", so each role has its own sequence s.
func TestResolutionFollowsRole(t *testing.T) {
	const setup = `CREATE ROLE a; CREATE SCHEMA a; CREATE SCHEMA b; CREATE SEQUENCE a.s START 100;
		CREATE SEQUENCE b.s START 200; CREATE SEQUENCE public.s START 300;
		GRANT USAGE ON SCHEMA a, b TO PUBLIC; GRANT USAGE ON a.s, b.s, public.s TO PUBLIC`

	const call = "SELECT nextval('s')"
	m := newMemory()
	cache := NewStatementCache()
	first, runFirst := sharingSession(t, m, cache, 1)
	second, runSecond := sharingSession(t, m, cache, 2)
	_, admin := sharingSession(t, m, cache, 3)

	expect := func(step string, got []string, value string) {
		t.Helper()
		if !slices.Contains(got, `DataRow "`+value+`"`) {
			t.Errorf("%s: got %v, want %s", step, got, value)
		}
	}

	expectOwnNames := func(step string) {
		t.Helper()
		for _, s := range []*Session{first, second} {
			s.fastState()
			want := s.sequenceNamed([]byte("s")).oid
			if got := s.sharedNamed([]byte("s")).oid; got != want {
				t.Errorf("%s: the shared cache resolves the name to %d, want %d", step, got, want)
			}
		}
	}

	admin(setup)
	runFirst("SET ROLE a")
	admin("ALTER ROLE a RENAME TO b; CREATE ROLE a")
	runSecond("SET ROLE a")
	expect("renamed role", runFirst(call), "200")
	expect("new role with the old name", runSecond(call), "100")
	expectOwnNames("renamed role")
	runFirst("SET ROLE a")
	expect("same session, new role", runFirst(call), "101")

	// When the role is dropped, each session falls back to its own session user.
	runSecond("SET SESSION AUTHORIZATION b; RESET ROLE")
	admin("GRANT a TO b")
	runSecond("SET ROLE a")
	admin("DROP ROLE a")
	expect("dropped role, first session", runFirst(call), "300")
	expect("dropped role, second session", runSecond(call), "201")
	expectOwnNames("dropped role")
}
