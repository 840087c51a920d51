package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTable(t *testing.T) {
	m := samples{}
	for _, v := range []float64{5, 1, 3} {
		m.add(seqdDisk, rateUnit, v*1e5)
		m.add(postgres, rateUnit, v*1e4)
		m.add(nullRaw, rateUnit, v*2e5)
	}
	s := &suite{rounds: 3}
	s.compare(m, "values/s", rateUnit, atLeast(0.5, nullRaw), atLeast(12, postgres))
	s.compare(m, "values/s again", rateUnit, atLeast(0.5, nullRaw))
	text := s.table()
	for _, want := range []string{"| values/s       | 300 k | 30 k       | –     | 600 k | –             | 10.00        | 0.50   | ≥ 0.5 × null, ≥ 12 × PostgreSQL | **missed** |",
		"| values/s again | 300 k | 30 k       | –     | 600 k | –             | 10.00        | 0.50   | ≥ 0.5 × null                    | met        |", "Number of results that miss their target: 1."} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	doc, err := replaceTable([]byte("a\n"+tableBegin+"old\n"+tableEnd+"b\n"), "new\n")
	if err != nil || string(doc) != "a\n"+tableBegin+"new\n"+tableEnd+"b\n" {
		t.Errorf("%q %v", doc, err)
	}
	if _, err := replaceTable([]byte("a\n"+tableBegin), "new\n"); err == nil {
		t.Error("a document without an end mark")
	}
}

// TestOneSetOfFigures checks that README.md and docs/benchmarks.md show figures from the same run.
func TestOneSetOfFigures(t *testing.T) {
	var tables []string
	for _, file := range []string{"docs/benchmarks.md", "README.md"} {
		text, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(file)))
		if err != nil {
			t.Fatal(err)
		}
		_, table, _, err := cutTable(text)
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		tables = append(tables, table)
	}
	want, err := excerpt(tables[0])
	if err != nil {
		t.Fatal(err)
	}
	if tables[1] != want {
		t.Errorf("README.md has\n%s\nand docs/benchmarks.md\n%s", tables[1], want)
	}
}

func TestShort(t *testing.T) {
	for v, want := range map[float64]string{0.0123: "0.0123", 0.4444: "0.444", 5.3512: "5.35", 123.4: "123", 4567: "4570", 12_345: "12.3 k", 999_600: "1 M", 1_234_567: "1.23 M"} {
		if got := short(v); got != want {
			t.Errorf("short(%v) = %s, want %s", v, got, want)
		}
	}
}

func TestAPartFails(t *testing.T) {
	s, broken := &suite{}, errors.New("broken")
	works := part{name: "good", run: func(s *suite) error { s.record(samples{}, "Good", seqdDisk, nil); return nil }}
	out := filepath.Join(t.TempDir(), "turns")
	if err := s.run([]part{works, {name: "bad", run: func(*suite) error { return broken }}, works}, out, true); !errors.Is(err, broken) {
		t.Errorf("the run ends with %v", err)
	}
	if turns, err := os.ReadFile(out); strings.Count(string(turns), "BenchmarkGood") != 2 {
		t.Errorf("the other parts have left %q, %v", turns, err)
	}
}
