package keyext_test

import (
	"strings"
	"testing"

	"seqd/server/sql/dumprules"
)

const (
	// dumpHeader has the settings with which the output of pg_dump begins.
	dumpHeader = "SET check_function_bodies = off; SELECT set_config('search_path', '', false)"
	setval     = "SELECT setval('public.s', 1, false)"
	loadKey    = "INSERT INTO public.sequence_keys VALUES ('public.s', 'k', 7)"
	nextKey    = "SELECT public.nextval('public.s', 'k')"
	cause      = "SELECT coalesce(min(cause), 'none') FROM seqd.suspended_sequences s WHERE s.sequencename = 's'"
)

// TestJobsInAnyOrder runs the two statements of a restore in different sessions, as pg_restore --jobs does.
func TestJobsInAnyOrder(t *testing.T) {
	for announcement, want := range map[string]struct{ between, after, next string }{
		"":                      {"keys_unknown", "none", "[[8]]"},
		"keys=present":          {"keys_not_loaded", "none", "[[8]]"},
		"keys=present offset=3": {"keys_not_loaded", "none", "[[8]]"},
		"keys=suspended":        {"source_suspended", "source_suspended", "55000"},
	} {
		for _, keysFirst := range []bool{false, true} {
			a, b := start(t)
			a.expect(setUp+"; CREATE SEQUENCE keyless; COMMENT ON SEQUENCE s IS 'seqd_keys: "+announcement+"'", "")
			a.expect(cause, "none")
			a.expect(dumpHeader, "")
			b.expect(dumpHeader, "")

			if keysFirst {
				b.expect(loadKey, "")
			}

			a.expect(setval+", setval('public.keyless', 5)", "")
			if !keysFirst {
				a.expect(cause, want.between)
				a.expect(nextKey, "55000")
				b.expect(loadKey, "")
			}

			a.expect(cause, want.after)
			a.expect(nextKey, want.next)
			a.expect("SELECT public.nextval('public.keyless', 'k')", "[[1]]")
			a.expect(dumpHeader, "")
			a.expectNotice(setval, map[bool]string{true: "loaded without its keys"}[want.after == "none"])
			a.expect(cause, want.after)
		}
	}
}

func TestMigrationInDumpModeSuspendsNothing(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp, "")
	c.expect("SET check_function_bodies = off", "")
	c.expect(setval+"; "+nextKey, "[[1]]")
}

// TestPositionOutsideDumpMode sends the statement of pg_dump without its header, as a pooler does.
func TestPositionOutsideDumpMode(t *testing.T) {
	const position = "SELECT pg_catalog.setval('public.s', 5, true);"
	c, _ := start(t)
	c.expect(setUp+"; COMMENT ON SEQUENCE s IS 'seqd_keys: keys=present'", "")

	for _, ordinary := range []string{
		setval,
		strings.TrimSuffix(position, ";"),
		"SET LOCAL search_path = ''; " + setval,
	} {
		c.expectNotice(ordinary, "") // The schema was loaded without data.
	}

	c.expectNotice(position, "are suspended")
	c.expect("DROP SEQUENCE s; CREATE SEQUENCE s", "")
	c.expectNotice(position, "loaded without its keys")
	c.expect(nextKey, "[[1]]")
	c.expect("DROP SEQUENCE s; CREATE SEQUENCE s WITH (values = shuffled); SELECT nextval('s')", "")
	c.expect(position, "55000")
	c.expect(cause, "none")
}

func TestResumeTakesEffectAtCommit(t *testing.T) {
	c, loader := start(t)
	c.expect("CREATE SEQUENCE s; SECURITY LABEL FOR seqd_keys ON SEQUENCE s IS 'keys=present offset=100'", "")
	loader.expect(dumpHeader, "")
	loader.expect(setval, "")
	c.expect("SELECT seqd.resume('s', 0)", "CREATE EXTENSION") // The offset would be lost.
	c.expect("CREATE EXTENSION seqd_keys", "")
	c.expect("SELECT suspended FROM seqd.stat_keys()", "[[t]]")
	c.expect(loadKey+"; SELECT seqd.resume('s'); "+nextKey,
		"55000 the keys of sequence \"s\" are suspended HINT Commit")
	c.expect(loadKey+"; SELECT seqd.resume('s'), seqd.resume('s')", "[[t f]]")
	c.expect("SELECT nextvals('s', '{k,new}'), nextval('s')", "[[{8,101} 1]]")
}

func TestKeyOffset(t *testing.T) {
	c, dump := start(t)
	c.expect(setUp+"; CREATE ROLE app", "")
	dump.expect(dumpHeader, "")
	dump.expect(setval, "")
	c.expect("SELECT seqd.resume('s', skip => 100)", "[[t]]")
	c.expect("SELECT key_offset FROM seqd.stat_keys()", "[[100]]")
	const comments = "SELECT array_agg(description) FROM pg_description WHERE description LIKE 'seqd%'"
	c.expect(comments, "[[]]")
	dump.expect("SET synchronize_seqscans = off; "+comments, "seqd_keys: offset=100")
	c.expect("SET ROLE app; SELECT seqd.remove_key_offset('s')", "42501")
	c.expect(nextKey, "[[101]]")
	c.expect("SELECT nextvals('s', '{block,block,block}')", "{101,102,103}")
	c.expect("SELECT seqd.remove_key_offset('s')", "[[t]]")
	c.expect("SELECT seqd.remove_key_offset('s'), nextvals('s', '{k,new}')", "[[f {102,1}]]")
}

func TestMissingSecret(t *testing.T) {
	const secret = "'000102030405060708090a0b0c0d0e0f'"
	const create = "DROP SEQUENCE IF EXISTS s; CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999 WITH (values = shuffled)"
	const position, third = "SELECT setval('public.s', 100000001)", "[[867690552]]" // The manual has this example.
	c, loader := start(t)
	loader.expect(dumpHeader, "")
	c.expect(create, "")
	loader.expect("SELECT setval('public.s', 100000000, false)", "")
	c.expect(cause, "none") // The source has returned nothing.
	loader.expect(position+"; SELECT nextval('public.s')", "55000")
	loader.expect(position, "")

	for _, sql := range []string{
		"SELECT nextval('s')",
		"SELECT nextval('s')",
		"SELECT seqd.resume('s', 1000)",
		"ALTER SEQUENCE s CACHE 2; SELECT nextval('s')",
	} {
		c.expect(sql, "55000 sequence \"s\" is suspended because its secret is missing")
	}

	c.expect("ALTER SEQUENCE s SET (audit = blocks)", "")
	c.expect("SELECT label FROM pg_seclabels", "secret=hidden")
	c.expect("ALTER SEQUENCE s SET (secret = '100102030405060708090a0b0c0d0e0f')", "") // A typing error.
	c.expect("ALTER SEQUENCE s SET (secret = "+secret+")", "")
	c.expect("SELECT nextval('s')", third) // The failed calls have used no positions.
	c.expect("ALTER SEQUENCE s SET (secret = '100102030405060708090a0b0c0d0e0f')", "55000")
	loader.expectNotice(position, "has moved backward")
	c.expect("SELECT nextval('s')", third)

	// After a dump with another secret, no position moves the sequence backward.
	loader.expect("SECURITY LABEL FOR seqd ON SEQUENCE public.s IS 'values=shuffled secret=100102030405060708090a0b0c0d0e0f'",
		"the dump has another secret")
	loader.expectNotice(position, "does not move backward")
	c.expect("SELECT seqd.position_of('s', nextval('s'))", "[[100000003]]")

	c.expect(create, "")
	loader.expect(position, "")
	c.expect("SELECT nextval('s')", "run: ALTER SEQUENCE s RESET (secret);")
	c.expectNotice("ALTER SEQUENCE s RESET (secret)", "resumed with the secret that it already had")
	c.expect("SELECT seqd.position_of('s', nextval('s'))", "[[100000002]]")
	c.expect("ALTER SEQUENCE s RESET (secret)", "55000")

	c.expect(create, "")
	loader.expect(position, "")
	c.expect("ALTER SEQUENCE s RESTART; SELECT nextval('s')", "55000")
	c.expect("ALTER SEQUENCE s MINVALUE 1000000000 MAXVALUE 9999999999 START 1000000000 RESTART", "")
	c.expect("SELECT nextval('s') >= 1000000000", "[[t]]")
}

func TestSecretStaysInUse(t *testing.T) {
	for _, reset := range []string{"ALTER SEQUENCE public.s RESTART", "SELECT setval('public.s', 50, false)"} {
		c, _ := start(t)
		c.expect("CREATE SEQUENCE s WITH (values = shuffled); SELECT nextval('s')", "")
		for _, sql := range []string{dumpHeader, reset, "SELECT setval('public.s', 60)"} {
			c.expect(sql, "")
		}
		c.expect("SELECT seqd.position_of('public.s', nextval('public.s'))", "[[61]]")
	}
}

func TestOffsetFromDumpMovesExistingKeys(t *testing.T) {
	c, dump := start(t)
	c.expect(setUp, "")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'lost', 1), ('s', 'ahead', 500)", "")
	dump.expect(dumpHeader, "")
	dump.expect("INSERT INTO public.sequence_keys VALUES ('public.s', 'seqd_keys: offset=100', 1)", "")
	dump.expect(setval, "")
	c.expect("SELECT nextvals('s', '{lost,ahead,new}')", "[[{101,501,101}]]")
}

func TestAnnouncementForASequenceThatCannotHaveKeys(t *testing.T) {
	c, dump := start(t)
	c.expect(setUp+"; CREATE SEQUENCE timed WITH (values = time)", "")
	c.expect("INSERT INTO sequence_keys VALUES ('timed', 'seqd_keys: keys=suspended', 1)", "22023")
	dump.expect(dumpHeader, "")
	dump.expect("INSERT INTO public.sequence_keys VALUES ('public.timed', 'seqd_keys: keys=suspended', 1)", "")
	c.expect(cause, "none")
	dump.expect("INSERT INTO public.sequence_keys VALUES ('public.timed', 'real', 1)", "55000")
}

func TestFailedLoadSparesKeysInUse(t *testing.T) {
	const suspended = "SELECT string_agg(sequencename, ' ' ORDER BY sequencename) FROM seqd.suspended_sequences"
	const missing = "INSERT INTO public.sequence_requests VALUES ('public.missing', 'k', 'r', 1)"
	c, loader := start(t)
	c.expect(setUp+"; CREATE SEQUENCE live; CREATE SEQUENCE keyless", "")
	c.expect(nextKey+", nextval('live', 'k')", "")
	loader.expect(dumpHeader, "")
	loader.expect(missing, "42P01")
	c.expect(suspended, "[[keyless]]")
	loader.expect(loadKey, "")
	loader.expect(missing, "42P01") // The requests of s may be among the lost rows.
	c.expect(suspended, "[[keyless s]]")
	_, hint, _ := strings.Cut(dumprules.ReloadKeysHint, "run: ")
	c.expect("CREATE ROLE app; ALTER SEQUENCE s OWNER TO app; GRANT USAGE ON keyless TO app", "")
	c.expect("SET LOCAL ROLE app; "+hint, "[[t]]")
	loader.expect(dumpHeader, "")
	loader.expect(loadKey, "") // This time, the row changes nothing.
	loader.expect(missing, "42P01")
	c.expect(suspended, "[[keyless]]")
}

func TestKeysWithoutExtension(t *testing.T) {
	c, loader := start(t)
	c.expect("CREATE SEQUENCE s", "")
	loader.expect(dumpHeader, "")
	loader.expect(loadKey, "42P01")
	loader.expect(setval, "")
	c.expect("CREATE EXTENSION seqd_keys", "")
	c.expect(nextKey, "55000")

	for _, sql := range []string{dumpHeader, loadKey, setval} {
		loader.expect(sql, "")
	}

	c.expect(nextKey, "[[8]]")
}

func TestAnnouncementIsNotAKey(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp, "")
	c.expect("SELECT nextval('s', 'seqd_keys: offset=5')", "22023")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'seqd_keys: keys=suspended', 1)", "22023")
	c.expect("SELECT nextval('s', 'seqd_keys: other')", "[[1]]")
}
