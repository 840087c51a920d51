package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestVerdictsOfOwnTable(t *testing.T) {
	m := samples{}
	m.add(seqdDisk, rateUnit, 100)
	m.add(timeOrdered, rateUnit, 95)
	m.add(shuffled, rateUnit, 94)
	s := &suite{}
	s.valueKindRows(m, "32 clients", false)
	// The plain sequence has no verdict, because the earlier build was not measured.
	for i, want := range map[int]string{0: "", 2: "met", 4: missedVerdict} {
		if _, got := s.rows[i].verdict(); got != want {
			t.Errorf("%s: verdict %q, want %q", s.rows[i].name, got, want)
		}
	}
	for figure, want := range map[float64]string{5: "met", 5.1: missedVerdict} {
		r := row{figure: figure, reference: 10}
		r.require(0.5, true)
		if _, got := r.verdict(); got != want {
			t.Errorf("%g of 10: verdict %q, want %q", figure, got, want)
		}
	}
	if table := s.ownTable(); !strings.Contains(table, "Number of results that miss their target: 1.") {
		t.Errorf("wrong number of missed targets in\n%s", table)
	}
}

func TestRewriteChangesOnlyOwnTable(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(benchmarksPage)))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range ownTableParts {
		file := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(file, page, 0o644); err != nil {
			t.Fatal(err)
		}
		if err := rewriteOwnTable(file, p.name, "new\n"); err != nil {
			t.Fatal(err)
		}
		begin, end := ownMarkers(p.name)
		head, _, tail, _ := cutBetween(page, begin, end)
		if got, err := os.ReadFile(file); string(got) != head+begin+"new\n\n"+end+tail {
			t.Errorf("%s: the page was not rewritten as expected (error: %v)", p.name, err)
		}
	}
}
