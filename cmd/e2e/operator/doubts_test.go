package operator

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"seqd/cmd/e2e/harness/must"
)

// chooseUnstored sometimes selects held sequences whose IDs no table stores: one with keys, and one without.
func (w *world) chooseUnstored() {
	for _, about := range w.subjects() {
		isCandidate := about.db == w.home() && (about.kind.name == "plain" || about.kind.name == "keyed")
		if isCandidate && (w.short() || w.oneIn(3)) && about.lineage().held {
			w.unstored = append(w.unstored, about)
		}
	}
}

// mustBeDoubted reports whether seqd advance reads no ID of a held sequence.
func (w *world) mustBeDoubted(about subject) bool {
	l := about.lineage()
	return l.held && (slices.Contains(w.unstored, about) || len(l.received) == 0)
}

// mayBeDoubted reports whether earlier steps can have left another cause for a doubt. A copy can have keys that its
// lineage lacks, and a forgotten request or a skip leaves a gap.
func (w *world) mayBeDoubted(about subject) bool {
	l := about.lineage()
	if !w.isGapless(about) {
		return l.spoiled || (about.kind.keyed && about.db != w.home())
	}

	documents := map[string]bool{}
	for i := range l.received {
		documents[fmt.Sprint(i.key, l.requests[i])] = true
	}

	var numbers int64
	for _, highest := range l.highest() {
		numbers += highest
	}

	return l.spoiled || numbers != int64(len(documents))
}

var resetRetain = regexp.MustCompile(`^(\S+): .*Otherwise run: (ALTER SEQUENCE .* RESET \(retain\));`)

// removeCauses follows the warnings about an option that an earlier step has set, and reports whether there were any.
func (w *world) removeCauses(listed []subject, report advanceReport) (removed bool) {
	for _, warning := range report.Warnings {
		if match := resetRetain.FindStringSubmatch(warning); match != nil {
			w.exec(listed[slices.IndexFunc(listed, func(s subject) bool { return s.label() == match[1] })], match[2])
			removed = true
		}
	}
	return removed
}

// resumeListed runs seqd advance, checks which of the listed sequences it leaves suspended, and follows the statements
// that it prints.
func (w *world) resumeListed(listed []subject, flags []string) {
	report := w.runAdvance(oneIfSuspended, hasNotFailed, flags...)
	if w.removeCauses(listed, report) {
		report = w.runAdvance(oneIfSuspended, hasNotFailed, flags...)
	}

	for _, about := range listed {
		isDoubted := slices.Contains(report.Suspended, about.label())
		if isDoubted != w.mustBeDoubted(about) && !(isDoubted && w.mayBeDoubted(about)) {
			w.giveUp(about, "seqd advance leaves %q suspended, and warns %q", report.Suspended, report.Warnings)
		}
		if isDoubted {
			w.useSequence(about) // It is still held.
		} else {
			w.setHeld(false, []subject{about})
		}
	}

	if len(report.Statements) > 0 && w.oneIn(2) {
		w.sometimesCrash()
		if again := w.runAdvance(1, hasNotFailed, flags...); !slices.Equal(again.Suspended, report.Suspended) {
			w.giveUp(subject{}, "a second run leaves %q suspended, instead of %q", again.Suspended, report.Suspended)
		}
	}

	for _, s := range report.Statements {
		db := w.databases[slices.IndexFunc(w.databases, func(db *database) bool { return db.name == s.Database })]
		w.exec(subject{db: db}, w.complete(s.SQL, db))
	}

	w.setHeld(false, listed)
}

var (
	counterSkip = regexp.MustCompile(`\bN\b`)
	keySkip     = regexp.MustCompile(`\bK\b`)
)

// complete replaces the placeholders of a printed statement with the smallest numbers that prevent a repeat.
func (w *world) complete(statement string, db *database) string {
	const union = "UNION ALL"
	branches := strings.Split(statement, union)
	var keys int64

	for i, branch := range branches {
		var values int64
		for _, about := range w.unstored {
			l := about.lineage()
			switch {
			case about.db != db || !strings.Contains(branch, "'"+about.kind.sequence()+"'"):
			case about.kind.keyed: // A key has not used more values than its highest one.
				keys = slices.Max(append(slices.Collect(maps.Values(l.highest())), keys))
				l.hasKeyOffset = true
			default:
				values = max(values, l.highest()[0]-w.lastValue(about))
			}
		}

		branches[i] = counterSkip.ReplaceAllString(branch, fmt.Sprint(values))
	}

	return keySkip.ReplaceAllString(strings.Join(branches, union), fmt.Sprint(keys))
}

func (w *world) lastValue(about subject) int64 {
	rows, err := w.retry(w.leader(), about.db.name, "SELECT last_value FROM "+about.kind.sequence())
	must.OK(w.t, err)
	value, err := strconv.ParseInt(string(rows[0][0]), 10, 64)
	must.OK(w.t, err)
	return value
}
