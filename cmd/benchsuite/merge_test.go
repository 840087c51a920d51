package main

import (
	"slices"
	"strings"
	"testing"
)

func TestMergeKeepsOtherRows(t *testing.T) {
	t.Setenv(beforeEnv, "")
	limit := []target{{value: 10, less: true}}
	old := &suite{rounds: 9, folder: t.TempDir(), notes: []string{"An old note."},
		rows: []row{{name: "a", figure: 11, targets: limit}, {name: "b", figure: 12, targets: limit}, {name: "c", figure: 3}}}
	again := &suite{rounds: 5, folder: old.folder, rows: []row{{name: "b", figure: 2, targets: limit}, {name: "d", figure: 4}}}
	oldTable, newTable := old.table(), again.table()
	merged := oldTable
	for range 2 { // The second merge must change nothing.
		var err error
		if merged, err = mergeTables(merged, newTable, []part{{name: "some"}}); err != nil {
			t.Fatal(err)
		}
	}
	conditions, lines, notes := parseTable(merged)
	var got []string
	for _, line := range lines[1:] {
		got = append(got, line[0]+"="+line[1]+line[len(line)-1])
	}
	if want := []string{"a=11" + missedVerdict, "b=2met", "c=3", "d=4"}; !slices.Equal(got, want) {
		t.Errorf("rows %q, want %q", got, want)
	}
	if !strings.Contains(conditions, "median of 9") || !strings.Contains(merged, missedSummary+" 1.") ||
		len(notes) != 2 || notes[0] != "An old note." || !strings.Contains(notes[1], "BENCH=some") {
		t.Errorf("wrong conditions, summary or notes in\n%s", merged)
	}
	t.Setenv(beforeEnv, "another")
	if _, err := mergeTables(oldTable, again.table(), nil); err == nil {
		t.Error("tables with different columns were merged")
	}
}
