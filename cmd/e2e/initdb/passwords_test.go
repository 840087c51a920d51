package initdb

import (
	"strings"
	"testing"
)

// TestOutputHasNoPassword runs failing statements with a password, and checks what the server prints about each.
func TestOutputHasNoPassword(t *testing.T) {
	t.Parallel()

	const secret = "0123456789abcdef0123456789abcdef"
	long := strings.Repeat("Hunter2", 12)
	cases := []struct{ sql, want string }{
		{`do $$ begin create role a login password 'Hunter2' in role missing; end $$;`,
			`role "missing" does not exist (SQLSTATE 42704)\nCONTEXT: SQL statement "create role a login password '***'"\nPL/pgSQL function inline_code_block line 1`},
		{`create role a password "Hunter2";`, `syntax error at or near "***"`},
		{`create role a password "` + long + `";`, `identifier "***"`},
		{`create role a password ` + long + `;`, ""},
		{`create role a password Hunter2;`, ""},
		{"create role a password Hunter2\u200b;", `the name "***" ends with a zero-width space`},
		{`create role a password 2Hunter2;`, `trailing junk after numeric literal at or near "***"`},
		{`create role a password = 'Hunter2';`, `syntax error at or near "="`},
		{`create role a password 'a'Hunter2'b';`, `unrecognized role option "***"`},
		{`create role a password 'a' 'Hunter2';`, ""},
		{`create role a password 'Hunter2' logn;`, `unrecognized role option "logn"`},
		{`create role password 'Hunter2';`, ""},
		{`create role postgres password 'postgres';`, `role "postgres" already exists`},
		{`select 'a; create role a password 'Hunter2'; select b';`, ""},
		{`do $$ begin create role a password "Hunter2"; end $$;`, ""},
		{`do $$ begin create role a password 'Hunter2'; selct 1; end $$;`, `at or near "selct"`},
		{`do $$ begin create role a password 'Hunter2; end $$;`, `unterminated quoted string at or near "***"`},
		{`do $$ begin create role a password $p$Hunter2$p$ in role missing; end $$;`, ""},
		{`do $$ begin create role a password /* c */ E'it\'s Hunter2' in role missing; end $$;`, ""},
		{`do 'begin execute ''create role a password ''''a Hunter2'''' in role missing''; end';`, ""},
		{`do $$ declare p text := 'Hunter2'; begin execute 'create role a password ' || p; end $$;`, ""},
		{`do $$ begin raise warning 'running %', 'alter user a password ''Hunter2''' using hint = 'postgres://a:Hunter2@h'; end $$;`,
			`running alter user a password '***'`},
		{`create function f() returns void language plpgsql as $$ begin alter role nobody password 'Hunter2'; end $$; select f();`,
			`PL/pgSQL function f() line 1`},
		{`select format('create role a password %s', 'Hunter2') \gexec`, ""},
		{`select 'host=h password=Hunter2'::int;`, `invalid input syntax for type integer`},
		{`do $$ begin alter sequence missing set (secret = '` + secret + `'); end $$;`,
			`relation "missing" does not exist`},
		{`do $$ begin security label on sequence missing is 'secert=` + secret + `'; end $$;`, ""},
		{`alter role postgres set app.db_password = 'Hunter2';`, `app.db_password=`},
		{`comment on schema public is 'see postgres://a:Hunter2@h';`, `see postgres://a:xxxxx@h`},
		{`do $$ begin perform password from pg_class; end $$;`, `column "password" does not exist`},
		{`do $$ begin perform 1 / 0 as password; end $$;`, `SQL statement "SELECT 1 / 0 as password"`},
		{`create role a password x\Hunter2;`, `the psql command *** is not supported`}, // This error ends the script.
	}

	script := `\set ON_ERROR_STOP off`
	for _, c := range cases {
		script += "\n" + c.sql
	}

	s := start(t, "", "--ephemeral", "--set", "log_statement=all",
		"--init", files(t, map[string]string{"1.sql": script}))
	s.await("No changes were kept")

	log := strings.ReplaceAll(s.Tail(), `\"`, `"`)
	for line := range strings.Lines(log) {
		if strings.Contains(strings.ToLower(line), "hunter2") || strings.Contains(line, secret) {
			t.Errorf("the log has a password: %s", line)
		}
	}

	for _, c := range cases {
		if !strings.Contains(log, c.want) {
			t.Errorf("%s: the log lacks %s", c.sql, c.want)
		}
	}

	if t.Failed() {
		t.Log(log)
	}
}
