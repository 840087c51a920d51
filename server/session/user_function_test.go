package session

import (
	"slices"
	"strings"
	"testing"
)

// TestCircularDefinitionsFail checks that a definition that depends on itself fails with 54001
// (statement_too_complex) instead of overflowing the Go stack.
func TestCircularDefinitionsFail(t *testing.T) {
	const function = "RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'"
	for name, c := range map[string]struct{ setup, query string }{
		"cast":      {"ALTER DOMAIN d ADD CHECK (VALUE::d > 0)", "SELECT 1::d"},
		"parameter": {"CREATE FUNCTION f(d) " + function + "; ALTER DOMAIN d ADD CHECK (f(VALUE) > 0)", "SELECT 1::d"},
		"input":     {"ALTER DOMAIN d ADD CHECK (pg_input_is_valid('1', 'public.d'))", "SELECT 1::d"},
		"row":       {"CREATE TABLE t (a d); ALTER DOMAIN d ADD CHECK ('(1)'::t::text <> '')", "SELECT 1::d"},
		"default": {"CREATE FUNCTION f(int = 1) " + function + "; CREATE OR REPLACE FUNCTION f(int = f()) " + function,
			"SELECT f()"},
	} {
		t.Run(name, func(t *testing.T) {
			_, send := pausable(t)
			if got := send(simple("CREATE DOMAIN d AS int; " + c.setup)); hasLine(got, "ERROR") {
				t.Fatalf("setup failed: %q", got)
			}
			if got := send(simple(c.query)); !hasLine(got, "ERROR 54001") {
				t.Errorf("got %q, want 54001", got)
			}
		})
	}
}

func hasLine(lines []string, prefix string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, prefix) })
}
