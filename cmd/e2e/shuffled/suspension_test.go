package shuffled

import (
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/testskip"
)

const (
	// migrations creates a sequence with keys, a shuffled one, and plain ones, all outside the extension's schema.
	migrations = `CREATE EXTENSION seqd_keys; CREATE SCHEMA acme; CREATE SEQUENCE acme.keyed; COMMENT ON SEQUENCE acme.keyed IS 'mine';
		CREATE SEQUENCE acme.mixed WITH (values = shuffled); CREATE UNLOGGED SEQUENCE acme.plain; CREATE TABLE acme.t (id serial)`
	nextOfEach = "SELECT nextval('acme.keyed', 'k')\nSELECT nextval('acme.mixed')\nSELECT nextval('acme.plain')\nSELECT nextval('acme.t_id_seq')"
	causes     = "SELECT sequencename || ':' || cause FROM seqd.suspended_sequences ORDER BY 1"
)

// transfer copies a database through an archive. It dumps from a follower, and restores once for each list of flags.
func transfer(t *testing.T, from, to *database, dumpFlags string, restores ...string) {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "dump")
	_, err := pgserver.Run(t, "", "pg_dump", append(strings.Fields(dumpFlags), "-Fc", "-f", archive, "-d", from.dsn(1))...)
	must.OK(t, err)
	for _, flags := range restores {
		_, err := pgserver.Run(t, "", "pg_restore", append(strings.Fields(flags), "--exit-on-error", "-d", to.dsn(2), archive)...)
		must.OK(t, err)
	}
}

// TestCopiesNeverRepeat checks that each sequence of a copy either continues where the source was, or is suspended.
func TestCopiesNeverRepeat(t *testing.T) {
	pgserver.Require(t)
	source := newDatabase(t, migrations+`; CREATE ROLE backup IN ROLE pg_monitor;
		GRANT USAGE ON SCHEMA acme TO backup; GRANT SELECT ON ALL SEQUENCES IN SCHEMA acme TO backup; GRANT SELECT ON acme.t TO backup`)
	used := strings.Fields(source.exec(strings.ReplaceAll(nextOfEach, "\n", ";")))
	const extension, unknown = "CREATE EXTENSION seqd_keys", "keyed:keys_unknown mixed:secret_not_loaded plain:keys_unknown"
	for i, c := range []struct{ target, dump, restores, want string }{
		{"", "", "-j3", ""},
		{extension, "-n acme", "", "keyed:keys_not_loaded"},
		{migrations, "-a", "-j3", "mixed:secret_not_loaded"},
		// The other cases run only in the full form.
		{migrations, "-a -n acme", "", unknown},
		{"", "--role=backup --no-subscriptions", "-1", "mixed:secret_not_loaded"},
		{"", "--inserts", "-s,-a -j3", ""},
		{migrations, "", "--clean", ""},
		{"", "-n acme", "", "keyed:keys_not_loaded"},
		{extension, "-n acme --no-comments", "", "keyed:keys_not_loaded"},
		{extension + "; CREATE SCHEMA acme", "", "-n acme", "keyed:keys_not_loaded"},
	} {
		if i >= testskip.Size(t, 3, 100) {
			break
		}
		copied := newDatabase(t, c.target)
		transfer(t, source, copied, c.dump, strings.Split(c.restores, ",")...)
		copied.exec("CREATE EXTENSION IF NOT EXISTS seqd_keys")
		if got := copied.exec(causes); got != c.want {
			t.Errorf("%+v: suspended: %q", c, got)
		}
		for i, sql := range strings.Split(nextOfEach, "\n") {
			suspended := strings.Contains(c.want, [...]string{"keyed:", "mixed:", "none", "none"}[i])
			if got, err := copied.try(sql); got == used[i] || suspended != (outcome("", err) == "55000") || !suspended && err != nil {
				t.Errorf("%+v: %s returns %s, %v; the source returned %s", c, sql, got, err, used[i])
			}
		}
		if !strings.Contains(c.dump, "--no-comments") {
			copied.script("SELECT obj_description('acme.keyed'::regclass) => mine")
		}
	}
	if out, err := pgserver.Run(t, "", "pg_dump", "--no-security-labels", source.dsn(0)); err == nil || !strings.Contains(out+err.Error(), "without its security label") {
		t.Errorf("a shuffled sequence was dumped without its label: %v", err)
	}
	if out, err := pgserver.Run(t, "", "pg_dump", "-t", "acme.keyed", "--no-comments", "--no-security-labels", source.dsn(0)); err == nil ||
		!strings.Contains(out+err.Error(), "without comments and security labels") {
		t.Errorf("a sequence was dumped without any evidence of its keys: %v", err)
	}
}

// TestCopyOfSuspendedSequences dumps a copy that is still suspended, with and without its data.
func TestCopyOfSuspendedSequences(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	pgserver.Require(t)
	source, first := newDatabase(t, migrations), newDatabase(t, migrations)
	source.script(nextOfEach)
	transfer(t, source, first, "-a -t acme.keyed -t acme.mixed", "")
	second, empty := newDatabase(t, ""), newDatabase(t, "")
	transfer(t, first, second, "", "")
	second.script(causes + " => keyed:source_suspended mixed:secret_not_loaded")
	transfer(t, first, empty, "-s", "")
	empty.script(nextOfEach + "\nSELECT count(*) FROM seqd.suspended_sequences => 0\nSELECT nextval('acme.keyed', 'k') => 2")
}

// TestDataCarriesStateOfKeys checks that a dump without comments or labels preserves a suspension and an offset.
func TestDataCarriesStateOfKeys(t *testing.T) {
	pgserver.Require(t)
	const schema = "CREATE EXTENSION seqd_keys; CREATE SEQUENCE suspended; CREATE SEQUENCE skipped"
	source := newDatabase(t, schema)
	source.script(`SELECT nextval('skipped', 'old')
		SET check_function_bodies = off; SELECT set_config('search_path', '', false); SELECT setval('public.suspended', 1), setval('public.skipped', 1)
		SELECT seqd.resume('public.skipped', 100)
		SELECT count(*) FROM public.sequence_keys => 1`)
	for _, flags := range []string{"-a", "-a --inserts --no-comments --no-security-labels"}[:testskip.Size(t, 1, 2)] {
		copied := newDatabase(t, schema)
		transfer(t, source, copied, flags, "-j2")
		copied.script(causes + ` => suspended:source_suspended
			SELECT key FROM sequence_keys => old
			SELECT nextval('skipped', 'old'), nextval('skipped', 'new') => 102 101`)
	}
}

// TestDumpOverOtherDefinition loads a shuffled sequence into existing ones, and ignores errors as psql does.
func TestDumpOverOtherDefinition(t *testing.T) {
	const create = "CREATE SEQUENCE public.s MINVALUE 1000000 MAXVALUE 1999999"
	for _, c := range []struct{ target, want string }{
		{create, "none"},
		{create + "; SELECT nextval('s')", "definition_differs"},
		{"CREATE SEQUENCE s MINVALUE 1000000 MAXVALUE 2999999", "definition_differs"},
		{"CREATE SEQUENCE s MINVALUE 1500000 MAXVALUE 2999999 WITH (values = shuffled)", "definition_differs"},
	} {
		const cause = "SELECT coalesce(min(cause), 'none') FROM seqd.suspended_sequences => "
		db := newDatabase(t, c.target)
		db.script("SET check_function_bodies = off; SELECT set_config('search_path', '', false)\n" + create + ` => 42P07
			LABEL public.s 'values=shuffled secret=$SECRET'
			` + cause + `none
			SELECT setval('public.s', 1000100)
			` + cause + c.want)
		if c.want != "none" {
			db.on(1).script(`SELECT nextval('s') => 55000
				SELECT seqd.resume('s') => 55000
				ALTER SEQUENCE s MINVALUE 3000000 MAXVALUE 3999999 START 3000000 RESTART
				SELECT nextval('s') >= 3000000 => t`)
		}
	}
}

// TestSuspensionStopsCachedValues suspends a sequence whose values are cached in a session on another node.
func TestSuspensionStopsCachedValues(t *testing.T) {
	db := newDatabase(t, "CREATE SEQUENCE s CACHE 100 WITH (values = shuffled, order = node, offline = '2s')")
	client := db.on(1)
	client.exec("SELECT nextval('s')")
	db.script("SET check_function_bodies = off\nSELECT setval('s', 5000)")
	client.script("SELECT nextval('s') => 55000\n" + causes + " => s:secret_in_use")
}
