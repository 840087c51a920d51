package pgclient

import (
	"strings"
	"testing"

	"seqd/protocol/conninfo"
)

// TestParseDSN checks that a malformed connection string is an error instead of selecting the default host.
func TestParseDSN(t *testing.T) {
	for _, dsn := range []string{
		"",
		"shop",
		"my shop",
		"shop.v2",
		"dbname='a:b'",
		"password='a\u00a0port=1'",
		"postgres://me:a\u00a0port=1@127.0.0.1",
		"dbname=my\u00a0shop password=a\u00a0b=c",
		"dbname=shop application_name=x TimeZone=UTC",
		"postgres:///shop",
		"host=127.0.0.1 statement_timeout=5",
		"port=1 host = /tmp seqd.max_staleness=0",
		"postgres://127.0.0.1?work_mem=1MB",
		"postgresql://me:secret@[::1]:5/shop?work_mem=1MB",
		"postgres:///shop?host=/tmp&work_mem=1MB",
	} {
		if _, err := parseDSN(dsn); err != nil {
			t.Errorf("%q: %v", dsn, err)
		}
	}

	for _, dsn := range []string{
		"127.0.0.1",
		"127.0.0.1:5432",
		"me:secret@127.0.0.1/shop",
		"postgres:/me:secret@127.0.0.1/shop",
		"postgress://me:secret@127.0.0.1/shop?sslmode=disable",
		"jdbc:postgresql://127.0.0.1/shop?password=secret",
		" postgres://me:secret@127.0.0.1/shop?sslmode=disable",
		"pg=postgres://me:secret@127.0.0.1/shop",
		"hots=127.0.0.1 password=secret",
		"Host=127.0.0.1;Password=secret",
		"hostaddr=localhost",
		"host=127.0.0.1 password=secret\u00a0dbname=shop",
		"host=127.0.0.1 application_name=x\u202fport=1",
		"postgres://me:secret@/shop?hots=127.0.0.1",
	} {
		_, err := parseDSN(dsn)
		if err == nil || !strings.HasPrefix(err.Error(), "invalid connection string: ") ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", dsn, err)
		}
	}
}

func TestErrorsNameInvisibleCharacters(t *testing.T) {
	closed := "host=" + conninfo.Quote(t.TempDir())
	for dsn, want := range map[string]bool{
		closed + " port=5432\u00a0user=me":            true,
		closed + " dbname=shop\u00a0":                 true,
		closed + " \u00a0port=5432":                   true,
		closed + " user=me\u00a0password=secret":      true,
		closed + " password=secret\u00a0dbname=shop":  true,
		"\u00a0postgres://me:secret@127.0.0.1:1/shop": true,
		" " + closed + "\tdbname=café\n":              false,
	} {
		_, err := Connect(t.Context(), dsn)
		if err == nil || strings.Contains(err.Error(), "secret") ||
			strings.Contains(err.Error(), "; the connection string ") != want ||
			strings.Contains(err.Error(), "U+00A0") != want {
			t.Errorf("%q: %v", dsn, err)
		}
	}
}

// A no-break space is harmless if the keyword that it hides has the value that applies anyway.
func TestHiddenKeywordWithoutEffect(t *testing.T) {
	const start = "host=127.0.0.1 user=shop application_name=x\u00a0"
	t.Setenv("PGDATABASE", "")

	for hidden, accepted := range map[string]bool{"dbname=shop": true, "dbname=orders": false, "port=1": false} {
		if _, err := ParseConnectionString(start + hidden); (err == nil) != accepted {
			t.Errorf("%s: got %v, want accepted=%t", hidden, err, accepted)
		}
	}
}
