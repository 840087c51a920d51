package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestOneSetOfFigures checks that docs/benchmarks.md has the published rows, and README.md figures from the same run.
func TestOneSetOfFigures(t *testing.T) {
	var tables []string
	for _, file := range []string{benchmarksPage, "README.md"} {
		_, table, _, err := readTable(filepath.Join("..", "..", filepath.FromSlash(file)))
		if err != nil {
			t.Fatal(err)
		}
		tables = append(tables, table)
	}

	for _, r := range published {
		if !strings.Contains(tables[0], "\n| "+r.label+" |") {
			t.Errorf("%s lacks the row %q", benchmarksPage, r.label)
		}
		if r.part != "" && !slices.Contains(partNames(), r.part) {
			t.Errorf("the row %q names the unknown part %q", r.label, r.part)
		}
	}

	if want := excerpt(tables[0]); tables[1] != want {
		t.Errorf("README.md has\n%s\nand %s\n%s", tables[1], benchmarksPage, want)
	}
}

func TestOnlyClearWinnersAreBold(t *testing.T) {
	steady := func(v float64) []float64 { return slices.Repeat([]float64{v}, 6) }
	for _, c := range []struct {
		name, unit string
		rounds     [3][]float64
		want       string
	}{
		{"higher rate", rateUnit, [3][]float64{steady(12_345), nil, steady(10_000)}, "**12,300** – 10,000"},
		{"lower latency", p99Unit, [3][]float64{steady(12_345), nil, steady(10_000)}, "12,300 – **10,000**"},
		{"small lead", rateUnit, [3][]float64{steady(10.4), steady(1), steady(10)}, "10.4 1 10"},
		{"wide interval", rateUnit, [3][]float64{{20, 20, 20, 20, 20, 9}, nil, steady(10)}, "20 – 10"},
		{"one measurement", bytesUnit, [3][]float64{{3}, {1000}, nil}, "3† 1,000 –"},
		{"zero is a result", slowUnit, [3][]float64{steady(0), steady(3), nil}, "0† 3 –"},
		{"no rival", p99Unit, [3][]float64{steady(3), nil, nil}, "3 – –"},
		{"rounds vary several-fold", p99Unit, [3][]float64{{400, 400, 400, 400, 400, 1200}, steady(9000), nil},
			"**400** (400 to 1,200) 9,000 –"},
	} {
		m := samples{}
		servers := []string{seqdDisk, postgres, redis}
		for i, rounds := range c.rounds {
			for _, v := range rounds {
				m.add(servers[i], c.unit, v)
			}
		}

		if got := strings.Join(cellsOf(m, servers, []string{c.unit}), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestReadmeOmitsEmptyColumn(t *testing.T) {
	got := excerpt("2 CPUs\n\n" + publishedHead + "| values/s, pipelined | 7 | – | 3 | – |\n")
	want := "2 CPUs\n\n| | seqd | PostgreSQL | Redis |\n|---|--:|--:|--:|\n| values/s, pipelined | 7 | – | 3 |\n"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReadmeHasOnlySteadyRows(t *testing.T) {
	const steady = "| values/s, pipelined | 7 | – | – | 3 |\n"
	const unsteady = "| p99 µs, one client | 7 | 9 (3 to 10) | – | – |\n"

	got := excerpt("2 CPUs (amd64)\n\n" + publishedHead + steady + unsteady)
	if want := "2 CPUs (amd64)\n\n" + publishedHead + steady; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRewrite(t *testing.T) {
	t.Chdir(t.TempDir())
	const old = "a\n" + tableBegin + "old\n" + tableEnd + "b\n"
	files := []string{"README.md", benchmarksPage}
	for _, file := range files {
		_ = os.MkdirAll(filepath.Dir(file), 0o755)
		if err := os.WriteFile(file, []byte(old), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	s := &suite{folder: ".", results: map[string]samples{}}
	if err := s.rewrite(); err == nil {
		t.Error("the manual was rewritten without measurements")
	}

	m := samples{}
	for _, r := range published {
		for _, unit := range r.units {
			s.record(m, r.bench, r.server, map[string]float64{unit: 7})
		}
	}

	partial := &suite{results: s.results}
	partial.omit("etcd is not installed.")
	if partial.rewrite() == nil {
		t.Error("the manual was rewritten without a server")
	}
	if err := s.rewrite(); err != nil {
		t.Fatal(err)
	}

	for file, row := range map[string]string{
		"README.md":    "| values/s, pipelined | 7 | – | – |\n",
		benchmarksPage: "| values/s, pipelined | 7 | – | – | – |\n",
	} {
		head, table, tail, err := readTable(file)
		if err != nil || head != "a\n" || tail != "b\n" || !strings.Contains(table, row) {
			t.Errorf("%s: %q %q %q, %v", file, head, table, tail, err)
		}
	}
}
