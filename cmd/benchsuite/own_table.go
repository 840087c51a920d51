package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// Each of the ownTableParts has a separate table in docs/benchmarks.md, which can be rewritten without running
// the other parts. Each row of such a table names its own reference.

// compared returns a row that compares two servers of the same measurement.
func compared(m samples, name, unit, server, reference, referenceName string) row {
	return row{name: name, figure: m.of(server, unit), reference: m.of(reference, unit), referenceName: referenceName}
}

// versus is like compared, but also shows the figure of durable Redis.
func versus(m samples, name, unit, server, reference, referenceName string) row {
	r := compared(m, name, unit, server, reference, referenceName)
	r.others = map[string]float64{redis: m.of(redisDurable, unit)}
	return r
}

// require adds a target that is a multiple of the row's reference. If less is true, the target is an upper limit.
// A row whose reference was not measured gets no target.
func (r *row) require(factor float64, less bool) {
	if r.reference == 0 {
		return
	}
	t := target{value: factor * r.reference, less: less, text: fmt.Sprintf("ratio ≥ %g", factor)}
	if less {
		t.text = fmt.Sprintf("ratio ≤ %g", factor)
	}
	r.targets = append(r.targets, t)
}

// ownTable returns the rows and notes of the part that has just run, in Markdown.
func (s *suite) ownTable() string {
	lines := [][]string{{"", "seqd", "compared with", "its result", "ratio", redis, "target", ""}}
	for _, r := range s.rows {
		targets, verdict := r.verdict()
		lines = append(lines, []string{r.name, short(r.figure), r.referenceName, shortOrNone(r.reference),
			ratio(r.figure, r.reference), shortOrNone(r.others[redis]), targets, verdict})
	}
	if !slices.ContainsFunc(s.rows, func(r row) bool { return r.others[redis] > 0 }) {
		column := slices.Index(lines[0], redis)
		for i := range lines {
			lines[i] = slices.Delete(lines[i], column, column+1)
		}
	}
	return s.withSummary(lines)
}

// ownMarkers returns the comments that enclose a part's table in docs/benchmarks.md.
func ownMarkers(part string) (begin, end string) {
	name := strings.NewReplacer("make bench", "make bench BENCH="+part)
	return name.Replace(tableBegin), name.Replace(tableEnd)
}

// rewriteOwnTable replaces a part's table in a file.
func rewriteOwnTable(file, part, table string) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	begin, end := ownMarkers(part)
	head, _, tail, err := cutBetween(old, begin, end)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return os.WriteFile(file, []byte(head+begin+table+"\n"+end+tail), 0o644)
}
