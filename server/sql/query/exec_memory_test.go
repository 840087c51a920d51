package query

import (
	"fmt"
	"runtime"
	"testing"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
)

// greedy lists statements whose memory use grows with every row, or that build one huge value.
var greedy = []string{
	// Joins, sorts and duplicate elimination.
	"SELECT 1 FROM generate_series(1, 1000000) a JOIN generate_series(1, 1000000) b ON a = b",
	"SELECT 1 FROM generate_series(1, 1000000) a FULL JOIN generate_series(1, 1000000) b ON a = b AND a > 3",
	"SELECT a FROM generate_series(1, 10000000) a ORDER BY a DESC",
	"SELECT a FROM generate_series(1, 1000000) a ORDER BY random()",
	"SELECT DISTINCT a FROM generate_series(1, 1000000) a",
	"SELECT a FROM generate_series(1, 1000000) a UNION SELECT 1",
	"SELECT 1 INTERSECT SELECT a FROM generate_series(1, 1000000) a",
	"SELECT a FROM generate_series(1, 1000000) a EXCEPT SELECT 1",
	"SELECT 1 WHERE 5 IN (SELECT a + 5 FROM generate_series(1, 1000000) a)",
	// Groups, aggregates, windows.
	"SELECT a FROM generate_series(1, 1000000) a GROUP BY a",
	"SELECT array_agg(a) FROM generate_series(1, 1000000) a",
	"SELECT string_agg(a::text, ',') FROM generate_series(1, 10000000) a",
	"SELECT json_agg(a) FROM generate_series(1, 10000000) a",
	"SELECT json_object_agg(a, a) FROM generate_series(1, 10000000) a",
	"SELECT count(DISTINCT a) FROM generate_series(1, 1000000) a",
	"SELECT max(a ORDER BY a) FROM generate_series(1, 1000000) a",
	"SELECT row_number() OVER () FROM generate_series(1, 1000000) a",
	"SELECT array(SELECT a FROM generate_series(1, 1000000) a)",
	// WITH.
	"WITH t AS (SELECT a FROM generate_series(1, 1000000) a) SELECT count(*) FROM t, t u",
	"WITH RECURSIVE t AS (SELECT 1 a UNION SELECT a + 1 FROM t) SELECT count(*) FROM t",
	"WITH RECURSIVE t AS (SELECT 1 a UNION ALL SELECT a FROM t, generate_series(1, 2)) SELECT count(*) FROM t",
	"WITH RECURSIVE t AS (SELECT 'x' a UNION ALL SELECT a || a FROM t) SELECT max(length(a)) FROM t",
	// Long values.
	"SELECT length(repeat('x', 100000000))",
	"SELECT length(lpad('x', 100000000))",
	"SELECT length(rpad('x', 100000000, 'ab'))",
	"SELECT length(replace(repeat('x', 100000), 'x', repeat('y', 1000)))",
	"SELECT length(regexp_replace(repeat('x', 100000), 'x', repeat('y', 1000), 'g'))",
	"SELECT length(format('%100000000s', 'x'))",
	"SELECT length(concat(x, x, x, x, x, x)) FROM repeat('x', 1000000) x",
	"SELECT string_to_array(repeat('x,', 200000), ',')",
	"SELECT regexp_split_to_array(repeat('x,', 200000), ',')",
	"SELECT count(*) FROM regexp_matches(repeat('x,', 100000), 'x', 'g')",
	"SELECT ('{' || repeat('1,', 200000) || '1}')::int[]",
	"SELECT repeat('x', 1000000), repeat('y', 1000000), repeat('z', 1000000), repeat('a', 1000000), repeat('b', 1000000)",
}

// streaming lists statements that need little memory, however long they run.
var streaming = []string{
	"SELECT count(*) FROM generate_series(1, 300) a, generate_series(1, 1000) b",
	"SELECT sum(a) FROM (SELECT a FROM generate_series(1, 200000) a UNION ALL SELECT 1) t",
	"SELECT a FROM generate_series(1, 100000) a ORDER BY a DESC LIMIT 3",
	"SELECT count(*) FROM generate_series(1, 300) a, LATERAL (SELECT DISTINCT b FROM generate_series(1, 1000) b) t",
	"SELECT max((SELECT count(DISTINCT b) FROM generate_series(a, a + 1000) b)) FROM generate_series(1, 200) a",
	"SELECT max(cardinality(array(SELECT b FROM generate_series(a, a + 3000) b))) FROM generate_series(1, 200) a",
	"SELECT sum(length(repeat('x', 100000 + a))) FROM generate_series(1, 500) a",
	"WITH RECURSIVE t AS (SELECT 1 a UNION ALL SELECT a + 1 FROM t WHERE a < 10000) SELECT count(*) FROM t",
	"SELECT sum(cardinality(x)) FROM (SELECT array_agg(a) OVER (ORDER BY a) FROM generate_series(1, 300) a) t(x)",
}

// runAll reads a statement to its end.
func runAll(s *fakeSession, sql string) error {
	stmt, err := parseSelect(sql)
	if err != nil {
		return err
	}

	plan, err := Analyze(stmt, s, []pgtypes.OID{})
	if err != nil {
		return err
	}

	rows, err := plan.Open(s, nil)
	if err != nil {
		return err
	}
	defer rows.Close()

	for {
		if row, err := rows.Next(); row == nil || err != nil {
			return err
		}
	}
}

func TestMemoryIsBounded(t *testing.T) {
	const limit = 4 << 20
	node := budget.NewNode(limit, 1<<30, 2)
	for _, sql := range sample(t, 6, greedy) {
		s := newFakeSession()
		s.budget = node
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := runAll(s, sql)
		runtime.ReadMemStats(&after)

		if sqlstate.CodeOf(err) != sqlstate.OutOfMemory {
			t.Errorf("%s: %v", sql, err)
		} else if sqlstate.From(err).Hint == "" {
			t.Errorf("%s: no hint", sql)
		}

		// Measure the memory obtained from the OS, including garbage.
		if grown := int64(after.HeapSys) - int64(before.HeapSys); grown > 20*limit {
			t.Errorf("%s: the heap has grown by %s", sql, budget.Size(grown))
		}
	}

	runtime.GC()
	if left := node.Used(); left != 0 {
		t.Errorf("%s are not given back", budget.Size(left))
	}
}

func TestStreamingIsNotRejected(t *testing.T) {
	node := budget.NewNode(4<<20, 1<<30, 2)
	for _, sql := range sample(t, 3, streaming) {
		s := newFakeSession()
		s.budget = node
		if err := runAll(s, sql); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

// Small statements must run regardless of how much memory other statements hold.
func TestSmallStatementsRunWhenMemoryIsFull(t *testing.T) {
	node := budget.NewNode(8<<20, 8<<20, 2)
	var held []*budget.Account
	for err := error(nil); err == nil; {
		a := node.Open()
		held = append(held, a)
		err = a.Take(2 << 20)
	}

	s := newFakeSession()
	s.budget = node
	if err := runAll(s, "SELECT a FROM generate_series(1, 1000) a ORDER BY a DESC"); err != nil {
		t.Error(err)
	}

	const large = "SELECT array_agg(a) FROM generate_series(1, 100000) a"
	if err := runAll(s, large); sqlstate.CodeOf(err) != sqlstate.OutOfMemory {
		t.Errorf("a large one: %v", err)
	}

	for _, a := range held {
		a.Close()
	}

	if err := runAll(s, large); err != nil {
		t.Errorf("when the others are gone: %v", err)
	}
}

func TestPackedRows(t *testing.T) {
	var p packedRows
	var want [][]value
	array := pgtypes.List(pgtypes.Text, []value{pgtypes.NewText("a"), {}})
	long := fmt.Sprintf("%5000d", 1)
	for i := range 20_000 {
		row := []value{
			pgtypes.NewInt(int64(i) - 5), pgtypes.NewText(fmt.Sprint("name", i)),
			pgtypes.NewReg(pgtypes.OID(i+1<<31), "reg"),
			{}, pgtypes.NewText(""), array, pgtypes.NewBool(i%2 == 0),
			pgtypes.NewFloat(float64(i) / 3), pgtypes.NewText("same"),
		}
		switch i % 5 {
		case 1:
			row[8] = value{}
		case 2:
			row[5] = pgtypes.List(pgtypes.Int4, []value{pgtypes.NewInt(int64(i))})
		case 3:
			row[4] = pgtypes.NewText(long)
		}

		want = append(want, row)
		if err := p.add(row); err != nil {
			t.Fatal(err)
		}
	}

	got := make([]value, p.width)
	for i, at := range p.rows {
		p.get(at, got)
		for k := range got {
			if !got[k].Same(want[i][k]) || !p.column(at, k).Same(want[i][k]) {
				t.Fatalf("row %d, column %d: %v, not %v", i, k, got[k], want[i][k])
			}
		}
	}
}
