package setvals

import (
	"fmt"
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/engine/sequence"
)

var orders = &engine.Sequence{OID: 20000, Name: "orders", Params: sequence.Params{Start: 1, Increment: 1}}

// newFinder returns a Finder for a database whose functions call each other.
func newFinder(t testing.TB) *Finder {
	catalog := engine.NewStore().Catalog()
	db, _ := catalog.Database("postgres")
	tx := engine.Begin(catalog, db.OID, nil)

	for i, f := range [][2]string{
		{"sets", "SELECT setval('orders', $1)"},
		{"ping", "SELECT pong()"},
		{"pong", "SELECT ping(), public.sets(5)"},
		{"loops", "SELECT loops()"},
		{"advance", "SELECT $1 + 1"},
		{"builds", "SELECT format('ALTER SEQUENCE s RESTART %s', $1)"},
	} {
		err := tx.Put(&engine.Function{
			OID:    engine.OID(30000 + i),
			Schema: engine.PublicNamespace,
			Owner:  engine.BootstrapSuperuser,
			Name:   f[0],
			Body:   f[1],
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	return &Finder{DB: tx.Database()}
}

func TestEffectOfBody(t *testing.T) {
	var many strings.Builder
	for i := range 2 * maxCalls {
		fmt.Fprintf(&many, "PERFORM setval('other%d', v);", i)
	}

	f := newFinder(t)
	for body, want := range map[string]Effect{
		"PERFORM setval('orders', v + 99)":                      Computed,
		"PERFORM pg_catalog.SETVAL ('Public.Orders', v, true)":  Computed,
		`PERFORM "setval"('"my schema"."orders"'::regclass, v)`: Computed,
		"PERFORM setval(seq, v)":                                Computed,
		"PERFORM setval('order' || 's', v)":                     Computed,
		"PERFORM setval('orders', 1 + v)":                       Computed,
		"PERFORM setval('other', setval('orders', v))":          Computed,
		"PERFORM sets(v)":                                       Computed,
		"PERFORM ping()":                                        Computed,
		"q := 'SELECT SetVal($1, $2)'; EXECUTE q USING s, v":    Computed,

		"v := nextval(s); PERFORM setval(s, v + 9); DELETE FROM t WHERE id = v":    Computed,
		"IF n < 1 THEN RETURN 0; END IF; v := nextval(s); RETURN setval(s, v + n)": Computed,

		"v := nextval(s); IF n > 1 THEN PERFORM setval(s, v + n); END IF": Possible,
		"IF x THEN v := nextval(s); ELSE PERFORM ping(); END IF":          Possible,
		"IF x > nextval(s) THEN PERFORM setval(s, x); END IF":             Possible,
		"v := nextval(s); PERFORM setval(s, x) WHERE x > v":               Possible,
		"RETURN coalesce(setval(s, x), nextval(s))":                       Possible,
		"v := nextval(s); RETURN v; PERFORM setval(s, 500)":               Possible,
		"IF x THEN EXECUTE 'SELECT setval($1, 5)' USING s; END IF":        Possible,
		"SELECT 'unterminated":                                            Possible,
		many.String():                                                     Possible,

		"PERFORM setval('orders', 1000, false)":                 Constant,
		"PERFORM setval('orders', 1); PERFORM setval(seq, 500)": Constant,

		"RETURN nextval('orders')":                            None,
		"PERFORM setval('orders', 1)":                         None,
		"PERFORM setval('orders', -5, false)":                 None,
		"PERFORM setval('orders', nextval('orders') + 99)":    None,
		"PERFORM setval('old_orders', v)":                     None,
		"PERFORM setval('s', greatest(1, (v)))":               None,
		"PERFORM loops()":                                     None,
		"-- setval('orders', v)\nRAISE NOTICE 'no setval(x)'": None,
		"EXECUTE 'SELECT nextval($1)' USING seq":              None,
	} {
		if got := EffectOn(orders, f.InBody(nil, body).Calls); got != want {
			t.Errorf("%s: got %d, want %d", body, got, want)
		}
	}
}

func TestSetsPosition(t *testing.T) {
	f := newFinder(t)
	for body, want := range map[string]bool{
		"PERFORM setval('s', nextval('s') + 1)":               true,
		"PERFORM ping()":                                      true,
		`PERFORM SEQD . "advance"('s', m)`:                    true,
		"ALTER SEQUENCE s RESTART WITH 5":                     true,
		"ALTER TABLE t ALTER id RESTART":                      true,
		"EXECUTE 'alter sequence s Restart with ' || m":       true,
		"EXECUTE format('SELECT seqd.advance(%L, %s)', s, m)": true,
		"EXECUTE builds(m)":                                   true,
		"EXECUTE 'SELECT 1; ' || builds(m)":                   true,
		"EXECUTE format('ALTER SEQUENCE %I %s', s, options)":  true,
		"EXECUTE q":            true,
		"EXECUTE format(q, m)": true,
		"EXECUTE 'CREATE SEQUENCE n START ' || m":                           true,
		"ALTER TABLE t ALTER id ADD GENERATED ALWAYS AS IDENTITY (START 5)": true,
		"EXECUTE format('SELECT start_date FROM %I', t)":                    false,
		"GRANT EXECUTE ON FUNCTION f TO joe":                                false,
		"SELECT 'unterminated":                                              true,
		"RETURN nextval('s')":                                               false,
		"RETURN advance(m)":                                                 false,
		"PERFORM seqd.nextval_range('s', public.advance(1))":                false,
		"ALTER TABLE t ADD c int; SELECT restart, setval FROM t":            false,
		"RAISE NOTICE '%', builds(m)":                                       false,
		"EXECUTE 'SELECT max(id) FROM t' INTO m":                            false,
	} {
		if got := f.InBody(nil, body).SetsPosition; got != want {
			t.Errorf("%s: got %t, want %t", body, got, want)
		}
	}
}

func TestConstantOnDescendingSequence(t *testing.T) {
	down := &engine.Sequence{Name: "down", Params: sequence.Params{Start: -1, Increment: -1}}
	for value, want := range map[int64]Effect{-1: None, 5: None, -2: Constant} {
		if got := EffectOn(down, []Call{{Constant: true, Value: value}}); got != want {
			t.Errorf("%d: got %d, want %d", value, got, want)
		}
	}
}

func TestFinderRemembersFewFunctions(t *testing.T) {
	f := newFinder(t)
	for oid := range engine.OID(3 * maxKnown) {
		f.InFunction(nil, oid)
	}

	if got := EffectOn(orders, f.InFunction(nil, 30001).Calls); got != Computed || len(f.known) > maxKnown {
		t.Errorf("got the effect %d, and %d known functions", got, len(f.known))
	}
}

func FuzzInBody(f *testing.F) {
	for _, seed := range []string{"setval('orders', 5)", "setval(,,,)", "))setval((", "setval()", "ping(nextval("} {
		f.Add(seed)
	}

	finder := newFinder(f)
	f.Fuzz(func(t *testing.T, body string) {
		calls := finder.InBody(nil, body).Calls
		EffectOn(orders, calls) // It must not panic.
		if len(calls) > maxCalls {
			t.Errorf("got %d calls", len(calls))
		}
	})
}
