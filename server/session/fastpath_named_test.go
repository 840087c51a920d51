package session_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/testskip"
)

var (
	longSchema = strings.Repeat("S", 63)
	longName   = strings.Repeat("n", 63)
)

// namesSetup creates the sequences of goodNames. Each has its own range of values.
var namesSetup = `CREATE ROLE joe; CREATE ROLE ann; CREATE SCHEMA joe AUTHORIZATION joe; CREATE SCHEMA closed;
	CREATE SCHEMA "Tenant-42"; CREATE SCHEMA "` + longSchema + `"; CREATE TABLE t (i int);
	CREATE SEQUENCE s START 1000; CREATE SEQUENCE joe.s START 2000; CREATE SEQUENCE closed.s START 3000;
	CREATE SEQUENCE "Tenant-42"."Order No" START 4000; CREATE SEQUENCE "Orders_id_seq" START 5000 CACHE 3;
	CREATE SEQUENCE "` + longSchema + `".` + longName + ` START 6000; CREATE SEQUENCE "é" START 7000;
	CREATE SEQUENCE "Ã©" START 8000; CREATE SEQUENCE "a""b" START 9000; CREATE SEQUENCE "a\b" START 10000;
	CREATE SEQUENCE "1259" START 11000; CREATE SEQUENCE "-" START 12000; CREATE SEQUENCE "it's" START 13000;
	CREATE SEQUENCE small MAXVALUE 3; GRANT USAGE ON SCHEMA "Tenant-42" TO PUBLIC;
	GRANT USAGE ON ALL SEQUENCES IN SCHEMA public, joe, closed TO PUBLIC`

var goodNames = []string{
	"s", "S", " public . s ", "joe.s", "closed.s", "postgres.public.s", `"Tenant-42"."Order No"`,
	`public."Orders_id_seq"`, `"` + longSchema + `".` + longName, `"` + longSchema + `cut".` + longName + "cut",
	"é", `"Ã©"`, `"a""b"`, `a\b`, `"1259"`, `"-"`,
}

// oddNames are the names that fail, or need the slow path, in some forms or states.
var oddNames = []string{
	"", "1259", "-", "t", "pg_class", "nosuch", "nosuch.s", "other.public.s", "a.b.c.d", `"s`, "public.", "s s",
	"pg_temp.s", "moved.s", "renamed", "small", "\xe9", "it's", "it''s", `a\\b`,
}

// runUnnamed executes the unnamed statement, without a Sync.
func runUnnamed(parameters ...[]byte) messages {
	return messages{&pgproto3.Bind{Parameters: parameters}, &pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{}}
}

func parseAndRun(sql string, parameters ...[]byte) messages {
	return slices.Concat(messages{&pgproto3.Parse{Query: sql}}, runUnnamed(parameters...), messages{&pgproto3.Sync{}})
}

// nameForms are the ways to pass a name that can take the fast path.
var nameForms = []func(name string) messages{
	func(name string) messages { return query("SELECT nextval('" + name + "')") },
	func(name string) messages { return parseAndRun("SELECT nextval('" + name + "')") },
	func(name string) messages { return parseAndRun("SELECT nextval($1)", []byte(name)) },
	func(name string) messages { return query("select pg_catalog.nextval('" + name + "'::regclass) AS é;") },
	func(name string) messages {
		return parseAndRun("\n select nextval('" + name + "'::regclass) AS é; -- c")
	},
}

// TestNamesTakeFastPath checks that the first use of a name is not planned, once the session knows the form.
func TestNamesTakeFastPath(t *testing.T) {
	server := startServer(t)
	admin := connect(t, server.Addr())
	admin.exec(namesSetup)

	for _, encoding := range []string{"UTF8", "LATIN1"} {
		for i, form := range nameForms {
			c := connect(t, server.Addr())
			c.exec("SET client_encoding = " + encoding)
			c.must(form("joe.S"))

			for _, name := range goodNames {
				if encoding == "LATIN1" {
					name = strings.NewReplacer("é", "\xe9", "Ã©", "\xc3\xa9").Replace(name)
				}

				server.trace()
				c.must(form(name))
				if !fastByName.isIn(server.traced()) {
					t.Errorf("%s, form %d: %q takes the slow path", encoding, i, name)
				}
			}
		}
	}
}

// useManyNames makes a session switch to the cache of names that all sessions share.
func useManyNames(form func(string) messages) (in messages) {
	for i := range 140 {
		in = append(in, form(strings.Repeat(" ", i%12)+"s"+strings.Repeat(" ", i/12))...)
	}
	return in
}

func TestSharedNamesNeedSchemaUsage(t *testing.T) {
	server := startServer(t)
	admin, ann := connect(t, server.Addr()), connect(t, server.Addr())
	admin.exec(namesSetup)
	ann.exec("SET ROLE ann")

	for i, form := range nameForms {
		admin.must(useManyNames(form))
		admin.must(form("closed.s"))
		ann.must(useManyNames(form))
		if r := ann.ask(form("closed.s")); r.message != "permission denied for schema closed" {
			t.Errorf("form %d: got %+v", i, r)
		}
	}
}

// TestActivityAfterFastPathError checks that a later statement that waits does not show the text of the failed one.
func TestActivityAfterFastPathError(t *testing.T) {
	server := startServer(t)
	c, admin := connect(t, server.Addr()), connect(t, server.Addr())
	c.exec("CREATE SEQUENCE s; CREATE SEQUENCE exhausted MAXVALUE 2; SELECT setval('exhausted', 2)")
	c.exec("SELECT nextval('s')")
	if r := c.ask(query("SELECT nextval('exhausted')")); r.code != "2200H" {
		t.Fatalf("got %+v", r)
	}

	const sleep = "SELECT pg_sleep(0.001)"
	c.exec(sleep)
	if got := admin.activityOf(c); !slices.Equal(got, []string{sleep}) {
		t.Errorf("pg_stat_activity shows %q", got)
	}
}

// activityOf returns the statement that pg_stat_activity shows for another session.
func (c *client) activityOf(other *client) []string {
	c.t.Helper()
	return c.exec(fmt.Sprint("SELECT query FROM pg_stat_activity WHERE pid = ", other.key.ProcessID))
}

// transcript sends messages, and returns every message of the response.
func (c *client) transcript(in messages) (out []string) {
	c.t.Helper()
	for c.start(in); c.awaited > 0; {
		m, err := c.frontend.Receive()
		if err != nil {
			c.t.Fatalf("the response is incomplete after %q: %v", out, err)
		}
		if _, ready := m.(*pgproto3.ReadyForQuery); ready {
			c.awaited--
		}

		encoded, _ := m.Encode(nil) // It has just been decoded.
		out = append(out, string(encoded))
	}

	return out
}

// nameChanges are statements that affect the meaning of names, or the permission to use them.
var nameChanges = []string{
	"SET ROLE joe", "SET ROLE ann", "RESET ROLE", "RESET ROLE", "SET search_path = closed, public",
	"SET LOCAL search_path = joe", "SET search_path = public, pg_temp", "RESET search_path",
	"SET client_encoding = LATIN1", "RESET client_encoding", "SET standard_conforming_strings = off", "RESET ALL",
	"BEGIN", "BEGIN", "COMMIT", "COMMIT", "ROLLBACK", "ROLLBACK", "DISCARD ALL",
	"ALTER SCHEMA closed RENAME TO moved", "ALTER SCHEMA moved RENAME TO closed",
	"ALTER SEQUENCE joe.s RENAME TO renamed", "ALTER SEQUENCE joe.renamed RENAME TO s",
	"ALTER SEQUENCE public.s RENAME TO x; ALTER SEQUENCE é RENAME TO s; ALTER SEQUENCE x RENAME TO é",
	"GRANT USAGE ON SCHEMA closed TO ann", "REVOKE USAGE ON SCHEMA closed FROM ann",
	`GRANT USAGE ON "Tenant-42"."Order No" TO PUBLIC`, `REVOKE USAGE ON "Tenant-42"."Order No" FROM PUBLIC`,
}

// randomRequest returns a request that mostly consists of calls in the given form.
func randomRequest(r *rand.Rand, form func(string) messages) messages {
	call := func() messages {
		names := goodNames
		if r.IntN(8) == 0 {
			names = oddNames
		}
		return form(names[r.IntN(len(names))])
	}

	sync := messages{&pgproto3.Sync{}}
	again := slices.Concat(runUnnamed(), sync)
	switch n := r.IntN(100); {
	case n < 12:
		return query(nameChanges[r.IntN(len(nameChanges))])
	case n < 20:
		return again
	case n < 22:
		return messages{&pgproto3.Describe{ObjectType: 'S'}, &pgproto3.Sync{}}
	case n < 26: // The portal of the previous call is still open in a transaction block.
		return messages{&pgproto3.Execute{}, &pgproto3.Sync{}}
	case n < 28: // The statement stays, although its name changes its meaning.
		change := &pgproto3.Parse{Name: "change", Query: nameChanges[r.IntN(len(nameChanges))]}
		return slices.Concat(call(), messages{
			change, &pgproto3.Bind{PreparedStatement: "change"}, &pgproto3.Execute{}, &pgproto3.Sync{},
			&pgproto3.Close{ObjectType: 'S', Name: "change"}, &pgproto3.Sync{},
		}, again)
	case n < 38:
		return slices.Concat(call(), again, call(), nameForms[r.IntN(len(nameForms))]("s"), again)
	case n < 40:
		return useManyNames(form)
	case n < 45:
		return slices.Repeat(call(), 3)
	}

	return call()
}

// TestNamesOnBothPaths sends the same random requests to two servers, and compares the responses and the statements
// that pg_stat_activity shows. On the second server, transaction_timeout disables the fast path.
func TestNamesOnBothPaths(t *testing.T) {
	const sessions = 2
	for seed := range testskip.Seeds(t, testskip.Rounds(t, 4, 30)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var admins [2]*client
			var clients [2][sessions]*client
			for i := range admins {
				server := startServer(t)
				admins[i] = connect(t, server.Addr())
				admins[i].exec(namesSetup)
				admins[i].exec(fmt.Sprintf("ALTER ROLE postgres SET transaction_timeout = '%dh'", i))
				for j := range sessions {
					clients[i][j] = connect(t, server.Addr())
				}
			}

			r := rand.New(rand.NewPCG(seed, 3))
			var session, form int
			var previous messages
			for step := range 600 {
				in := randomRequest(r, nameForms[form])
				switch n := r.IntN(100); {
				case n < 5:
					form = r.IntN(len(nameForms))
				case n < 10: // The session must not keep any locks.
					for i := range clients {
						clients[i][session].transcript(query("COMMIT"))
					}
					session = r.IntN(sessions)
				case n < 25 && previous != nil:
					in = previous // It can be replayed.
				case step > 500 && n < 28: // From here on, the session looks up no name on the fast path.
					in = query("CREATE TEMP SEQUENCE s START 14000")
				}

				var got [2][]string
				for i, admin := range admins {
					c := clients[i][session]
					got[i] = append(c.transcript(in), admin.activityOf(c)...)
				}

				if !slices.Equal(got[0], got[1]) {
					t.Fatalf("step %d, form %d:\nfast path: %q\nslow path: %q", step, form, got[0], got[1])
				}
				previous = in
			}
		})
	}
}
