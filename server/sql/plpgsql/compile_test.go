package plpgsql

import (
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// typesOnly is a session that can compile a function but not run it. Every type is integer, except for record.
type typesOnly struct{ spi.Session }

func (typesOnly) Budget() *budget.SessionAccount           { return nil }
func (typesOnly) Meter() *meter.Meter                      { return nil }
func (typesOnly) Strings() parser.Strings                  { return parser.Strings{} }
func (typesOnly) QueryText() string                        { return "" }
func (typesOnly) Interrupted() error                       { return nil }
func (typesOnly) Setting(string) (string, error)           { return "", nil }
func (typesOnly) TypeByOID(o engine.OID) (spi.Type, error) { return scalar(pgtypes.OID(o)), nil }

func (typesOnly) RowType(parser.RangeVar) (spi.Type, error) {
	return *rowOf([]spi.Field{{Name: "id", Type: intType}}), nil
}

func (typesOnly) ResolveType(name *parser.TypeName) (spi.Type, error) {
	if name.Names[0] == "record" {
		return recordType, nil
	}
	return intType, nil
}

func validate(body string) error {
	return Validate(typesOnly{}, &engine.Function{
		Name:       "f",
		Body:       body,
		Result:     engine.OID(pgtypes.Int4),
		ReturnsSet: true,
	})
}

func TestUnsupportedFeaturesAreRejected(t *testing.T) {
	for body, feature := range map[string]string{
		"DECLARE c CURSOR FOR SELECT 1; BEGIN END":           "cursors",
		"DECLARE c NO SCROLL CURSOR FOR SELECT 1; BEGIN END": "cursors",
		"DECLARE c refcursor; BEGIN OPEN c; END":             "cursors",
		"BEGIN IF false THEN COMMIT; END IF; END":            "transaction control",
		`DECLARE t text COLLATE "C"; BEGIN END`:              "COLLATE",
		"DECLARE a int[]; BEGIN a[1].x := 1; END":            "field of an array element",
	} {
		e := sqlstate.From(validate(body))
		if e == nil || e.Code != sqlstate.FeatureNotSupported || !strings.Contains(e.Message, feature) || e.Hint == "" {
			t.Errorf("%s: got %v, want 0A000 about %s with a hint", body, e, feature)
		}
	}
}

func TestNestingIsLimited(t *testing.T) {
	nested := func(n int) string { return "BEGIN " + strings.Repeat("BEGIN ", n-1) + strings.Repeat("END; ", n) }
	if err := validate(nested(maxNesting)); err != nil {
		t.Errorf("%d levels: %v", maxNesting, err)
	}
	if err := validate(nested(maxNesting + 1)); sqlstate.CodeOf(err) != sqlstate.StatementTooComplex {
		t.Errorf("%d levels: got %v, want 54001", maxNesting+1, err)
	}
}

// FuzzCompile checks that any body compiles or fails with a client error whose position is inside the body.
func FuzzCompile(f *testing.F) {
	f.Add("#variable_conflict error <<b>> DECLARE n CONSTANT int NOT NULL := 1; r t%ROWTYPE; m ALIAS FOR b.n; BEGIN r.id := m; END b")
	f.Add("DECLARE r record; a int[]; BEGIN FOR r IN EXECUTE 'x' USING 1 LOOP a[1:] = a; EXIT WHEN found; END LOOP; END")
	f.Add("DECLARE n t.id%TYPE; BEGIN SELECT 'é' INTO STRICT n; PERFORM 1; CALL p(x => n); RETURN QUERY TABLE t; END;")
	f.Add("BEGIN FOR i IN REVERSE 2..1 BY 1 LOOP CASE i WHEN 1 THEN RETURN NEXT i; ELSE ASSERT i, 1; END CASE; END LOOP; END")
	f.Add("DECLARE n int; BEGIN RAISE '%', 1 USING HINT = ''; EXCEPTION WHEN SQLSTATE '22000' OR others THEN GET DIAGNOSTICS n = row_count; END")

	f.Fuzz(func(t *testing.T, body string) {
		if e := sqlstate.From(validate(body)); e != nil {
			if (e.Code == sqlstate.InternalError && !strings.Contains(e.Message, "print_strict_params")) ||
				e.InternalPosition > len(body)+1 {
				t.Fatalf("%v at position %d", e, e.InternalPosition)
			}
		}
	})
}
