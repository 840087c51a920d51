package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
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
	// clearLead is the factor by which a result must beat all others to be shown as the winner, even at the unfavorable
	// end of the confidence interval. The interval does not cover differences between runs.
	clearLead = 1.05
	// wideRange is the factor between the highest and the lowest round from which a figure is shown with its range.
	wideRange = 3
)

// publishedRow is a row of the manual's table.
type publishedRow struct {
	label       string // The row is a heading if it has nothing else.
	part, bench string
	units       []string // The units of the figures in each cell.
	server      string   // The name of seqd in the benchmark.
	headline    bool     // README.md shows the row too, unless one of its figures has a range.
}

var (
	rateCell, cpuCell, p99Cell = []string{rateUnit}, []string{cpuUnit}, []string{p99Unit}
	p50Cell, latencyCell       = []string{p50Unit}, []string{p50Unit, p99Unit}
)

var published = []publishedRow{
	{label: "*Reserved values*"},
	{"values/s, 32 clients", "prepared", "Prepared32", rateCell, seqdDisk, true},
	{"CPU µs per value", "prepared", "Prepared32", cpuCell, seqdDisk, false},
	{"values/s, pipelined", "pipelined", "Pipelined100", rateCell, seqdDisk, true},
	{"p99 µs, one client", "latency", "Latency1", p99Cell, seqdDisk, false},
	{"p99 µs, beside a heavy query", "beside", "BesideCatalog", p99Cell, seqdDisk, true},
	{"p99.9 µs, beside a heavy query", "beside", "BesideCatalog", []string{p999Unit}, seqdDisk, false},
	{"p99 µs, beside large strings", "beside", "BesideGarbage", p99Cell, seqdDisk, false},
	{"values/s, follower", "follower", "By32", rateCell, followerName, false},
	{label: "*A counter for each of 10,000 tenants*"},
	{"values/s, a sequence per tenant", "tenants", "Tenants32", rateCell, seqdDisk, false},
	{label: "*Durable values*"},
	{"committed values/s", "durable", "Committed32", rateCell, seqdDisk, false},
	{"committed values/s, one client", "durable", "Committed1", rateCell, seqdDisk, false},
	{"per-key IDs/s, durable", "durable", "ExistingKeys32", rateCell, seqdDisk, true},
	{"CPU µs per per-key ID", "durable", "ExistingKeys32", cpuCell, seqdDisk, false},
	{"per-key IDs/s, pipelined", "durable", "PipelinedKeys100", rateCell, seqdDisk, false},
	{"gapless numbers/s, one key", "keys", "Requests32", rateCell, seqdDisk, false},
	{label: "*Tables and connections*"},
	{"table row updates/s", "rows", "OwnRows32", rateCell, seqdDisk, true},
	{"new connections/s", "connect", "Connect", rateCell, seqdDisk, false},
	{"KiB per idle connection", "idle", "Idle", []string{bytesUnit}, seqdDisk, false},
	{label: "*An application's tests, without a disk: p50 µs*"},
	{"migrate 60 tables", "tests", "TestsMigrate", p50Cell, seqdDisk, false},
	{"a test that rolls back", "tests", "TestsRollback", p50Cell, seqdDisk, false},
	{"… with named statements", "tests", "TestsRollbackNamed", p50Cell, seqdDisk, false},
	{"a test that truncates", "tests", "TestsTruncate", p50Cell, seqdDisk, false},
	{"a test in a new database", "tests", "TestsNewDatabase", p50Cell, seqdDisk, false},
	{label: "*Mock disk: p50 / p99 µs*"},
	{"nextval, 100/s", "realistic", "SlowNextval100", latencyCell, seqdDisk, false},
	{"keys, 2,000/s", "realistic", "SlowKeys2000", latencyCell, seqdDisk, false},
	{label: "*Three nodes, mock disk and network: p50 / p99 µs*"},
	{"keys, 500/s", "replicated", "ReplicatedKeys500", latencyCell, seqdDisk, false},
	{"nextval, follower, 2,000/s", "replicated", "ReplicatedFollower2000", latencyCell, seqdDisk, false},
	{label: "*The same nodes: throughput*"},
	{"per-key IDs/s, one client", "replicated", "ReplicatedKeys1", rateCell, seqdDisk, false},
	{"per-key IDs/s, three nodes, 1 ms delays", "replicated", "ReplicatedKeys32", rateCell, seqdDisk, true},
}

// skips reports whether a benchmark is left out, because only the manual's rows are wanted.
func (s *suite) skips(bench string) bool {
	return s.manualOnly && !slices.ContainsFunc(published, func(r publishedRow) bool { return r.bench == bench })
}

func isPublished(p part) bool {
	return slices.ContainsFunc(published, func(r publishedRow) bool { return r.part == p.name })
}

const publishedHead = "| | seqd | PostgreSQL | Redis | etcd |\n|---|--:|--:|--:|--:|\n"

// publishedTable returns the table for benchmarksPage, with the conditions of the run.
func (s *suite) publishedTable() (string, error) {
	var text strings.Builder
	text.WriteString(s.conditions() + "\n\n" + publishedHead)
	for _, r := range published {
		if r.bench == "" {
			text.WriteString("| " + r.label + " |||||\n")
			continue
		}

		m := s.results[r.bench]
		if !m.has(r.server, r.units[0]) {
			return "", fmt.Errorf("cannot update the manual, because %q was not measured; use BENCH=%s",
				r.label, manualParts)
		}

		text.WriteString("| " + r.label + " | " +
			strings.Join(cellsOf(m, []string{r.server, postgres, redisIn(m), etcd}, r.units), " | ") + " |\n")
	}

	return text.String(), nil
}

// cellsOf formats the figures of the servers, and emphasizes clear winners. It marks the first cell with a dagger
// if the row compares servers without a confidence interval.
func cellsOf(m samples, servers, units []string) (cells []string) {
	for _, server := range servers {
		var figures []string
		for _, unit := range units {
			if !m.has(server, unit) {
				continue
			}

			figure := printed(m.of(server, unit))
			if leads(m, server, servers, unit) {
				figure = "**" + figure + "**"
			}

			figures = append(figures, figure+rangeOf(m[server][unit].rounds))
		}

		cells = append(cells, cmp.Or(strings.Join(figures, " / "), "–"))
	}

	if slices.ContainsFunc(servers[1:], func(rival string) bool {
		return m.has(rival, units[0]) && !m.ratio(servers[0], rival, units[0]).Bounded()
	}) {
		cells[0] += "†"
	}

	return cells
}

// printed formats a figure for the manual.
func printed(v float64) string { return humanize.Commaf(round(v)) }

// rangeOf returns the lowest and the highest round in parentheses if the rounds vary several-fold, and otherwise "".
func rangeOf(rounds []float64) string {
	lowest := slices.Min(rounds)
	highest := slices.Max(rounds)
	if highest == 0 || highest < wideRange*lowest {
		return ""
	}

	return " (" + printed(lowest) + " to " + printed(highest) + ")"
}

// leads reports whether a server has rivals in a row, and a clear lead over each. Its overall figure must be better
// too, because a single slow round can dominate a percentile without moving the interval.
func leads(m samples, server string, row []string, unit string) (hasRival bool) {
	for _, rival := range row {
		if rival == server || !m.has(rival, unit) {
			continue
		}

		larger := rival
		smaller := server
		if unit == rateUnit {
			larger = server
			smaller = rival
		}
		if m.ratio(larger, smaller, unit).Low <= clearLead || m.of(larger, unit) <= m.of(smaller, unit) {
			return false
		}

		hasRival = true
	}

	return hasRival
}

// excerpt derives the table for README.md from the result of publishedTable.
func excerpt(table string) string {
	machine, _, _ := strings.Cut(table, "\n")
	var rows strings.Builder
	for line := range strings.Lines(table) {
		isSteadyHeadline := func(r publishedRow) bool {
			figures, found := strings.CutPrefix(line, "| "+r.label+" |")
			return found && r.headline && !strings.Contains(figures, "(")
		}

		if slices.ContainsFunc(published, isSteadyHeadline) {
			rows.WriteString(line)
		}
	}

	text := publishedHead + rows.String()
	if strings.Count(rows.String(), " – |\n") == strings.Count(rows.String(), "\n") { // No row with etcd is steady.
		text = lastCell.ReplaceAllString(text, "")
	}
	return machine + "\n\n" + text
}

var lastCell = regexp.MustCompile(`(?m)[^|\n]*\|$`)

// rewrite replaces the tables in the manual.
func (s *suite) rewrite() error {
	if s.incomplete {
		return errors.New("cannot update the manual, because a part or a server was omitted; see the notes below the table")
	}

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
		err = fmt.Errorf("%s: cannot find the markers %q and %q",
			file, strings.TrimSpace(tableBegin), strings.TrimSpace(tableEnd))
	}

	return head, table, tail, err
}
