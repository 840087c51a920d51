package parser

import "testing"

func TestHidePasswords(t *testing.T) {
	for _, tt := range []struct{ src, want string }{
		{"SELECT 'password'", "SELECT 'password'"},
		{"SELECT 1", "SELECT 1"},
		{"ALTER ROLE joe PASSWORD 'x'", "ALTER ROLE joe PASSWORD '***'"},
		{"alter role joe encrypted password'x'superuser", "alter role joe encrypted password'***'superuser"},
		{`SELECT 'a\'; ALTER ROLE b PASSWORD 'x\'y'`, `SELECT 'a\'; ALTER ROLE b PASSWORD '***'`},
		{"CREATE ROLE a PassWord /* 'no' */ E'x\\'y' LOGIN; SELECT 'z'", "CREATE ROLE a PassWord /* 'no' */ '***' LOGIN; SELECT 'z'"},
		{"ALTER ROLE a PASSWORD $$x$$; ALTER ROLE b PASSWORD $q$y$q$", "ALTER ROLE a PASSWORD '***'; ALTER ROLE b PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD U&'x'", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD 'x'\n'y'", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD NULL", "ALTER ROLE a PASSWORD NULL"},
		{"ALTER ROLE a PASSWORD -- 'x'\n'y'", "ALTER ROLE a PASSWORD -- 'x'\n'***'"},
		{"ALTER ROLE \"password\" PASSWORD 'x'", "ALTER ROLE \"password\" PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD 'x", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE a PASSWORD E'\\", "ALTER ROLE a PASSWORD '***'"},
		{"ALTER ROLE ä PASSWORD 'ö' 'x'", "ALTER ROLE ä PASSWORD '***' 'x'"},
		{"ALTER ROLE a PASSWORD 'x' \xff", hidden},
		{"SECURITY LABEL ON SEQUENCE s IS 'values=shuffled secret=00'; SELECT 'x'", "SECURITY LABEL ON SEQUENCE s IS '***'; SELECT 'x'"},
		{"security /**/ label on sequence secret is $$secert=0123456789abcdef$$", "security /**/ label on sequence secret is '***'"},
		{`SECURITY LABEL ON SEQUENCE s IS E'\x73ecret=00'`, "SECURITY LABEL ON SEQUENCE s IS '***'"},
		{`SECURITY LABEL ON SEQUENCE s IS "secret=00"`, "SECURITY LABEL ON SEQUENCE s IS '***'"},
		{"SECURITY LABEL ON SEQUENCE s IS 'secret=00", "SECURITY LABEL ON SEQUENCE s IS '***'"},
		{"SECURITY LABEL ON SEQUENCE s IS 'order=node'", "SECURITY LABEL ON SEQUENCE s IS 'order=node'"},
		{"CREATE SEQUENCE s MAXVALUE 9007199254740991 WITH (values = shuffled, secret = '00')", "CREATE SEQUENCE s MAXVALUE 9007199254740991 WITH (values = shuffled, secret = '***')"},
		{"alter sequence s set (secrte='000102030405060708090a0b0c0d0e0f')", "alter sequence s set (secrte='***')"},
		{"ALTER SEQUENCE s SET (SECRET=ab, audit = 'none')", "ALTER SEQUENCE s SET (SECRET='***', audit = 'none')"},
		{"ALTER SEQUENCE s SET (secret = 00ab)", "ALTER SEQUENCE s SET (secret = '***'"},
		{"ALTER SEQUENCE s SET (values = shuffled, secert = '0123456789abcdef')", "ALTER SEQUENCE s SET (values = shuffled, secert = '***')"},
		{"DO $$ BEGIN ALTER SEQUENCE s SET (secret = '00'); END $$", "DO '***'"},
		{`SELECT 'a\'; ALTER SEQUENCE s SET (secret='00')`, `SELECT 'a\'; ALTER SEQUENCE s SET (secret '***'`},
		{"INSERT INTO t (label) VALUES ('top secret')", "INSERT INTO t (label) VALUES ('top secret')"},
		{"DO $$ BEGIN CREATE ROLE a PASSWORD 'x'; END $$; SELECT 'y'", "DO '***'; SELECT 'y'"},
		{"DO 'BEGIN EXECUTE format(''ALTER USER a PASSWORD %L'', ''x''); END'", "DO '***'"},
		{"DO $$ BEGIN UPDATE users SET password = ''; END $$", "DO $$ BEGIN UPDATE users SET password = ''; END $$"},
		{"", ""},
	} {
		if got := HidePasswords(tt.src); got != tt.want {
			t.Errorf("%q: %q, want %q", tt.src, got, tt.want)
		}
	}
}
