package scram

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

var (
	rewrite = flag.Bool("rewrite", false,
		"record testdata/verifiers.txt from the PostgreSQL 15 at SEQD_PG_DSN, a server of encoding UTF8")
	every = flag.Int("every", 1000,
		"with -rewrite: also compare each code point that is a multiple of this number (the results are not recorded)")
)

// odd lists characters that SASLprep maps, normalizes or prohibits, and some of their neighbors.
var odd = []rune{
	0x80, 0x9f, 0xa0, 0xa1, 0xaa, 0xad, 0xbc, 0xdf, 0x130, 0x149, 0x220, 0x221, 0x222,
	0x2b0, 0x300, 0x340, 0x341, 0x345, 0x34f, 0x374, 0x37e,
	0x3b1, 0x5be, 0x5d0, 0x627, 0x661, 0x66b, 0x6dd, 0x70f, 0x710, 0x712, 0x958, 0xe33,
	0x1100, 0x1680, 0x1806, 0x180b, 0x180e, 0x1e9b, 0x2000, 0x2007,
	0x200a, 0x200b, 0x200c, 0x200d, 0x200e, 0x200f, 0x2011, 0x2024, 0x2028, 0x2029,
	0x202a, 0x202e, 0x202f, 0x2047, 0x205f, 0x2060, 0x2063,
	0x2064, 0x206a, 0x2071, 0x20a8, 0x20ac, 0x2126, 0x2168, 0x2329, 0x2460, 0x2ff0,
	0x3000, 0x3001, 0x3040, 0x304c, 0x3131, 0x3200, 0x4e00,
	0xac00, 0xd7a3, 0xe000, 0xf8ff, 0xf900, 0xf951, 0xfa2e, 0xfb01, 0xfb1d, 0xfb29, 0xfb2a,
	0xfdd0, 0xfdfa, 0xfe00, 0xfe0f, 0xfe10, 0xfe30, 0xfe70, 0xfeff,
	0xff01, 0xff21, 0xff65, 0xffa0, 0xfff9, 0xfffc, 0xfffd, 0x10300, 0x1d15e, 0x1d173,
	0x1d400, 0x1d7ff, 0x1f600, 0x20000, 0x2f868, 0x2fa1d, 0x2fa1e,
	0xe0001, 0xe0020, 0xf0000, 0x10fffd,
}

func oddPasswords() (list []string) {
	for _, r := range odd {
		list = append(list, "a"+string(r)+"b")
	}
	return append(list, "\u00ad", "\u200b", "\u00ad\u200c", "\u0627\u00a01", "\u0627\u00a0\u0627",
		"\u0627a\u0627", "\u06271", "1\u0627", "\u05d0\u00ad",
		"e\u0301\u0327", "\u1e9b\u0323", "\u0344", "\ufdfa", "\u200f\u05d0", "a\x07\u00e4",
		"\x7f", "\u20ac\u00a0", "\ufb2a\u05d0")
}

// TestSASLprep compares the results with verifiers created by PostgreSQL.
func TestSASLprep(t *testing.T) {
	const file = "testdata/verifiers.txt"
	if *rewrite {
		recordVerifiers(t, file)
	}

	recorded, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(recorded)) {
		quoted, text, _ := strings.Cut(strings.TrimSpace(line), "\t")
		password, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatal(err)
		}
		if !fitsNow(password, text) {
			t.Errorf("%s: PostgreSQL's SASLprep result differs from %q", quoted, prepare(password))
		}
	}
}

// fitsNow reports whether password matches verifier, without the fallback for release 0.1.0.
func fitsNow(password, verifier string) bool {
	v, ok := ParseVerifier(verifier)
	return ok && derive(prepare(password), v.Salt, v.Iterations).String() == verifier
}

func recordVerifiers(t *testing.T, file string) {
	ctx := context.Background()
	c, err := pgconn.Connect(ctx, os.Getenv("SEQD_PG_DSN"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close(ctx) }()

	made := func(password string) string {
		t.Helper()
		quoted := strings.ReplaceAll(password, "'", "''")
		results, err := c.Exec(ctx, "BEGIN; CREATE ROLE odd PASSWORD '"+quoted+
			"'; SELECT rolpassword FROM pg_authid WHERE rolname = 'odd'; ROLLBACK").ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		return string(results[2].Rows[0][0])
	}

	var b strings.Builder
	for _, password := range oddPasswords() {
		fmt.Fprintf(&b, "%s\t%s\n", strconv.QuoteToASCII(password), made(password))
	}

	if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}

	for r := rune(0x80); r <= 0x10ffff; r++ {
		if int(r)%*every == 0 && (r < 0xd800 || r >= 0xe000) {
			if password := "a" + string(r) + "\u00bd"; !fitsNow(password, made(password)) {
				t.Errorf("%+q: PostgreSQL's SASLprep result differs from %+q", password, prepare(password))
			}
		}
	}
}

// TestVerifierFromOldRelease checks that a verifier created by release 0.1.0 for an unusual password still matches.
func TestVerifierFromOldRelease(t *testing.T) {
	v := derive("ab", []byte("salt"), 10) // release 0.1.0 removed U+200B
	if !v.Matches("a\u200bb") || v.Matches("a b") {
		t.Error("a verifier from release 0.1.0 rejects its password or accepts a wrong one")
	}
}
