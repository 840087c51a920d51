package doctor

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

//go:embed testdata/hostile.sql
var hostileSQL string

// hostileSuffix would end an identifier, a literal, a dollar quote, a comment or a line, and then call a function.
const hostileSuffix = `""'\;$$%s*/` + "\n\x1b;CALL f()--"

// hostileServer is a server with two databases whose owner has put code and hostile names everywhere.
type hostileServer struct {
	testDatabase
	pg        *pgserver.Server
	copy, ids string
}

// TestHostileOwner runs every command, and the SQL that they print, as a superuser. None may call the owner's code.
// It uses the newest PostgreSQL, which has the most places for code. It repeats the commands on the oldest, which
// evaluates a partition key as soon as the table is opened.
func TestHostileOwner(t *testing.T) {
	t.Parallel()

	pgserver.Require(t)
	ids := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir()})
	versions := pgserver.OthersForTest(t)
	versions["15"] = ""

	sorted := slices.Sorted(maps.Keys(versions))
	newest := sorted[len(sorted)-1]
	for _, version := range slices.Compact([]string{sorted[0], newest}) {
		t.Run(version, func(t *testing.T) {
			pg := pgserver.ForTest(t, pgserver.Options{
				Bin:      versions[version],
				Settings: map[string]string{"log_min_messages": "log", "autovacuum": "off"},
			})
			admin := sqltest.Connect(t, pg.DSN("postgres"))
			admin.Exec(`CREATE ROLE tenant LOGIN; CREATE ROLE "u` + hostileSuffix + `" LOGIN`)
			h := hostileServer{pg: pg, copy: pg.DSN("copy"), ids: ids.DSN()}
			for _, name := range []string{"copy", "shop"} {
				admin.Exec("CREATE DATABASE " + name + " OWNER tenant")
				h.testDatabase = testDatabase{t, pg.DSN(name), sqltest.Connect(t, pg.DSN(name))}
				h.conn.Exec("SET hostile.setup = on;" + strings.ReplaceAll(hostileSQL, "{x}", hostileSuffix))
			}

			report := h.reads()
			if version != newest {
				h.fixes()
				return
			}

			h.printedSQL(report)
			h.fixes()
			h.writes()
			h.cast()
			h.eventTrigger()
			h.changedWhileWaiting()
			h.readOnlyRole(report)
		})
	}

	injected := sqltest.Value[bool](sqltest.Connect(t, ids.DSN()), "SELECT to_regnamespace('injected') IS NOT NULL")
	if injected {
		t.Error("seqd ran SQL from a sequence's comment")
	}
}

var ranAsSuperuser = regexp.MustCompile(`ran as postgres: .*`)

// run runs a command, and checks that it has neither run the owner's code nor printed a control character.
func (h hostileServer) run(args ...string) string {
	h.Helper()

	out, _ := run(h.T, args...)
	if ran := ranAsSuperuser.FindAllString(h.pg.Log(), 5); ran != nil {
		h.Fatalf("%v: %q", args, ran)
	}
	if strings.Contains(out, "\x1b") || strings.Contains(out, "SQLSTATE 42601") {
		h.Errorf("%v does not quote a name:\n%q", args, out)
	}

	return out
}

// reads runs the commands that change nothing, and returns the report of seqd doctor --json.
func (h hostileServer) reads() (report string) {
	var reports []struct{ Unread []string }
	out := h.run("doctor", "--json", h.dsn)
	must.OK(h, json.Unmarshal([]byte(out), &reports))
	var unread []string
	for _, u := range reports[0].Unread {
		if strings.HasPrefix(u, "public.noted: seqd feed has limited") {
			continue
		}

		h.contains(u, "as a superuser", "run: seqd doctor 'host=", "dbname=shop user=watcher'")
		name, _, _ := strings.Cut(u, ".id: ")
		if !strings.HasPrefix(name, "function trap.atomic: ") {
			unread = append(unread, strings.TrimPrefix(name, "trap."))
		}
	}

	const want = "expression opclass operator parent parted predicate ranged statistics wrapped"
	if got := strings.Join(unread, " "); got != want {
		h.Fatalf("unchecked: %s, want %s:\n%s", got, want, out)
	}

	h.contains(out, "public.busy.id already contains", "public.remote.id already contains",
		"trap.checked.id already contains", "trap.domain.id already contains", "trap.xml.id already contains")
	if h.value("current_setting('server_version_num')::int >= 140000") == "true" {
		h.contains(out, "function trap.atomic: seqd does not")
	}

	h.advisesOnce(h.run("sync", "--check", "--from", h.dsn, "--to", h.copy))
	h.run("doctor", "--widen", "trap.parted_id_seq", h.dsn)
	return out
}

// advisesOnce checks that a report about many unchecked tables says only once what to do.
func (h hostileServer) advisesOnce(report string) {
	h.Helper()
	if strings.Count(report, "as a superuser") < 2 || strings.Count(report, "--print-grants") != 1 {
		h.Errorf("want several refusals and one piece of advice:\n%s", report)
	}
}

// printedSQL runs the printed SQL with psql, under the owner's search_path.
func (h hostileServer) printedSQL(report string) {
	var reports []struct {
		Findings []struct {
			Kind string
			SQL  []string
		}
	}

	must.OK(h, json.Unmarshal([]byte(report), &reports))
	script := "\\set ON_ERROR_STOP on\n"
	for _, f := range reports[0].Findings {
		if f.Kind != "ends" {
			script += "BEGIN;" + strings.Join(f.SQL, ";\n") + "; ROLLBACK;\n"
		}
	}

	h.contains(script, "setval", "GRANT", "SET DEFAULT")
	if out, err := h.psql(script + h.run("doctor", "--widen", "s*.t*", h.dsn)); err != nil {
		h.Fatalf("%v:\n%s", err, out)
	}

	h.expect("SELECT count(*) FROM pg_attribute WHERE attname IN ('loop', 'found', 'year') AND atttypid = 'int8'::regtype", "3")
	h.fails(h.run("doctor", "--widen", "public.busy_id_seq", h.dsn), "do not run this script as a superuser")
}

func (h hostileServer) fixes() {
	h.contains(h.run("doctor", "--fix", "--yes", "--include", "ends,shared,behind", h.dsn),
		"does not change this table as a superuser")
	h.expect("SELECT last_value FROM public.busy_id_seq", "30001")
}

func (h hostileServer) writes() {
	h.run("sync", "--from", h.dsn, "--to", h.copy)

	// Mark the sequences outside public as fed. The comment of public.noted has a Note whose key contains SQL.
	h.conn.Exec(`SET hostile.setup = on; DO $$ DECLARE s record; BEGIN
  FOR s IN SELECT seqrelid::regclass AS name, seqmin, seqmax FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid
    WHERE relnamespace <> 'public'::regnamespace LOOP
    EXECUTE format('COMMENT ON SEQUENCE %s IS %L', s.name, 'seqd feed: ' ||
      json_build_object('first', s.seqmin, 'last', s.seqmax, 'start', s.seqmin, 'min', s.seqmin, 'max', s.seqmax));
  END LOOP;
END $$`)

	const fed = `SELECT count(*) FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid
WHERE relnamespace::regnamespace::text LIKE '"s%' AND obj_description(seqrelid, 'pg_class') LIKE '%seqd feed%'`
	h.contains(h.run("return", "--only", "trap.*", "--shard", "1/1", "--to", h.dsn), "as a superuser")
	h.contains(h.run("return", "--only", "noted", "--shard", "1/2", "--from", h.ids, "--to", h.dsn), "no record")
	h.expect(fed, "3")
	h.run("return", "--only", "s*.*", "--shard", "1/1", "--to", h.dsn)
	h.expect(fed, "0")
}

func (h hostileServer) eventTrigger() {
	h.conn.Exec(`SELECT setval('public.busy_id_seq', 30000); CREATE EVENT TRIGGER e ON ddl_command_start EXECUTE FUNCTION evil.on_ddl()`)
	const refusal = "event triggers as a superuser"
	h.contains(h.run("doctor", "--fix", "--yes", h.dsn), refusal)
	h.contains(h.run("return", "--only", "noted", "--shard", "1/1", "--to", h.dsn), refusal)
	h.run("sync", "--from", h.copy, "--to", h.dsn)
	h.conn.Exec("DROP EVENT TRIGGER e")
}

// cast reads a column whose type has a cast, as seqd sync would if the owner changed the type just before the query.
func (h hostileServer) cast() {
	conn, err := pgclient.Connect(h.Context(), h.dsn)
	must.OK(h, err)
	defer conn.Close()

	db, err := pginspect.Read(h.Context(), conn)
	must.OK(h, err)
	s := db.Sequences[slices.IndexFunc(db.Sequences, func(s *pginspect.Sequence) bool {
		return s.Name == "casted_id_seq"
	})]
	search := &pginspect.NewestSearch{
		Sequence: s,
		Column:   s.Columns[0],
		From:     1,
		To:       9,
		Fields:   []pginspect.Field{{Name: `v"\`}},
		Limit:    1,
	}
	db.Unread = nil
	must.OK(h, db.ReadNewest(h.Context(), conn, []*pginspect.NewestSearch{search}, 1<<20))
	h.contains(fmt.Sprint(db.Unread), "could run function evil.show")
}

// changedWhileWaiting adds code to a relation after it was examined, while the query waits for a lock.
func (h hostileServer) changedWhileWaiting() {
	conn, err := pgclient.Connect(h.Context(), h.dsn)
	must.OK(h, err)
	defer conn.Close()

	for _, c := range []struct {
		create  string
		columns []string
		change  string
	}{
		{
			"TABLE public.late (id int)",
			[]string{"id"},
			"LOCK public.late; CREATE INDEX ON public.late (id) WHERE id > evil.mark('late index')",
		},
		{
			"SEQUENCE public.late",
			nil,
			"DROP SEQUENCE public.late; CREATE VIEW public.late AS SELECT evil.mark('late view')",
		},
	} {
		h.conn.Exec("DROP TABLE IF EXISTS public.late; CREATE " + c.create)
		r := &pgclient.Relation{Schema: "public", Name: "late", Columns: c.columns}
		must.OK(h, h.conn.QueryRow(h.Context(), "SELECT 'public.late'::regclass::oid").Scan(&r.OID))
		h.conn.Exec("BEGIN;" + c.change)
		done := make(chan error, 1)

		go func() {
			done <- conn.Batch(h.Context(), time.Minute, []pgclient.Query{{
				SQL:   "SELECT max(late::text) FROM public.late",
				Reads: r,
			}},
				func(_ int, row pgclient.Row) error { return row.Scan(new(*string)) })
		}()

		sqltest.Eventually(h, "the query waits", func() bool {
			return h.value("EXISTS (SELECT FROM pg_locks WHERE NOT granted)") == "true"
		})
		h.conn.Exec("COMMIT")
		if err := <-done; !errors.Is(err, pgclient.ErrChanged) {
			h.Errorf("after %s: got %v, want ErrChanged", c.change, err)
		}
	}
}

// readOnlyRole follows the advice for unchecked tables. It also shows that the owner's functions do record their calls.
func (h hostileServer) readOnlyRole(report string) {
	// No role can check a fed sequence, so remove the marks that writes has left.
	h.conn.Exec(`DO $$ DECLARE s regclass; BEGIN
  FOR s IN SELECT seqrelid FROM pg_sequence WHERE obj_description(seqrelid, 'pg_class') LIKE 'seqd feed:%' LOOP
    EXECUTE format('COMMENT ON SEQUENCE %s IS NULL', s);
  END LOOP;
END $$`)

	h.conn.Exec(h.run("doctor", "--print-grants", "watcher", h.dsn))
	_, dsn, _ := strings.Cut(report, "run: seqd doctor '")
	dsn, _, _ = strings.Cut(dsn, "'")
	found, _ := examine(h.T, dsn)
	h.contains(strings.Join(found, "\n"), "behind trap.predicate.id", "behind trap.parent.id")

	for _, place := range []string{"predicate", "expression", "operator", "check", "child", "wrapper", "statistics"} {
		if !strings.Contains(h.pg.Log(), "ran as watcher: "+place) {
			h.Errorf("the function in the %s was not called, so the test proves nothing about it", place)
		}
	}

	h.conn.Exec("GRANT postgres TO watcher")
	h.advisesOnce(h.run("doctor", dsn))
}
