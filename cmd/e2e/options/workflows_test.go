package options

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/bouncer"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
)

const (
	extension = "CREATE EXTENSION seqd_keys;"
	// migrations creates one sequence of each kind, all outside the extension's schema. The application calls "dual"
	// with and without a key.
	migrations = extension + `CREATE SCHEMA acme; CREATE SEQUENCE acme.keyed; COMMENT ON SEQUENCE acme.keyed IS 'mine';
		CREATE SEQUENCE acme.dual; CREATE UNLOGGED SEQUENCE acme.plain; CREATE TABLE acme.t (id serial);
		CREATE SEQUENCE acme.mixed MINVALUE 1000000 MAXVALUE 9999999 WITH (values = shuffled) OWNED BY acme.t.id;`
	causes = "SELECT sequencename || ':' || cause FROM seqd.suspended_sequences ORDER BY 1"

	keysMissing = "dual:keys_not_loaded keyed:keys_not_loaded"
	noSecret    = "mixed:secret_not_loaded"
	dataOnly    = "dual:keys_unknown keyed:keys_unknown " + noSecret + " plain:keys_unknown"
)

// calls has the arguments of the application's calls of nextval.
var calls = []string{
	"'acme.keyed', 'k'", "'acme.dual', 'k'", "'acme.dual'", "'acme.mixed'", "'acme.plain'", "'acme.t_id_seq'",
}

// workflows is the table of ways to load a dump. The source has run the migrations and the application.
var workflows = []struct {
	name string
	// run loads a dump, and returns the target.
	run func(w *workflow) *database
	// suspended is the result of the query causes. Every other call must return a new value, unless repeats lists it.
	suspended, repeats string
}{
	{name: "plain", run: func(w *workflow) *database { return w.psql(w.target(""), w.dump("")) }},
	{name: "jobs", run: func(w *workflow) *database { return w.restore(w.target(""), "", "-j3") }},
	{name: "clean", run: func(w *workflow) *database { return w.restore(w.used(migrations), "", "--clean") }},
	{name: "schema, then data",
		run: func(w *workflow) *database { return w.restore(w.target(""), "--inserts", "-s", "-a -j3") }},
	{name: "positions, then keys", run: func(w *workflow) *database {
		return w.psql(w.psql(w.psql(w.target(""), w.dump("-s")), w.dump("-a -n acme")), w.dump("-a -t sequence_keys"))
	}},
	{name: "keys, then positions", run: func(w *workflow) *database {
		return w.psql(w.psql(w.psql(w.target(""), w.dump("-s")), w.dump("-a -t sequence_keys")), w.dump("-a -n acme"))
	}},
	{name: "loaded through a pooler", run: func(w *workflow) *database {
		db := w.target("")
		w.run(w.dump(""), "psql", "-X -v ON_ERROR_STOP=1", w.pooled(db))
		return db
	}},
	{name: "many requests, then keys", run: func(w *workflow) *database {
		w.source.Exec("SELECT count(nextvals('acme.keyed', array_fill('r'::text, '{4000}'), ARRAY(SELECT 'request ' || generate_series(1, 4000))))")
		return w.psql(w.psql(w.target(""), w.dump("-T sequence_keys")), w.dump("-a -t sequence_keys"))
	}},
	{name: "no comments or labels, with keys", run: func(w *workflow) *database {
		db := w.psql(w.target(""),
			w.dump("--no-comments --no-security-labels -T acme.t -T acme.t_id_seq -T acme.mixed"))
		return w.psql(db, w.dump("-t acme.t"))
	}},

	{name: "own data", run: func(w *workflow) *database { return w.psql(w.source, w.dump("-a")) }},
	{name: "own data without keys", suspended: "plain:keys_unknown", run: func(w *workflow) *database {
		return w.warns(w.psql(w.source, w.dump("-a -n acme")), "loaded without its keys", "keeps its own secret")
	}},
	{name: "own schema and data", suspended: "plain:keys_unknown", run: func(w *workflow) *database {
		return w.psqlOnErrors(w.source, w.dump("-n acme"))
	}},
	{
		name:      "own data, rolled back",
		suspended: "plain:lost_allocations t_id_seq:lost_allocations",
		run: func(w *workflow) *database {
			return w.psqlOnErrors(w.source, "BEGIN;\n"+w.dump("-a")+"SELECT 1/0; COMMIT;")
		},
	},
	{name: "own data after RESTART IDENTITY", run: func(w *workflow) *database {
		dump := w.dump("-a")
		w.source.Exec("TRUNCATE acme.t RESTART IDENTITY")
		return w.psql(w.source, dump)
	}},
	// As in PostgreSQL.
	{name: "own older data", repeats: "'acme.dual' 'acme.plain' 'acme.t_id_seq'", run: func(w *workflow) *database {
		dump := w.dump("-a")
		w.use(w.source)
		return w.psql(w.source, dump)
	}},
	{name: "copies of one template", run: func(w *workflow) *database {
		base := w.target(migrations)
		w.source = w.copyOf(base)
		w.returned = nil
		w.use(w.source)
		return w.psql(w.copyOf(base), w.dump("-a"))
	}},
	{name: "seed data without seqd_keys", suspended: "plain:keys_unknown", run: func(w *workflow) *database {
		live := w.source
		w.source = w.target(strings.TrimPrefix(migrations, extension) +
			"SELECT setval(s, 50) FROM unnest('{acme.dual,acme.plain,acme.t_id_seq}'::regclass[]) s")
		return w.psql(live, w.dump("-a"))
	}},
	{
		name:      "failed load of other keys",
		suspended: "plain:lost_allocations t_id_seq:lost_allocations",
		run: func(w *workflow) *database {
			live := w.source
			w.source = w.target(extension + "CREATE SEQUENCE omitted")
			w.source.Exec("SELECT nextval('omitted', 'k')")
			return w.psqlOnErrors(live, w.dump("-a -T omitted"))
		},
	},

	{name: "one schema", suspended: keysMissing,
		run: func(w *workflow) *database { return w.psql(w.target(extension), w.dump("-n acme")) }},
	{name: "one schema, extension later", suspended: keysMissing,
		run: func(w *workflow) *database { return w.restore(w.target(""), "-n acme", "") }},
	{name: "one schema without comments", suspended: keysMissing, run: func(w *workflow) *database {
		return w.restore(w.target(extension), "-n acme --no-comments", "")
	}},
	{name: "one schema, selected by pg_restore", suspended: keysMissing, run: func(w *workflow) *database {
		return w.restore(w.target(extension+"CREATE SCHEMA acme"), "", "-n acme")
	}},
	{name: "one schema, loaded through a pooler", suspended: keysMissing, run: func(w *workflow) *database {
		db := w.target(extension)
		w.run(w.dump("-n acme"), "psql", "-X -v ON_ERROR_STOP=1", w.pooled(db))
		return db
	}},
	{
		name:      "failed load of keys that are ahead",
		suspended: "keyed:lost_allocations plain:lost_allocations t_id_seq:lost_allocations",
		run: func(w *workflow) *database {
			rows := "public.missing\tk\t1\nacme.dual\tk\t1\nacme.keyed\tk\t5\n"
			return w.psqlOnErrors(w.source,
				"SET check_function_bodies = off; COPY sequence_keys (sequence, key, last_value) FROM stdin;\n"+rows+
					"\\.\n")
		},
	},
	{name: "requests without keys", suspended: keysMissing, run: func(w *workflow) *database {
		w.source.Exec("SELECT nextval('acme.keyed', 'other', 'request')")
		return w.psql(w.target(""), w.dump("-T sequence_keys"))
	}},
	{name: "one schema through a pooler", suspended: keysMissing, run: func(w *workflow) *database {
		return w.psql(w.target(extension), w.run("", "pg_dump", "-n acme", w.pooled(w.source)))
	}},
	// Under another name, pg_dump takes a follower for a standby, and omits unlogged sequences.
	{
		name:      "pooler and another application_name",
		suspended: keysMissing,
		repeats:   "'acme.plain'",
		run: func(w *workflow) *database {
			return w.psql(w.target(extension),
				w.run("", "pg_dump", "-n acme", w.pooled(w.source)+" application_name=nightly"))
		},
	},
	{name: "hidden secret", suspended: noSecret, run: func(w *workflow) *database {
		role := "backup_" + w.source.name
		w.source.Exec(fmt.Sprintf("CREATE ROLE %s IN ROLE pg_monitor; GRANT USAGE ON SCHEMA acme TO %[1]s;"+
			"GRANT SELECT ON ALL SEQUENCES IN SCHEMA acme TO %[1]s; GRANT SELECT ON acme.t TO %[1]s", role))
		return w.restore(w.target(""), "--no-subscriptions --role="+role, "-1")
	}},
	{name: "data after migrations", suspended: noSecret,
		run: func(w *workflow) *database { return w.restore(w.target(migrations), "-a", "-j3") }},
	{name: "data of one schema", suspended: dataOnly,
		run: func(w *workflow) *database { return w.restore(w.target(migrations), "-a -n acme", "") }},
	{name: "edited header", suspended: dataOnly, run: func(w *workflow) *database {
		header := regexp.MustCompile(`(?m)^(SET|SELECT pg_catalog.set_config).*`)
		return w.psql(w.target(migrations),
			"SET check_function_bodies = off;\n"+header.ReplaceAllString(w.dump("-a -n acme"), ""))
	}},
	{name: "after another role's keys", suspended: dataOnly, run: func(w *workflow) *database {
		db := w.target(migrations)
		role := "bolt_" + db.name
		db.Exec(fmt.Sprintf("CREATE ROLE %s; CREATE SEQUENCE bolt; ALTER SEQUENCE bolt OWNER TO %[1]s", role))
		load := "SET ROLE " + role +
			"; SET check_function_bodies = off; SET search_path = ''; INSERT INTO public.sequence_keys VALUES ('public.bolt', 'k', 7)"
		other := db.on(2)
		other.Exec(load)
		w.restore(db, "-a -n acme", "")
		other.Exec(load)

		return db
	}},
	{name: "after an earlier complete load", suspended: dataOnly, run: func(w *workflow) *database {
		db := w.target(migrations)
		live := w.source
		w.source = w.target(migrations)
		w.restore(db, "-a", "-j3")
		w.source = live
		return w.restore(db, "-a -n acme", "")
	}},
	{name: "another range", suspended: "mixed:definition_differs", run: func(w *workflow) *database {
		db := w.restore(w.target(strings.Replace(migrations, "MINVALUE 1000000", "MINVALUE 2000000", 1)), "-a", "")
		w.source = db // The suspension must not block a dump, and its copy must not serve either.
		w.psql(w.target(""), w.dump("")).script("SELECT nextval('acme.mixed') => 55000")
		return db
	}},
	{name: "shuffled over plain", suspended: "mixed:definition_differs", run: func(w *workflow) *database {
		db := w.target(strings.Replace(migrations, "MINVALUE 1000000 MAXVALUE 9999999 WITH (values = shuffled)", "", 1))
		w.psqlOnErrors(db, w.dump(""))
		w.source = db
		w.psql(w.target(""), w.dump("")).script("SELECT nextval('acme.mixed') => 2200H")
		return db
	}},

	{name: "another secret than the one in use", run: func(w *workflow) *database {
		db := w.used(migrations)
		return w.warns(w.psqlOnErrors(db, w.dump("")),
			`ERROR:  shuffled sequence "mixed" is in use, and the dump has another secret`)
	}},
	{
		name:      "other keys than the ones in use",
		suspended: "plain:keys_unknown",
		repeats:   "'acme.keyed', 'k' 'acme.dual', 'k'",
		run: func(w *workflow) *database {
			w.use(w.source)
			return w.warns(w.psql(w.used(migrations), w.dump("-a -n acme")),
				"loaded without its keys", "keeps its own secret")
		},
	},
}

// TestWorkflows runs every workflow with the programs of PostgreSQL 15 and 18. It dumps from one node, loads through
// another, and calls nextval on the third.
func TestWorkflows(t *testing.T) {
	for version, bin := range map[string]string{"15": pgserver.Require(t), "18": pgserver.Require18(t)} {
		for i, c := range workflows {
			if version == "18" && i%4 != 0 &&
				testskip.Sampled(t, "runs only every fourth workflow with PostgreSQL 18's programs") {
				continue
			}

			t.Run(version+"/"+c.name, func(t *testing.T) {
				t.Parallel()

				w := newWorkflow(t, bin)
				db := c.run(w)
				db.Exec("CREATE EXTENSION IF NOT EXISTS seqd_keys")

				if got := db.Output(causes); got != c.suspended {
					t.Errorf("suspended: %q, want %q", got, c.suspended)
				}

				var repeats []string
				for _, call := range calls {
					name, key, _ := strings.Cut(strings.TrimPrefix(call, "'acme."), "'")
					suspended := strings.Contains(c.suspended, name+":") && (key != "" || name == "mixed")
					value, err := db.TryOutput("SELECT nextval(" + call + ")")
					if suspended != (err != nil) || (suspended && outcome("", err) != "55000") {
						t.Errorf("nextval(%s) returns %q, %v", call, value, err)
					} else if slices.Contains(w.returned, call+value) {
						repeats = append(repeats, call)
					}
				}

				if got := strings.Join(repeats, " "); got != c.repeats {
					t.Errorf("calls that repeat a value: %q, want %q", got, c.repeats)
				}
			})
		}
	}
}

// TestDumpsThatWouldRepeat checks that pg_dump fails if its output would hide that a part of a sequence is missing.
func TestDumpsThatWouldRepeat(t *testing.T) {
	for _, bin := range []string{pgserver.Require(t), pgserver.Require18(t)} {
		w := newWorkflow(t, bin)
		const bare = "--no-comments --no-security-labels "
		for flags, want := range map[string]string{
			"--no-security-labels":                   "without its security label",
			bare + "-t acme.keyed":                   "without comments and security labels",
			bare + "-n acme -T acme.t -T acme.mixed": "without comments and security labels",
			bare + "-T acme.t -T acme.mixed --exclude-table-data sequence_keys": "without comments and security labels",
		} {
			for _, dsn := range []string{w.source.dsn(1), w.pooled(w.source) + " application_name=nightly"} {
				if out, err := w.try("", "pg_dump", flags, dsn); err == nil || !strings.Contains(out, want) {
					t.Errorf("%s/pg_dump %s %s: %v\n%s", bin, flags, dsn, err, out)
				}
			}
		}

		w.dump(bare + "-t acme.plain")
		w.dump(bare + "-s -n acme")
		w.psql(w.target(""), w.dump("")).script("SELECT obj_description('acme.keyed'::regclass) => mine")
	}
}

// workflow runs the programs of one version of PostgreSQL.
type workflow struct {
	t        *testing.T
	bin      string
	source   *database
	returned []string // The calls that the application has made, each followed by its result.
	output   string   // The error output of the last program.
}

func newWorkflow(t *testing.T, bin string) *workflow {
	w := &workflow{t: t, bin: bin}
	w.source = w.used(migrations)
	return w
}

func (w *workflow) target(setup string) *database { return newDatabase(w.t, setup) }

// used returns a new database in which the application has run.
func (w *workflow) used(setup string) *database {
	db := w.target(setup)
	w.use(db)
	return db
}

func (w *workflow) use(db *database) {
	for _, call := range calls {
		w.returned = append(w.returned, call+db.Output("SELECT nextval("+call+")"))
	}
}

// copyOf disconnects from a database, and returns a new one for which it is the template.
func (w *workflow) copyOf(template *database) *database {
	template.Close()
	return newDatabaseFrom(w.t, template.name, "")
}

// pooled returns a connection string for a database. Its pooler loses all settings after each transaction.
func (w *workflow) pooled(db *database) string {
	_, port := sharedCluster(w.t).Nodes[1].HostPort()
	number, err := strconv.Atoi(port)
	must.OK(w.t, err)
	b := bouncer.ForTest(w.t, number, "transaction", 1, "server_reset_query_always = 1")
	return fmt.Sprintf("%s port=%d", db.dsn(1), b.Port)
}

// try runs a program on a database. It returns the output, or the error output if the program fails.
func (w *workflow) try(input, program, flags, dsn string) (string, error) {
	var errors strings.Builder
	cmd := exec.CommandContext(w.t.Context(), filepath.Join(w.bin, program),
		append(strings.Fields(flags), "-d", dsn)...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &errors

	out, err := cmd.Output()
	w.output = errors.String()
	if err != nil {
		return w.output, err
	}

	return string(out), nil
}

func (w *workflow) run(input, program, flags, dsn string) string {
	w.t.Helper()
	out, err := w.try(input, program, flags, dsn)
	if err != nil {
		w.t.Fatalf("%s %s: %v\n%s", program, flags, err, out)
	}
	return out
}

func (w *workflow) dump(flags string) string { return w.run("", "pg_dump", flags, w.source.dsn(1)) }

func (w *workflow) psql(db *database, script string) *database {
	w.run(script, "psql", "-X -v ON_ERROR_STOP=1", db.dsn(2))
	return db
}

// psqlOnErrors loads a script in which some statements fail.
func (w *workflow) psqlOnErrors(db *database, script string) *database {
	w.run(script, "psql", "-X", db.dsn(2))
	return w.warns(db, "ERROR")
}

// restore dumps the source into an archive, and restores it once for each list of flags.
func (w *workflow) restore(db *database, dumpFlags string, restores ...string) *database {
	archive := filepath.Join(w.t.TempDir(), "dump")
	must.OK(w.t, os.WriteFile(archive, []byte(w.dump(dumpFlags+" -Fc")), 0o600))
	for _, flags := range restores {
		w.run("", "pg_restore", flags+" --exit-on-error "+archive, db.dsn(2))
	}
	return db
}

// warns checks that the last program has printed the given messages.
func (w *workflow) warns(db *database, messages ...string) *database {
	for _, m := range messages {
		if !strings.Contains(w.output, m) {
			w.t.Errorf("the output lacks %q:\n%s", m, w.output)
		}
	}
	return db
}
