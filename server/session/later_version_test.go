package session_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/wireclient"
)

// connectWith opens a session with additional startup parameters, given as names and values.
func connectWith(t *testing.T, addr string, pairs ...string) *client {
	t.Helper()

	conn, err := net.DialTimeout("tcp", addr, wireclient.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	parameters := map[string]string{"user": "postgres"}
	for pair := range slices.Chunk(pairs, 2) {
		parameters[pair[0]] = pair[1]
	}

	c := &client{t: t, conn: conn, frontend: pgproto3.NewFrontend(conn, conn), awaited: 1}
	c.must(messages{&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: parameters}})
	return c
}

// TestSessionsReportTheirOwnVersion sends the same texts in each session, so that the sessions share what is cached.
func TestSessionsReportTheirOwnVersion(t *testing.T) {
	s := startServer(t)
	connect(t, s.Addr()).exec(`CREATE ROLE app LOGIN; ALTER ROLE app SET seqd.postgresql_version = 17;
		ALTER DATABASE postgres SET seqd.postgresql_version = 16`)

	for _, x := range []struct {
		major      string
		parameters []string
	}{
		{"16", nil},
		{"17", []string{"user", "app", "database", "postgres"}},
		{"15", []string{"application_name", "psql"}},
		{"20", []string{"options", "-c seqd.postgresql_version=20"}},
		{"15", []string{"seqd.postgresql_version", "15"}},
	} {
		c := connectWith(t, s.Addr(), x.parameters...)
		c.exec("RESET ALL; SET application_name = 'pg_dump'")
		c.exec("DISCARD ALL")

		for _, got := range c.exec(`SHOW server_version; SELECT current_setting('server_version_num'), substr(version(), 12);
			SELECT setting FROM pg_settings WHERE name LIKE 'server_version%'`) {
			if !strings.HasPrefix(got, x.major) {
				t.Errorf("%v: the version is %s, want %s", x.parameters, got, x.major)
			}
		}

		if r := c.ask(query("SELECT JSON_OBJECT('a' VALUE 1 RETURNING JSONB)")); (r.code == "") != (x.major != "15") {
			t.Errorf("%v: JSON_OBJECT returned %+v", x.parameters, r)
		}
		if r := c.ask(query("SET seqd.postgresql_version = 19")); r.code != "55P02" {
			t.Errorf("%v: SET returned %+v", x.parameters, r)
		}
	}
}

func TestOtherSQLJSONIsRejected(t *testing.T) {
	s := startServer(t)
	c := connectWith(t, s.Addr(), "seqd.postgresql_version", "16")
	for _, call := range []string{
		"JSON_OBJECT()", "JSON_OBJECT('a' VALUE 1)", "JSON_OBJECT('a': 1 RETURNING JSONB)",
		"JSON_OBJECT(RETURNING JSON)",
		"JSON_OBJECT('a' VALUE 1 ABSENT ON NULL RETURNING JSONB)",
		"JSON_OBJECT('a' VALUE 1 WITH UNIQUE KEYS RETURNING JSONB)",
		"JSON_OBJECT('a' VALUE '1' FORMAT JSON RETURNING JSONB)", "JSON_OBJECT('a' VALUE 1, 'b' RETURNING JSONB)",
		"JSON_OBJECT('a', 'b' RETURNING JSONB)", "JSON_OBJECT('a' VALUE 1 RETURNING JSONB[])",
		"JSON_ARRAY()", "JSON_ARRAY(1, 2)", "JSON_ARRAY(1 RETURNING JSONB)",
		"JSON_ARRAY(1 NULL ON NULL)", "JSON_ARRAY(SELECT 1)",
		"JSON_ARRAY(VALUES (1))", "JSON_ARRAY(1 ABSENT ON NULL RETURNING JSONB)",
		"JSON_ARRAY(1 NULL ON NULL RETURNING text)",
		"JSON_ARRAYAGG(1)", "JSON_OBJECTAGG('a' VALUE 1)", "JSON_VALUE('1', '$')", "JSON_SCALAR(1)",
	} {
		if r := c.ask(query("SELECT " + call)); r.code != "0A000" {
			t.Errorf("%s returned %+v", call, r)
		}
	}

	if r := connect(t, s.Addr()).ask(query("SELECT json_array(1, 2)")); r.code != "42883" {
		t.Errorf("a session that reports version 15 got %+v", r)
	}
}

// TestDumpOfLaterVersionIsRejected also runs the queries that merely resemble those of a dump.
func TestDumpOfLaterVersionIsRejected(t *testing.T) {
	s := startServer(t)
	for sql, dump := range map[string]bool{
		"SELECT x.tableoid, x.oid, x.extname FROM pg_extension x":                                      true,
		"SELECT oid, rolname, rolsuper, rolname = current_user AS is_current_user FROM pg_authid":      true,
		"SELECT oid, rolname, rolsuper, rolinherit FROM pg_roles":                                      false,
		"SELECT x.oid, x.extname FROM pg_extension x":                                                  false,
		"SELECT * FROM pg_description, pg_seclabel, pg_default_acl, pg_attribute, pg_sequence LIMIT 1": false,
	} {
		for _, major := range []string{"15", "16"} {
			c := connectWith(t, s.Addr(), "seqd.postgresql_version", major, "application_name", "pg_dump_monitor")
			c.exec("SET search_path = ''; SET synchronize_seqscans = off; BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY")
			if r := c.ask(query(sql)); (r.code != "") != (dump && major != "15") {
				t.Errorf("version %s: %s returned %+v", major, sql, r)
			}
		}
	}
}
