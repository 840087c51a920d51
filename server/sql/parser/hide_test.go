package parser

import "testing"

func TestHidePasswords(t *testing.T) {
	for _, tt := range []struct{ src, want string }{
		{"SELECT 'password'", "SELECT 'password'"},
		{"SELECT 1", "SELECT 1"},
		{"ALTER ROLE joe PASSWORD 'x'", "ALTER ROLE joe PASSWORD '***'"},
		{"alter role joe encrypted password'x'superuser", "alter role joe encrypted password'***'superuser"},
		{`SELECT 'a\'; ALTER ROLE b PASSWORD 'x\'y'`, `SELECT 'a\'; ALTER ROLE b PASSWORD '***'`},
		{"CREATE ROLE a PassWord /* 'no' */ E'x\\'y' LOGIN; SELECT 'z'",
			"CREATE ROLE a PassWord /* 'no' */ '***' LOGIN; SELECT 'z'"},
		{"ALTER ROLE a PASSWORD $$x$$; ALTER ROLE b PASSWORD $q$y$q$",
			"ALTER ROLE a PASSWORD '***'; ALTER ROLE b PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD U&'x'", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD 'x'\n'y'", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD NULL", "ALTER ROLE a PASSWORD NULL"},
		{"ALTER ROLE a PASSWORD -- 'x'\n'y'", "ALTER ROLE a PASSWORD -- 'x'\n'***'"},
		{"ALTER ROLE \"password\" PASSWORD 'x'", "ALTER ROLE \"password\" PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD 'x", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD E'\\", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE ä PASSWORD 'ö' 'x'", "ALTER ROLE ä PASSWORD '***' '***'"},
		{"ALTER ROLE a PASSWORD 'x' \xff", hidden},
		{"SECURITY LABEL ON SEQUENCE s IS 'values=shuffled secret=00'; SELECT 'x'",
			"SECURITY LABEL ON SEQUENCE s IS '***'; SELECT 'x'"},
		{"security /**/ label on sequence secret is $$secert=0123456789abcdef$$",
			"security /**/ label on sequence secret is '***'"},
		{`SECURITY LABEL ON SEQUENCE s IS E'\x73ecret=00'`, "SECURITY LABEL ON SEQUENCE s IS '***'"},
		{`SECURITY LABEL ON SEQUENCE s IS "secret=00"`, "SECURITY LABEL ON SEQUENCE s IS '***'"},
		{"SECURITY LABEL ON SEQUENCE s IS 'secret=00", "SECURITY LABEL ON SEQUENCE s IS '***'"},
		{"SECURITY LABEL ON SEQUENCE s IS 'order=node'", "SECURITY LABEL ON SEQUENCE s IS 'order=node'"},
		{"CREATE SEQUENCE s MAXVALUE 9007199254740991 WITH (values = shuffled, secret = '00')",
			"CREATE SEQUENCE s MAXVALUE 9007199254740991 WITH (values = shuffled, secret = '***')"},
		{"alter sequence s set (secrte='000102030405060708090a0b0c0d0e0f')", "alter sequence s set (secrte='***')"},
		{"ALTER SEQUENCE s SET (SECRET=ab, audit = 'none')", "ALTER SEQUENCE s SET (SECRET='***', audit = 'none')"},
		{"ALTER SEQUENCE s SET (secret = 00ab)", "ALTER SEQUENCE s SET (secret = '***'"},
		{"ALTER SEQUENCE s SET (values = shuffled, secert = '0123456789abcdef')",
			"ALTER SEQUENCE s SET (values = shuffled, secert = '***')"},
		{"DO $$ BEGIN ALTER SEQUENCE s SET (secret = '00'); END $$", "DO '***'"},
		{`SELECT 'a\'; ALTER SEQUENCE s SET (secret='00')`, `SELECT 'a\'; ALTER SEQUENCE s SET (secret '***'`},
		{"INSERT INTO t (label) VALUES ('top secret')", "INSERT INTO t (label) VALUES ('top secret')"},
		{"DO $$ BEGIN CREATE ROLE a PASSWORD 'x'; END $$; SELECT 'y'", "DO '***'; SELECT 'y'"},
		{"DO 'BEGIN EXECUTE format(''ALTER USER a PASSWORD %L'', ''x''); END'", "DO '***'"},
		{"DO $$ BEGIN UPDATE users SET password = ''; END $$", "DO $$ BEGIN UPDATE users SET password = ''; END $$"},
		{`CREATE ROLE a PASSWORD "x" LOGIN`, "CREATE ROLE a PASSWORD '***' LOGIN"},
		{"CREATE USER a PASSWORD x y VALID UNTIL 'z'; SELECT x",
			"CREATE USER a PASSWORD '***' '***' VALID UNTIL 'z'; SELECT x"},
		{"ALTER ROLE a PASSWORD = 'x'", "ALTER ROLE a PASSWORD '***' '***'"},
		{"ALTER ROLE a PASSWORD 'x'y'z", "ALTER ROLE a PASSWORD '***''***''***'"},
		{"ALTER ROLE a PASSWORD 'x' logn", "ALTER ROLE a PASSWORD '***' logn"},
		{"ALTER ROLE a PASSWORD 'x'; /*", "ALTER ROLE a PASSWORD '***'; /*"},
		{"ALTER ROLE a PASSWORD 'x' /*", "ALTER ROLE a PASSWORD '***' '***'"},
		{"SELECT 1x; ALTER ROLE a PASSWORD 'x'", "SELECT '***'"},
		{"SELECT 'a; ALTER ROLE a PASSWORD 'x y'", "SELECT '***''***' '***''***'"},
		{"DO $$ BEGIN CREATE ROLE a PASSWORD 'x'; END", "DO '***'"},
		{`DO $$ BEGIN CREATE ROLE a PASSWORD "x"; END $$`, "DO '***'"},
		{"SELECT format('ALTER ROLE %I PASSWORD %2$L', a, 'x'); SELECT 'y'",
			"SELECT format('***', a, '***'); SELECT 'y'"},
		{"SELECT 'ALTER ROLE a PASSWORD ' || quote_literal('x')", "SELECT '***' || quote_literal('***')"},
		{"SELECT 1 -- ALTER ROLE a PASSWORD 'x'", "SELECT 1'***'"},
		{"CREATE SUBSCRIPTION s CONNECTION 'host=h password=x' PUBLICATION p",
			"CREATE SUBSCRIPTION s CONNECTION '***' PUBLICATION p"},
		{"SELECT 'postgres://a:x@h/db'", "SELECT '***'"},
		{"SELECT 'http://h:80/a@b', 'postgres://a@h'", "SELECT 'http://h:80/a@b', 'postgres://a@h'"},
		{"CREATE TABLE users (role text, password text) -- the user's password is hashed",
			"CREATE TABLE users (role text, password text) -- the user's password is hashed"},
		{"SELECT a FROM users WHERE password = $1 -- check the user password\n",
			"SELECT a FROM users WHERE password = $1 -- check the user password\n"},
		{`SELECT 'a\', 'postgres://a:x@h'`, `SELECT 'a\', 'postgres:// '***'`},
		{"SELECT 'http://h", "SELECT 'http://h"},
		{"SET app.db_password TO 'x'", "SET app.db_password TO '***'"},
		{"", ""},
	} {
		if got := HidePasswords(tt.src); got != tt.want {
			t.Errorf("%q: %q, want %q", tt.src, got, tt.want)
		}
	}
}

// The redaction runs on any text that a client has sent. It must not panic, nor change a text that has no secret.
func FuzzHide(f *testing.F) {
	f.Add(`syntax error at or near "x"`, "ALTER ROLE a PASSWORD x /*")
	f.Add("SQL statement \"create role a password 'x'\"\nSQL function f",
		"DO $$ alter sequence s set (secret = 'a') $$ -- a://b:c@d")

	f.Fuzz(func(t *testing.T, message, src string) {
		shown := HidePasswords(src)
		shownMessage := HideInMessage(message, src)

		both := message + src
		if !mentionsPassword(nil, both) && !maySetSecret(nil, both) && (shown != src || shownMessage != message) {
			t.Errorf("got %q and %q", shown, shownMessage)
		}
	})
}
