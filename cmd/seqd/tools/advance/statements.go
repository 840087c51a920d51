package advance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// If a doubt cannot be removed, the operator resumes the sequence with a skip. This file writes those statements. They
// have placeholders instead of the numbers, because only the operator knows how far a sequence may have been used.
//
// Invariant: only a run that has advanced every job prints them. After a dry run or a failure, they would resume
// sequences that are behind the stored IDs. For the same reason, a statement affects only the sequences of its own
// database that such a run has left suspended, so it does nothing if it runs twice. It also does nothing after a later
// restore, unless that backup was taken between the run and the statement, and thus includes the run's notes.

// Statement is a statement that resumes doubted sequences.
type Statement struct {
	Database  string `json:"database"`
	SQL       string `json:"sql"`
	SkipsKeys bool   `json:"skips_keys,omitempty"` // whether it has the placeholder K

	skipsCounters bool // whether it has the placeholder N
}

// resumption says how a statement resumes one sequence.
type resumption struct {
	*definition
	skipsCounter bool   // whether the ordinary counter skips N values, and the margin
	margin       uint64 // rounded down to a power of ten, unless it is the value of --margin
	valuesLeft   uint64 // of the ordinary counter
	skipsKeys    bool   // whether the keys skip K values
}

// resumptions returns the doubted sequences, in the order of the file.
func (r *run) resumptions() (all []*resumption) {
	bySequence := map[*definition]*resumption{}
	for _, j := range r.jobs {
		d := j.result().sequence
		if d == nil || !d.ledger.doubted {
			continue
		}

		x := bySequence[d]
		if x == nil {
			x = &resumption{definition: d}
			bySequence[d] = x
			all = append(all, x)
		}

		switch j := j.(type) {
		case *ordinaryJob:
			at := j.predict()
			if d.ValuesLeft(at) <= 1 { // seqd.resume rejects a skip to the limit.
				continue
			}

			x.skipsCounter = true
			x.valuesLeft = j.valuesLeft(at)
			x.margin = j.margin(at)
			if r.Margin == nil || x.margin < *r.Margin {
				x.margin = powerOfTenUpTo(x.margin) // Sequences with similar ranges can then share a line.
			}
		case *keysJob:
			x.skipsKeys = j.needsSkip
		}
	}

	return all
}

// powerOfTenUpTo returns the largest power of ten that does not exceed n, or 0.
func powerOfTenUpTo(n uint64) uint64 {
	power := min(n, 1)
	for ; n >= 10; n /= 10 {
		power *= 10
	}
	return power
}

// statements returns one statement for each database, and a second one if the keys of a sequence need a skip.
func statements(all []*resumption) (list []Statement) {
	byDatabase := map[string][]*resumption{}
	for _, x := range all {
		byDatabase[x.database] = append(byDatabase[x.database], x)
	}

	for _, database := range slices.Sorted(maps.Keys(byDatabase)) {
		for _, skipsKeys := range []bool{false, true} {
			isOther := func(x *resumption) bool { return x.skipsKeys != skipsKeys }
			if part := slices.DeleteFunc(slices.Clone(byDatabase[database]), isOther); len(part) > 0 {
				list = append(list, statement(part))
			}
		}
	}

	return list
}

// statement returns the statement for sequences that agree in their database and in skipsKeys.
func statement(all []*resumption) Statement {
	s := Statement{Database: all[0].database, SkipsKeys: all[0].skipsKeys}

	slices.SortStableFunc(all, func(a, b *resumption) int {
		return compareLines(b, a)
	})

	var branches []string
	for len(all) > 0 {
		n := 1
		for n < len(all) && compareLines(all[n], all[0]) == 0 {
			n++
		}

		s.skipsCounters = s.skipsCounters || all[0].skipsCounter
		branches = append(branches, branch(all[:n]))
		all = all[n:]
	}

	keySkip := "0"
	if s.SkipsKeys {
		keySkip = "K"
	}

	s.SQL = fmt.Sprintf("SELECT count(seqd.resume(sequence, skip, key_skip => %s)) AS resumed FROM (\n  %s\n"+
		") s (skip, sequence) WHERE current_database() = %s AND seqd.doubts(sequence) LIKE '%s%%';",
		keySkip, strings.Join(branches, "\n  UNION ALL "), pgsql.Literal(s.Database), advanced)
	return s
}

// ampleRoom is the number of values that must remain for a counter to get the whole default margin.
const ampleRoom = defaultMargin * marginShare

// compareLines orders sequences by their room and their margin. It returns 0 for those that can share an N.
func compareLines(a, b *resumption) int {
	room := func(x *resumption) uint64 { return powerOfTenUpTo(min(x.valuesLeft, ampleRoom)) }
	return cmp.Or(cmp.Compare(room(a), room(b)), cmp.Compare(a.margin, b.margin), strings.Compare(a.skip(), b.skip()))
}

// skip returns the expression for the skip of the ordinary counter.
func (x *resumption) skip() string {
	switch {
	case !x.skipsCounter:
		return "0"
	case x.margin == 0:
		return "N"
	}

	return fmt.Sprintf("N + %d", x.margin)
}

// lineWidth is the width at which a list of names is wrapped, in bytes. A terminal truncates very long lines.
const lineWidth = 100

// branch returns a query for sequences that have the same skip.
func branch(all []*resumption) string {
	var lines []string
	fewest := all[0].valuesLeft
	for _, x := range all {
		fewest = min(fewest, x.valuesLeft)
		name := pgsql.Regclass(x.schema, x.name).String()
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(name) < lineWidth {
			lines[last] += ", " + name
		} else {
			lines = append(lines, name)
		}
	}

	names := strings.Join(lines, ",\n    ")
	if len(lines) > 1 {
		names = "\n    " + names
	}

	text := fmt.Sprintf("SELECT %s, unnest(ARRAY[%s]::regclass[])", all[0].skip(), names)
	if all[0].skipsCounter && fewest < ampleRoom {
		text += " -- There is room for only " + phrase.GroupedCount(int64(fewest), "value") + "."
	}

	return text
}

// nextSteps returns the end of the output of a run that has doubts.
func (r *Report) nextSteps() string {
	if !r.Complete() || r.DryRun || !r.hasDoubts() {
		return ""
	}

	var b strings.Builder
	b.WriteString("\nIf you can remove the cause of a warning, do so, and run the command again.\n")
	if len(r.Statements) > 0 {
		b.WriteString("Otherwise resume the sequences yourself. " + r.explainSkips())
	}

	for _, s := range r.Statements {
		fmt.Fprintf(&b, "\nIn database %s, run:\n\n%s", pgsql.Identifier(s.Database), indent(s.SQL))
	}

	holdsRows := slices.ContainsFunc(r.Results, (*Result).holdsRows)
	if holdsRows {
		b.WriteString("\nIf a counter in a row may be too low, raise it with UPDATE, as a superuser.\n")
	}

	listsAll := len(r.unlisted)+len(r.unlistedTables) == 0
	switch {
	case r.resume && !r.HoldRemains:
		// The statements are the last step.
	case r.resume && listsAll && (holdsRows || r.command == ""):
		// Another run would have the same doubts about rows, or cannot read the file again.
		b.WriteString("\nThen end the hold:\n\n" + indent("SELECT seqd.end_hold();"))
	case r.command == "":
		b.WriteString("\nThen run the command again, with --resume.\n")
	case r.HoldRemains && listsAll && !holdsRows:
		b.WriteString("\nThen end the hold:\n\n" + indent(r.command))
	default:
		b.WriteString("\nThen continue:\n\n" + indent(r.command))
	}

	return b.String()
}

// explainSkips returns the lines that say how to complete the statements.
func (r *Report) explainSkips() string {
	var text strings.Builder
	text.WriteString("seqd cannot check that this is safe.\n")
	skipsCounters := slices.ContainsFunc(r.Statements, func(s Statement) bool { return s.skipsCounters })
	skipsKeys := slices.ContainsFunc(r.Statements, func(s Statement) bool { return s.SkipsKeys })
	if skipsCounters {
		text.WriteString("Replace each N with more values than any sequence beside it can have returned since the data was saved, " +
			"or with 0 if they were not used.\n")
	}
	if skipsKeys {
		text.WriteString("Replace K with more values than the busiest key can have returned since the data was saved, " +
			"which leaves a gap in every key, or with 0 if no key was used or you have moved them already.\n")
	}
	if skipsCounters || skipsKeys {
		text.WriteString("Skipped values count as returned. If you have restored this data before, add what was skipped then.\n" +
			"After a failed load of a dump, count every value that its source has ever returned.\n")
	}

	for _, kind := range []struct{ name, advice string }{
		{counterKeys, "The keys of %s skip nothing. If one that is still in use may have later numbers, " +
			"first call seqd.resume_keys with a skip.\n"},
		{gaplessKeys, "The gapless numbers of %s skip nothing. If a key that is still in use may have later numbers, " +
			"first insert its last one into sequence_keys.\n"},
	} {
		var labels []string
		for _, result := range r.Results {
			if result.Kind == kind.name && result.isDoubted() && !result.needsSkip {
				labels = append(labels, result.label)
			}
		}
		if labels != nil {
			fmt.Fprintf(&text, kind.advice, phrase.List(labels, ", "))
		}
	}

	return text.String()
}

// indent formats text that the operator copies.
func indent(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") + "\n" }
