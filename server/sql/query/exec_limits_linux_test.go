//go:build !race

package query

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/function"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/tuple"
)

// These tests check that every function and type checks for cancellation and respects the memory limit. To run them
// with realistic sizes, which takes several minutes, set SEQD_SCALE above 1.

// allFunctions returns the built-in functions and those of all extensions. Operators and casts call these functions.
func allFunctions() []*builtin.Function {
	list := append(builtin.AllFunctions(), builtin.AllExtensionFunctions()...)
	slices.SortFunc(list, func(a, b *builtin.Function) int {
		return cmp.Or(cmp.Compare(a.OID, b.OID), cmp.Compare(a.Source, b.Source))
	})
	return list
}

// elementTypes are substituted for polymorphic types.
var elementTypes = []pgtypes.OID{pgtypes.Text, pgtypes.Int4, pgtypes.Numeric, pgtypes.JSONB, pgtypes.Record}

// callsOf returns the calls of a function: one for each of elementTypes if it is polymorphic.
func callsOf(fn *builtin.Function) (calls []function.Call) {
	for _, elem := range elementTypes {
		resolve := func(typ pgtypes.OID) pgtypes.OID {
			switch name := typeName(typ); {
			case name == "anyarray", name == "anycompatiblearray":
				t, _ := pgtypes.TypeByOID(elem)
				return t.Array
			case strings.HasPrefix(name, "any") && name != "anyenum":
				return elem
			}
			return typ
		}

		c := function.Call{Fn: fn, Result: resolve(fn.Result), Out: fn.Out}
		for _, typ := range fn.Args {
			c.Args = append(c.Args, resolve(typ))
		}

		if fn.Result == pgtypes.Record && fn.Out == nil {
			c.Out = []builtin.OutArg{{Name: "x", Type: pgtypes.TextArray}}
			c.Record = []function.RecordColumn{{Type: pgtypes.TextArray}}
		}

		calls = append(calls, c)
		if slices.Equal(c.Args, fn.Args) {
			break
		}

		if typeName(fn.Variadic) == "any" {
			c.Args = slices.Clone(c.Args)
			c.Variadic = true
			t, _ := pgtypes.TypeByOID(elem)
			c.Args[len(c.Args)-1] = t.Array
			calls = append(calls, c)
		}
	}

	return calls
}

// combinations returns lists of arguments: those with the same shape in every position, and some random ones.
func combinations(s *shapes, types []pgtypes.OID, samples int, random *rand.Rand) map[string][]value {
	const diagonal = 6
	all := map[string][]value{}
	for i := range diagonal + samples {
		name := ""
		args := []value(nil)
		for _, typ := range types {
			list := s.of(typ)
			arg := list[i%len(list)]
			if i >= diagonal {
				arg = list[random.IntN(len(list))]
			}
			name = name + " " + strconv.Quote(arg.name)
			args = append(args, arg.v)
		}

		all[name] = args
	}

	return all
}

var errNeedsServer = errors.New("the function needs a part of the session that fakeSession lacks")

// call runs a function, an aggregate or the start of a set.
func (p *probe) call(e *callExpr, args []value) (err error) {
	r := &execution{Session: p, memory: p.Budget().Open(), timeSlice: p.slice}
	defer r.memory.Close()
	defer func() {
		if panicked := recover(); panicked != nil {
			if e, ok := panicked.(runtime.Error); !ok || !strings.Contains(e.Error(), "nil pointer") {
				panic(panicked)
			}
			err = errNeedsServer
		}
	}()

	f := &frame{execution: r}
	switch {
	case e.Fn.Kind == 'a':
		share := r.memory.Share()
		agg := &aggExpr{call: e.Call, impl: function.FindAggregate(e.Fn)}
		for _, v := range args {
			agg.args = append(agg.args, &constExpr{v: v})
		}

		acc := agg.newAccumulator(f, &share)
		for i := 0; i < 6 && err == nil; i++ {
			err = agg.feed(f, acc)
		}

		if err == nil {
			_, err = r.result(acc)
		}

	case e.Fn.Set:
		var set function.Set
		set, err = e.open(f, args)
		for i, more := 0, true; i < 100 && more && err == nil; i++ {
			if _, more, err = set(); err == nil {
				err = r.tick()
			}
		}

	default:
		_, err = e.apply(f, args)
	}

	return err
}

// bindProbe returns an executable call, or nil if the function is not supported.
func bindProbe(p *probe, c function.Call) *callExpr {
	e := &callExpr{Call: c, info: typed(c.Result, 0)}
	for _, typ := range c.Args {
		e.args = append(e.args, &constExpr{info: typed(typ, 0)})
	}

	if (c.Fn.Kind == 'a' && function.FindAggregate(c.Fn) != nil) ||
		(c.Fn.Kind == 'f' && (&analyzer{s: p}).bind(e) == nil) {
		return e
	}

	return nil
}

// functionStep is the distance between the functions that the short form of a test checks.
const functionStep = 23

func TestEveryFunctionIsBounded(t *testing.T) {
	sc := testScale(t)
	functions := slices.DeleteFunc(allFunctions(), func(fn *builtin.Function) bool {
		return internal(fn) && fn.Kind != 'a'
	})
	functions = sample(t, functionStep, functions)
	large := newShapes(sc.argument, sc.digits)
	medium := newShapes(sc.unmetered/2-1024, sc.digits)
	for _, fn := range functions {
		for _, c := range callsOf(fn) {
			combinations(large, c.Args, 0, nil) // Allocate the arrays before the baseline is measured.
		}
	}

	p := newProbe(t, sc)
	tested := 0
	for _, fn := range functions {
		for _, c := range callsOf(fn) {
			e := bindProbe(p, c)
			if e == nil {
				continue
			}

			tested++
			s := medium
			anySize := e.impl == nil || e.impl.AnySize
			if anySize {
				s = large
			}

			for name, args := range combinations(s, c.Args, sc.samples, rand.New(rand.NewPCG(uint64(fn.OID), 0))) {
				name = signature([]string{fn.Name}, nil, c.Args) + name
				err := p.check(t, name, func() error { return p.call(e, args) })
				if err == errNeedsServer && anySize && fn.Body == "" {
					t.Errorf("%s: %v", name, err)
				}
			}
		}
	}

	if tested < testskip.Size(t, 1000/functionStep, 1500) {
		t.Errorf("only %d functions were found", tested)
	}
}

// A function that does not count its work can process the arguments of the quick tests in less than maxGap. Its
// allocations reveal it: with a small memory limit, it must fail before it has allocated a copy of its argument.
func TestEveryFunctionChargesBeforeItAllocates(t *testing.T) {
	sc := testScale(t)
	sc.memory = 64 << 10
	large := newShapes(sc.argument, 100)
	p := newProbe(t, sc)
	for _, fn := range sample(t, functionStep, allFunctions()) {
		for _, c := range callsOf(fn) {
			e := bindProbe(p, c)
			if e == nil || e.impl == nil || !e.impl.AnySize || internal(fn) {
				continue
			}

			for name, args := range combinations(large, c.Args, 0, nil) {
				step := sc.argument
				for try := 0; try < 3 && step >= sc.argument; try++ { // The first call may load tables.
					p.run(func() error { return p.call(e, args) })
					step = p.step
				}
				if step >= sc.argument {
					t.Errorf("%s%s: allocated %d bytes without a check",
						signature([]string{fn.Name}, nil, c.Args), name, step)
				}
			}
		}
	}
}

// Users pass large values to these functions, and their cost is linear.
func TestLinearFunctionsAcceptLargeArguments(t *testing.T) {
	names := strings.Fields(`aclcontains aclexplode bitand bitnot bitor bitshiftleft bitshiftright bitxor bpcharcmp byteacmp crc32
		crc32c pg_get_expr position reverse set_bit text_larger text_smaller uuid_generate_v3 uuid_generate_v5 xml
		like_escape parse_ident pg_collation_for pg_options_to_table show_trgm similarity to_char to_date to_number`)
	for _, fn := range sample(t, functionStep, allFunctions()) {
		if impl := function.Find(fn); impl != nil && !impl.AnySize && slices.Contains(names, fn.Name) {
			t.Errorf("%s rejects large arguments", signature([]string{fn.Name}, nil, fn.Args))
		}
	}
}

// Encoding and decoding a large row or key must check for cancellation, and must charge the statement.
func TestLargeRowsAndKeysAreMetered(t *testing.T) {
	array := pgtypes.List(pgtypes.Int4, slices.Repeat([]value{pgtypes.NewInt(7)}, 60_000))
	text := pgtypes.NewText(strings.Repeat("a\x00", 1<<18))
	types := []pgtypes.OID{pgtypes.Int4Array}
	p := newProbe(t, testScale(t))
	p.pauses = 1 << 30

	stored, err := tuple.Encode(p, types, []value{array})
	if err != nil {
		t.Fatal(err)
	}

	key := func(typ pgtypes.OID, v value, encode keyEncoder) func() error {
		return func() error {
			r := newExecution(p)
			defer r.memory.Close()
			_, err := r.appendKey(nil, typ, v, encode)
			return err
		}
	}

	for name, work := range map[string]func() error{
		"encoding": func() error {
			_, err := tuple.Encode(p, types, []value{array})
			return err
		},
		"decoding":       func() error { return tuple.Decode(p, stored, types, make([]value, 1)) },
		"bytea key":      key(pgtypes.Bytea, text, appendAscending),
		"citext key":     key(pgtypes.Citext, text, appendAscending),
		"descending key": key(pgtypes.Text, text, appendDescending),
		"array key":      key(pgtypes.Int4Array, array, appendAscending),
		"lock key":       key(pgtypes.Bytea, text, appendLockKey),
	} {
		p.pauses = 4
		p.memory = 64 << 20
		if err := p.run(work); sqlstate.CodeOf(err) != sqlstate.QueryCanceled {
			t.Errorf("%s: got %v, want a cancellation", name, err)
		}
		p.pauses = 1 << 30
		p.memory = 256 << 10
		if err := p.run(work); sqlstate.CodeOf(err) != sqlstate.OutOfMemory {
			t.Errorf("%s: got %v, want 53200", name, err)
		}
	}
}

// A function without a Meter must never see a large argument.
func TestUnmeteredFunctionsRejectLargeArguments(t *testing.T) {
	p := newProbe(t, testScale(t))
	long := pgtypes.NewText(strings.Repeat("x.", meter.MaxUnmetered/2+1))
	p.pauses = 1 << 30 // Shortening a name is metered.

	for _, fn := range sample(t, functionStep, allFunctions()) {
		impl := function.Find(fn)
		if impl != nil && !impl.AnySize && fn.Kind == 'f' && slices.Contains(fn.Args, pgtypes.Text) {
			err := p.call(&callExpr{Fn: fn, impl: impl},
				slices.Repeat([]value{long}, len(fn.Args)))
			if sqlstate.CodeOf(err) != sqlstate.ProgramLimitExceeded {
				t.Errorf("%s: got %v, want 54000", fn.Name, err)
			}
		}
	}
}

// TestEveryTypeIsBounded checks the input of every type, and the output, comparison and hashing of large values.
func TestEveryTypeIsBounded(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	sc := testScale(t)
	types := []pgtypes.OID{pgtypes.Citext, pgtypes.CitextUnicode, pgtypes.Hstore}
	for typ := range pgtypes.OID(10000) {
		if _, ok := pgtypes.TypeByOID(typ); ok {
			types = append(types, typ)
		}
	}

	var inputs []string
	for _, size := range []int{sc.argument, sc.unmetered - 16} {
		for _, f := range [][3]string{
			{"", "1", ""}, {"", " ", "1"}, {"", "1 ", ""}, {"{", "1,", "1}"}, {"[", "1,", "1]"}, {"{", "1e9999,", "1}"},
			{"[", "1e9999,", "1]"}, {`{"`, "x", `"}`}, {`\x`, "00", ""}, {"", "a=>b,", "a=>b"},
			{"{", `"b":1,"a":2,`, `"c":3}`}, {"(", "(1,1),", "(1,1))"},
		} {
			inputs = append(inputs, f[0]+strings.Repeat(f[1], size/len(f[1]))+f[2])
		}
	}

	large := newShapes(sc.argument, sc.digits)
	for _, elem := range elementTypes {
		array, _ := pgtypes.TypeByOID(elem)
		large.of(array.Array)
	}

	p := newProbe(t, sc)
	for _, typ := range types {
		if elem := pgtypes.ElemOf(typ); elem != 0 && large.byType[elem] == nil && typ != pgtypes.OidVector {
			continue // All arrays use the same code.
		}

		for _, text := range inputs {
			p.check(t, fmt.Sprintf("%.12q of %d bytes as %s", text, len(text), typeName(typ)), func() error {
				_, err := namespace.InputText(p, typ, text)
				return err
			})
		}
	}

	for typ, list := range large.byType {
		for _, x := range list {
			name := typeName(typ) + " " + x.name
			binary := []byte(nil)
			p.check(t, "output of "+name, func() error {
				p.style.TextOf(typ, x.v)
				return nil
			})

			p.check(t, "key of "+name, func() error {
				pgtypes.AppendKeyMetered(p.Meter(), nil, typ, x.v)
				return nil
			})

			p.check(t, "order of "+name, func() error {
				pgtypes.CompareMetered(p.Meter(), typ, x.v, list[0].v)
				return nil
			})

			p.check(t, "binary output of "+name, func() (err error) {
				binary, err = p.style.AppendBinary(nil, nil, typ, x.v)
				return err
			})

			p.check(t, "binary input of "+name, func() error {
				_, err := p.style.ParseBinary(nil, typ, binary)
				return err
			})
		}
	}
}

// doubling defines t(r, n), in which the value r is built from the previous one.
func doubling(next string) string {
	return "WITH RECURSIVE t(r, n) AS (SELECT ROW('\"'::text), 0 UNION ALL SELECT " + next +
		", n + 1 FROM t WHERE n < 100000) "
}

// Each of these statements needs far more time or memory than its text suggests.
func TestExpensiveStatementsAreStopped(t *testing.T) {
	p := newProbe(t, testScale(t))
	wide := strings.Repeat("x, ", 300) + "x"
	for _, sql := range sample(t, 4, []string{
		"SELECT length(array_fill(repeat('x', 100000), ARRAY[20000])::text)",
		"SELECT array_fill('x'::text, ARRAY[2000])::char(16000)[]",
		"SELECT ARRAY[" + strings.Repeat("repeat('x', 16000), ", p.memory/4000) + "'']",
		"SELECT array_agg(x) FROM repeat('x', 100000) x, generate_series(1, 20000)",
		"SELECT ARRAY(SELECT x FROM array_fill(1, ARRAY[5000]) x, generate_series(1, 2000))",
		`SELECT regexp_replace(repeat('x', 50000), '.*', repeat('\&', 50000))`,
		"SELECT regexp_count(repeat('a', 100000), 'a*b|a')",
		"SELECT repeat('a', 500000) ~ (repeat('(a|aa)*', 500) || 'b')",
		"SELECT regexp_match(repeat('a', 5000), repeat('(a?)', 5000))",
		"SELECT 'a' ~ repeat('a{250}', 3000)",
		"SELECT regexp_match(repeat('a', 5000), repeat('(?P<n>a?)', 5000))",
		"SELECT regexp_count(repeat('a', 100000), '(?:a{1,900})*b|a')",
		`SELECT 'a' ~* repeat('\pL', 20000)`,
		"SELECT 'a' ~* repeat('[A-' || chr(125000) || ']', 5000)",
		"SELECT repeat('a', 400000) LIKE '%' || repeat('a', 200000) || 'b'",
		"SELECT btrim(repeat('é', 200000), repeat('è', 200000) || 'é')",
		"SELECT array_fill(1, ARRAY[9000]) && array_fill(2, ARRAY[9000])",
		"SELECT jsonb_pretty((repeat('[', 4900) || repeat('1,', 5000) || '1' || repeat(']', 4900))::jsonb)",
		"SELECT power(('1.' || repeat('7', 16000))::numeric, 0.001)",
		"SELECT format(repeat('%1$s', 50000), repeat('x', 100000))",
		"SELECT concat_ws(repeat('x', 500000), VARIADIC array_fill(1, ARRAY[5000]))",
		"SELECT (" + wide + ") IN (SELECT " + wide +
			" FROM repeat('x', 200000) x, generate_series(1, 20)) FROM repeat('x', 9) x",
		doubling("ROW(r)") + "SELECT r::text FROM t WHERE n = 60",
		doubling("ROW(ARRAY[r])") + "SELECT to_json(r::text) FROM t WHERE n = 60",
		doubling("ROW(r, r)") + "SELECT r = r FROM t WHERE n = 60",
		doubling("ROW(r)") + "SELECT count(*) FROM t",
	}) {
		err := p.check(t, sql[:min(len(sql), 200)], func() error {
			stmt, err := parseSelect(sql)
			if err != nil {
				return err
			}

			plan, err := Analyze(stmt, p, nil)
			if err != nil {
				return err
			}

			rows, err := plan.Open(p, nil)
			if err == nil {
				defer rows.Close()
				_, err = rows.Next()
			}

			return err
		})

		stopped := []sqlstate.Code{
			sqlstate.QueryCanceled,
			sqlstate.OutOfMemory,
			sqlstate.StatementTooComplex,
			sqlstate.InvalidRegularExpression,
		}
		if !slices.Contains(stopped, sqlstate.CodeOf(err)) {
			t.Errorf("%.200s: got %v, want one of %v", sql, err, stopped)
		}
	}
}

func TestParsingCanBeCanceled(t *testing.T) {
	p := newProbe(t, testScale(t))
	p.pauses = 12 // More than the check of the encoding needs.

	for _, part := range []string{"1,", " ", "/**/", "'a'\n"} {
		p.slice.Begin()
		sql := "SELECT " + strings.Repeat(part, 256<<10/len(part)) + ",1"
		_, err := parser.ParseMetered(p.Meter(), sql, parser.Strings{})
		if sqlstate.CodeOf(err) != sqlstate.QueryCanceled {
			t.Errorf("%q: got %.80v, want a cancellation", part, err)
		}
		p.checks = 0
	}
}
