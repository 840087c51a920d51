package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
)

// The manual shows a selection of the results: a table in benchmarksPage, and some of its rows in README.md.
const (
	benchmarksPage = "docs/benchmarks.md"
	tableBegin     = "<!-- made by make bench: begin -->\n"
	tableEnd       = "<!-- made by make bench: end -->\n"

	// manualParts is the name in the flag -bench for all parts that the manual needs.
	manualParts = "manual"
	// clearLead is the factor by which a result must beat all others to be shown as the winner. Repeated runs differ by
	// about as much.
	clearLead = 1.1
)

// publishedRow is a row of the manual's table.
type publishedRow struct {
	label             string // The row is a heading if it has nothing else.
	part, bench, unit string
	server            string // The name of seqd in the benchmark.
	headline          bool   // README.md shows the row too.
}

var published = []publishedRow{
	{label: "*Reserved values*"},
	{"values/s, 32 clients", "prepared", "Prepared32", rateUnit, seqdDisk, true},
	{"CPU µs per value, 32 clients", "prepared", "Prepared32", cpuUnit, seqdDisk, false},
	{"values/s, pipelined", "lean", "Lean100", rateUnit, seqdDisk, true},
	{"p99 µs, one client", "latency", "Latency1", p99Unit, seqdDisk, true},
	{"p99 µs, beside a heavy query", "beside", "BesideCatalog", p99Unit, seqdDisk, false},
	{"p99 µs, beside large allocations", "beside", "BesideGarbage", p99Unit, seqdDisk, false},
	{"values/s, 10,000 sequences", "sequences", "RandomSequences32", rateUnit, manyName, false},
	{"values/s, leader of three nodes", "follower", "By32", rateUnit, leaderName, false},
	{"values/s, follower", "follower", "By32", rateUnit, followerName, false},
	{label: "*Durable values*"},
	{"committed values/s, 32 clients", "durable", "Committed32", rateUnit, seqdDisk, false},
	{"CPU µs per committed value", "durable", "Committed32", cpuUnit, seqdDisk, false},
	{"committed values/s, 256 clients", "durable", "Committed256", rateUnit, seqdDisk, false},
	{"committed values/s, one client", "durable", "Committed1", rateUnit, seqdDisk, false},
	{"per-key IDs/s, durable", "durable", "ExistingKeys32", rateUnit, seqdDisk, true},
	{"CPU µs per per-key ID", "durable", "ExistingKeys32", cpuUnit, seqdDisk, false},
	{"gapless numbers/s, one key", "keys", "Requests32", rateUnit, seqdDisk, true},
	{label: "*Tables and connections*"},
	{"table row updates/s", "rows", "OwnRows32", workUnit, seqdDisk, true},
	{"queue jobs/s", "rows", "Queue32", workUnit, seqdDisk, false},
	{"new connections/s", "connect", "Connect", rateUnit, seqdDisk, false},
	{"KiB per idle connection", "idle", "Idle", bytesUnit, seqdDisk, false},
}

func isPublished(p part) bool {
	return slices.ContainsFunc(published, func(r publishedRow) bool { return r.part == p.name })
}

const publishedHead = "| | seqd | PostgreSQL | Redis |\n|---|--:|--:|--:|\n"

// publishedTable returns the table for benchmarksPage, with the conditions of the run.
func (s *suite) publishedTable() (string, error) {
	text := s.conditions() + "\n\n" + publishedHead
	for _, r := range published {
		if r.bench == "" {
			text += "| " + r.label + " ||||\n"
			continue
		}
		m := s.results[r.bench]
		figures := []float64{m.of(r.server, r.unit), m.of(postgres, r.unit), redisOf(m, r.unit)}
		if figures[0] == 0 {
			return "", fmt.Errorf("cannot update the manual, because %q was not measured; use BENCH=%s", r.label, manualParts)
		}
		text += "| " + r.label + " | " + strings.Join(cellsOf(figures, r.unit == rateUnit || r.unit == workUnit), " | ") + " |\n"
	}
	return text, nil
}

// cellsOf formats the figures of a row, and emphasizes a clear winner. A figure of 0 was not measured.
func cellsOf(figures []float64, higherIsBetter bool) []string {
	var cells []string
	for i, v := range figures {
		rivals := slices.DeleteFunc(slices.Concat(figures[:i], figures[i+1:]), func(v float64) bool { return v == 0 })
		switch cell := humanize.Commaf(round(v)); {
		case v == 0:
			cells = append(cells, "–")
		case len(rivals) > 0 && (higherIsBetter && v > clearLead*slices.Max(rivals) || !higherIsBetter && v*clearLead < slices.Min(rivals)):
			cells = append(cells, "**"+cell+"**")
		default:
			cells = append(cells, cell)
		}
	}
	return cells
}

// excerpt derives the table for README.md from the result of publishedTable.
func excerpt(table string) string {
	machine, _, _ := strings.Cut(table, "\n")
	text := machine + "\n\n" + publishedHead
	for line := range strings.Lines(table) {
		if slices.ContainsFunc(published, func(r publishedRow) bool { return r.headline && strings.HasPrefix(line, "| "+r.label+" |") }) {
			text += line
		}
	}
	return text
}

// rewrite replaces the tables in the manual.
func (s *suite) rewrite() error {
	table, err := s.publishedTable()
	if err != nil {
		return err
	}
	for file, table := range map[string]string{"README.md": excerpt(table), benchmarksPage: table} {
		head, _, tail, err := readTable(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(head+tableBegin+table+tableEnd+tail), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// readTable returns the text of a file before, between and after the table's markers.
func readTable(file string) (head, table, tail string, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", "", "", err
	}
	head, rest, _ := strings.Cut(string(text), tableBegin)
	table, tail, ok := strings.Cut(rest, tableEnd)
	if !ok {
		err = fmt.Errorf("%s: cannot find the markers %q and %q", file, strings.TrimSpace(tableBegin), strings.TrimSpace(tableEnd))
	}
	return head, table, tail, err
}
