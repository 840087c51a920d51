package pgclient

import (
	"strings"
	"testing"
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
		"dbname='my\u00a0shop' password=a\u00a0b== user=me",
		"postgres:///my%C2%A0shop?password=a\u00a0b&user=me",
		" host=/tmp\tdbname=café\r\n",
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
	for dsn, want := range map[string]string{
		"shop\u00a0":                                  "U+00A0",
		"port=5432\u00a0user=me":                      "U+00A0",
		"host=/tmp dbname=shop\u200b":                 "U+200B",
		"host=/tmp \u00a0port=5432":                   "U+00A0",
		"host=::1\u00a0port=1 user=me@home":           "U+00A0",
		"user=me\u00a0password=secret":                "U+00A0",
		"password=secret\u00a0dbname=shop":            "U+00A0",
		"password='secret'\u00a0dbname='shop'":        "U+00A0",
		"application_name=x\u3000dbname=shop":         "U+3000",
		"\ufeffpostgres://me:secret@127.0.0.1:1/shop": "U+FEFF",
		"postgres://me\u00a0:secret@127.0.0.1:1/shop": "U+00A0",
	} {
		_, err := parseDSN(dsn)
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", dsn, err)
		}
	}
}
