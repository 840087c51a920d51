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
	for _, c := range []struct {
		figures []float64
		higher  bool
		want    string
	}{
		{[]float64{12_345, 0, 10_000}, true, "**12,300** – 10,000"},
		{[]float64{12_345, 0, 10_000}, false, "12,300 – **10,000**"},
		{[]float64{10.5, 1, 10}, true, "10.5 1 10"},
		{[]float64{3, 0, 0}, false, "3 – –"},
	} {
		if got := strings.Join(cellsOf(c.figures, c.higher), " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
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
		s.record(m, r.bench, r.server, map[string]float64{r.unit: 7})
	}
	if err := s.rewrite(); err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		head, table, tail, err := readTable(file)
		if err != nil || head != "a\n" || tail != "b\n" || !strings.Contains(table, "| values/s, pipelined | 7 | – | – |\n") {
			t.Errorf("%s: %q %q %q, %v", file, head, table, tail, err)
		}
	}
}
