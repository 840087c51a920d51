package daemon

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// team returns a session that acts as a new role, which has a schema of its own.
func (s *sqlServer) team(name string) *sqltest.Conn {
	conn := s.connect("postgres")
	answers(s.t, conn, []answer{{
		fmt.Sprintf("CREATE ROLE %s; CREATE SCHEMA AUTHORIZATION %[1]s; SET ROLE %[1]s; SELECT 1", name),
		"1",
	}})
	return conn
}

// TestLargestUserIsRejectedFirst fills each limit with many small objects of one or two roles.
func TestLargestUserIsRejectedFirst(t *testing.T) {
	// Each statement adds about the given number of kilobytes to the object with the given number.
	for flag, add := range map[string]func(object, kB int) string{
		"--key-memory": func(object, kB int) string {
			return fmt.Sprintf("CREATE SEQUENCE IF NOT EXISTS s%d; COMMIT; SELECT nextvals('s%[1]d', array_agg(lpad(gen_random_uuid()::text, 230))) FROM generate_series(1, %d)", object, 4*kB)
		},
		"--table-memory": func(object, kB int) string {
			return fmt.Sprintf("CREATE TABLE IF NOT EXISTS t%d (n int, filler text); %s",
				object, fill(fmt.Sprint("t", object), kB))
		},
		"--catalog-memory": func(_, kB int) string {
			return fmt.Sprintf(`DO $$ DECLARE s text := gen_random_uuid(); BEGIN
				EXECUTE format('CREATE SEQUENCE %%I', s); EXECUTE format('COMMENT ON SEQUENCE %%I IS %%L', s, repeat('x', %d)); END $$`, 1000*kB-400)
		},
	} {
		cases := []struct{ percent, careless int }{{40, 2}, {2, 1}, {40, 1}, {20, 2}}
		for _, c := range testskip.Cases(t, cases[:1], cases) {
			t.Run(fmt.Sprint(flag, c), func(t *testing.T) {
				s := startSQL(t, flag, "1MiB")
				answers(t, s.connect("postgres"), []answer{{"CREATE EXTENSION seqd_keys; SELECT 1", "1"}})
				quiet := s.team("quiet")
				quiet.Exec(add(0, 10*c.percent))

				for i := range c.careless {
					conn := s.team(fmt.Sprint("careless", i))
					want := fmt.Sprintf(`role "careless%d" use about`, i)
					var err error
					for object := 0; err == nil && object < 200; object++ {
						err = conn.TryExec(add(object, 8))
					}

					e, _ := errors.AsType[*pgconn.PgError](err)
					if sqltest.Code(err) != "53200" || !strings.Contains(e.Detail, want) ||
						strings.Contains(e.Detail, "more than those of any other role") != (i == 0) {
						t.Fatalf("careless role %d: %#v", i, err)
					}
				}

				for i := range 8 {
					if err := quiet.TryExec(add(0, 1)); err != nil {
						t.Fatalf("change %d of the quiet role: %v", i, err)
					}
				}
			})
		}
	}
}

func TestSettingsCountForTheirRole(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	admin := s.connect("postgres")
	err := admin.TryExec("CREATE ROLE careless")
	for i, size := 0, 1<<19; size > 16; i++ {
		err = admin.TryExec(fmt.Sprintf("ALTER ROLE careless SET my.v%d = '%s'", i, strings.Repeat("x", size)))
		if err != nil {
			size /= 2
		}
	}

	if sqltest.Code(err) != "53200" {
		t.Fatal(err)
	}

	answers(t, admin, []answer{{"CREATE ROLE other; SELECT 1", "1"}})
}

func TestAuditRecordsDoNotBlockDefinitions(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s := startSQL(t, "--catalog-memory", "1MiB")
	quiet := s.team("quiet")
	busy := s.team("busy")
	answers(t, quiet, []answer{{"CREATE SEQUENCE s WITH (audit = blocks); COMMIT; SELECT nextval('s')", "1"}})
	// It waits until all records are stored.
	const who = "SELECT count(*) FROM seqd.who('%s', 1) WHERE taken IS NOT NULL"
	// A setval that is too far for a swap is a record, and so is the nextval after it.
	const jumps = "SELECT count(nextval('%s') + setval('%[1]s', 2000000 * g)) FROM generate_series(1, 250) g"
	for i := range 50 {
		name := fmt.Sprint("s", i)
		answers(t, busy, []answer{
			{"CREATE SEQUENCE " + name + " WITH (audit = blocks); SELECT 1", "1"},
			{fmt.Sprintf(jumps, name), "250"},
			{fmt.Sprintf(who, name), "1"},
		})
	}

	answers(t, busy, []answer{{fmt.Sprintf(who, "s0"), "0"}})
	answers(t, quiet, []answer{
		{fmt.Sprintf(who, "s"), "1"},
		{"COMMENT ON SEQUENCE s IS '" + strings.Repeat("x", 950_000) + "'; SELECT 1", "1"},
	})
	answers(t, busy, []answer{{fmt.Sprintf(who, "s0"), "0"}})
	answers(t, quiet, []answer{{fmt.Sprintf(who, "s"), "1"}})

	if used, limit := s.member.forward.AuditUsage(); limit >= 128<<10 || used > limit {
		t.Errorf("beside a nearly full catalog, the records use %d of %d bytes", used, limit)
	}
}

func TestLeasesDoNotBlockDefinitions(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s := startSQL(t, "--catalog-memory", "1MiB")
	quiet := s.team("quiet")
	careless := s.team("careless")
	const comment = "CREATE SEQUENCE s; COMMENT ON SEQUENCE s IS '%s'; SELECT 1"

	answers(t, careless, []answer{
		{fmt.Sprintf(comment, strings.Repeat("x", 1_000_000)), "1"},
		{"SELECT count(seqd.lease('pool', '1 hour')) FROM generate_series(1, 700)", "700"},
	})

	answers(t, quiet, []answer{{fmt.Sprintf(comment, "x"), "1"}})
}

// TestCopiedLeasesCountTowardTheLimit copies a template with leases until the catalog is full, and follows the hint.
func TestCopiedLeasesCountTowardTheLimit(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	admin := s.connect("postgres")
	admin.Exec("CREATE ROLE worker; SET ROLE worker; SELECT seqd.lease('p', '1 hour') FROM generate_series(1, 100)")
	admin.Exec("RESET ROLE")

	var err error
	copies := 0
	for ; err == nil && copies < 50; copies++ {
		err = admin.TryExec(fmt.Sprintf("CREATE DATABASE copy%d TEMPLATE postgres", copies))
	}

	e, _ := errors.AsType[*pgconn.PgError](err)
	if sqltest.Code(err) != "53200" || !strings.Contains(e.Detail, "worker ID leases") ||
		!strings.Contains(e.Hint, "seqd.free") {
		t.Fatalf("after %d copies: %#v", copies, err)
	}

	// Only a copy of the leases is rejected.
	answers(t, s.connect("copy1"), []answer{
		{"SELECT count(seqd.renew(pool, number, token)) FROM seqd.leases()", "100"},
		{"SELECT seqd.release('p', number, token) FROM seqd.lease('p', '1 hour')", "t"},
		{"CREATE SEQUENCE s; COMMENT ON SEQUENCE s IS '" + strings.Repeat("x", 200_000) + "'; SELECT 1", "1"},
	})

	admin.Exec("CREATE DATABASE empty")

	for i := 2; i < 12; i++ {
		admin.Exec(fmt.Sprint("DROP DATABASE copy", i))
	}

	err = nil
	for copies = 0; err == nil && copies < 50; copies++ {
		err = admin.TryExec(fmt.Sprintf("CREATE DATABASE again%d TEMPLATE postgres", copies))
	}

	if copies == 1 || sqltest.Code(err) != "53200" {
		t.Fatalf("after DROP DATABASE, attempt %d returned %v", copies, err)
	}

	admin.Exec("SELECT seqd.release(pool, number, token) FROM seqd.leases()")
	if err := admin.TryExec("CREATE DATABASE last TEMPLATE postgres"); sqltest.Code(err) != "53200" {
		t.Fatalf("with revoked leases: %v", err)
	}

	admin.Exec("SELECT seqd.free(pool, number, token) FROM seqd.ended_leases()")
	admin.Exec("CREATE DATABASE last TEMPLATE postgres")
}
