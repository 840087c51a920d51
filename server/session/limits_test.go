package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// TestUnsupportedTypesAreNamed checks that the error for an unsupported kind of type says which kind it is.
func TestUnsupportedTypesAreNamed(t *testing.T) {
	_, send := pausable(t)
	send(simple("CREATE TABLE t (x float8); CREATE VIEW v AS SELECT 1; CREATE SEQUENCE s"))

	for sql, want := range map[string]string{
		"CREATE TYPE c AS (a int)":                  "0A000 seqd does not support user-defined composite types",
		"CREATE TYPE r AS RANGE (subtype = float8)": "0A000 seqd does not support user-defined range types",
		"CREATE TYPE b":                             "0A000 seqd does not support user-defined base types",
		"CREATE DOMAIN d AS t":                      `0A000 seqd does not support using the row type of "t"`,
		"CREATE TABLE u AS SELECT t FROM t":         `0A000 seqd does not support using the row type of "t"`,
		"CREATE VIEW w AS SELECT NULL::_t":          `0A000 seqd does not support using the row type of "t"`,
		"CREATE TABLE u (a v[])":                    `0A000 seqd does not support using the row type of "v"`,
		"SELECT NULL::s":                            `42704 type "s" does not exist`,
	} {
		if got := send(simple(sql)); !slices.Contains(got, "ERROR "+want) {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestPrepareMoreThan65535Parameters(t *testing.T) {
	s, send := pausable(t)
	params := make([]string, 1<<16)
	for i := range params {
		params[i] = fmt.Sprintf("$%d", i+1)
	}

	got := send(&pgproto3.Parse{Name: "p", Query: "SELECT ARRAY[" + strings.Join(params, ",") + "]"}, &pgproto3.Sync{})
	if p := s.prepared["p"]; p == nil || len(p.params) != len(params) {
		t.Errorf("the statement was not prepared with %d parameters: %q", len(params), got)
	}
}
