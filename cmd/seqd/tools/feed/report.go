package feed

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
	"unicode"

	"seqd/cmd/seqd/tools/pginspect"
)

// Line is the status of one sequence.
type Line struct {
	Database  string
	Sequence  string
	Fed       bool
	Block     pginspect.Block
	Left      uint64        // Number of values left until MAXVALUE, or MINVALUE if the sequence descends.
	Lasts     time.Duration // Estimated time until then.
	LeftAlone string        // Why seqd feed deliberately does not manage the sequence; "" if there is no such reason.
	Problem   string        // Why the sequence did not get a block that it needs, or "".
}

func (m *member) line() Line {
	l := Line{Database: m.db.name, Sequence: m.s.String(), Left: m.left(), LeftAlone: m.leftAlone}
	if m.s.Note != nil {
		l.Fed = true
		l.Block = m.s.Note.Block
	}
	if a := m.assigned; a != nil {
		l.Fed = true
		l.Block = m.direction().block(a.block)
		l.Left = distance(max(a.block.first-1, position(m.s)), a.block.last) / stride(m.s)
	}
	if err := m.failure(); err != nil {
		l.Problem = err.Error()
	}

	l.Lasts = m.rate.lasts(l.Left)
	return l
}

// failure returns the reason why the sequence's values may run out or may not be unique, or nil.
func (m *member) failure() error {
	switch {
	case m.problem != nil:
		return m.problem
	case m.leftAlone != "":
		return m.unmanagedOverlap()
	}

	return m.unchecked
}

// failure returns an error that summarizes everything that went wrong in the poll, or nil.
func (p *poll) failure() error {
	errs := []error{p.sourceErr, p.unmatched}
	unavailable := 0
	failed := 0
	fed := 0
	for _, t := range p.targets {
		if t.latest == nil {
			unavailable++
		}
	}

	for _, m := range p.members {
		if m.failure() != nil {
			failed++
		}
		if m.s.Note != nil || m.assigned != nil {
			fed++
		}
	}

	if unavailable > 0 {
		errs = append(errs, fmt.Errorf("%d of %d databases could not be read; see the messages above",
			unavailable, len(p.targets)))
	}
	if failed > 0 {
		errs = append(errs,
			fmt.Errorf("%d of %d sequences could not get or verify a block of values; see the messages above",
				failed, len(p.members)))
	}

	err := errors.Join(errs...)
	if err != nil || fed > 0 || slices.ContainsFunc(p.members, (*member).pending) || len(p.members) == 0 {
		return err
	}

	return errors.New("seqd feed manages no sequence, because it skipped all of them; see the messages above")
}

// announce logs the new blocks of values. It also logs any duplicate values that the sequences may have returned
// earlier. It is safe for concurrent use.
func (f *Feeder) announce(done []assignment) {
	for _, a := range done {
		m := a.member
		b := a.member.direction().block(a.block)
		f.Log.Info("assigned block of values to sequence",
			"database", m.db.name, "sequence", m.s.SQL(), "first", b.First, "last", b.Last, "reason", m.need)
		if distance(a.block.first, a.block.last) < widthOf(m.s, m.size)-1 {
			f.Log.Warn("assigned fewer values than wanted, because the sequence is near its limit",
				"database", m.db.name, "sequence", m.s.SQL(), "wanted_values", m.size)
		}

		a.logRejections(f.Log)
		u := m.untrusted
		if u != nil && m.direction().convert(u.Value) >= a.block.first &&
			m.direction().convert(u.Value) <= a.block.last {
			f.collisions.Add(1)
			f.Log.Error("block contains an ID that a table already holds",
				"database", m.db.name, "sequence", m.s.SQL(), "detail", untrustedText(u))
		}
		if !m.foreign {
			continue
		}

		for _, text := range m.group.duplicates(m) {
			f.overlaps.Add(1)
			f.metrics.duplicates.Inc()
			f.metrics.overlapped.SetToCurrentTime()
			f.Log.Error("possible duplicate values", "detail", text,
				"hint", "Compare the rows that have these IDs in both databases, and renumber any duplicates.")
		}

		for _, both := range m.group.blocksElsewhere(m) {
			f.metrics.overlapped.SetToCurrentTime()
			f.Log.Warn("possible duplicate IDs: sequence has used values that are assigned to a database not listed in --to",
				"database", m.db.name, "sequence", m.s.SQL(),
				"values", m.direction().format(both),
				"hint", "Add the missing database to --to and run seqd feed now. Then check whether both databases have rows with IDs in the range that this message shows.")
		}
	}
}

// report logs what has changed since the previous poll, and updates the metrics and the terminal.
func (f *Feeder) report(p *poll) {
	f.reportServers(p)
	lines := make([]Line, len(p.members))
	short := false
	for i, m := range p.members {
		lines[i] = m.line()
		f.logVerdict(m, lines[i])
		short = f.endsTooSoon(m, lines[i]) || short
		if m.leftAlone != "" && m.unmanagedOverlap() != nil {
			f.metrics.overlapped.SetToCurrentTime()
		}
	}

	f.metrics.set(p, lines, short)
	if f.Show != nil {
		slices.SortStableFunc(lines, func(a, b Line) int { return cmp.Compare(a.Lasts, b.Lasts) })
		f.Show(lines)
	}
}

// endsTooSoon reports whether the sequence's remaining values last for less than a tenth of f.Ahead, and logs when that
// begins. A block is replaced when a fifth is left, so this means that the block is too small or cannot be replaced.
func (f *Feeder) endsTooSoon(m *member, l Line) bool {
	short := l.Fed && m.s.Read && l.Lasts < f.Ahead/10
	if short && !m.history.short {
		f.Log.Warn("block of values would not last through an outage", "database", l.Database, "sequence", l.Sequence,
			"values_left", l.Left, "time_left", formatTimeLeft(l.Lasts), "ahead", f.Ahead,
			"hint", "By default, a block holds at most a thousandth of the sequence's range. Change the sequence and its columns to bigint, raise --block, or lower --ahead.")
	}

	m.history.short = short
	return short
}

// reportOverlaps logs each overlap when it is first found, and updates the metric for the alert.
func (f *Feeder) reportOverlaps(p *poll) {
	for _, m := range p.members {
		o := m.overlap
		text := ""
		if o != nil {
			text = withoutDigits(o.detail)
			f.metrics.overlapped.SetToCurrentTime()
		}

		switch {
		case o == nil || text == m.history.overlap:
		case o.unused:
			f.Log.Warn("copied sequence needs its own range",
				"detail", o.detail, "hint", "Do not write to the copy until it has a new block of values.")
		default:
			f.overlaps.Add(1)
			f.Log.Error("overlapping ranges", "detail", o.detail,
				"hint", "seqd feed moves the sequences to separate ranges if it can. If both databases were written to meanwhile, compare their rows and renumber any duplicates.")
		}

		m.history.overlap = text
	}
}

// logAsides warns about the columns and rows that do not count for the sequence.
func logAsides(log *slog.Logger, m *member) {
	for _, text := range m.asides {
		log.Warn("column needs attention", "database", m.db.name, "sequence", m.s.SQL(), "detail", text)
	}
}

// reportServers logs the failures that affect more than one sequence, such as an unreachable server. It logs each
// failure when it begins and when it ends.
func (f *Feeder) reportServers(p *poll) {
	logChange := func(about string, err error, failed, recovered string) {
		text := ""
		if err != nil {
			text = err.Error()
		}

		switch {
		case f.logged[about] == withoutDigits(text):
		case err != nil:
			f.Log.Warn(failed, "error", text)
		default:
			f.Log.Info(recovered)
		}

		f.logged[about] = withoutDigits(text)
	}

	for i, t := range p.targets {
		logChange(fmt.Sprint(i), t.err, "skipping database", "database is available again")
	}

	if f.running { // Once and DryRun return these errors instead of logging them.
		logChange("source", p.sourceErr, "seqd is unavailable; databases continue with their current blocks of values",
			"seqd is available again")
		logChange("patterns", p.unmatched, "pattern matches no sequence", "all patterns match")
	}
}

// logVerdict logs why a sequence gets no block of values. A deliberate exclusion is logged once. An error is logged
// repeatedly, at shorter intervals as the sequence runs out of values.
func (f *Feeder) logVerdict(m *member, l Line) {
	h := m.history
	text := withoutDigits(l.Problem + l.LeftAlone)

	due := l.Problem != "" && time.Since(h.loggedAt) > min(max(l.Lasts/10, time.Minute), 24*time.Hour)
	if text == h.logged && !due {
		return
	}

	h.logged = text
	h.loggedAt = time.Now()

	switch {
	case errors.Is(m.problem, errHeldBack):
		f.Log.Info("sequence is unchanged", "database", l.Database, "sequence", l.Sequence, "reason", l.Problem)
	case l.Problem != "" && m.problem == nil:
		f.Log.Error("cannot keep the values of sequence unique",
			"database", l.Database, "sequence", l.Sequence, "error", l.Problem)
	case l.Problem != "" && l.Fed:
		f.Log.Warn("cannot assign a block of values to sequence", "database", l.Database, "sequence", l.Sequence,
			"values_left", l.Left, "time_left", formatTimeLeft(l.Lasts), "error", l.Problem)
	case l.Problem != "":
		f.Log.Warn("cannot start managing sequence", "database", l.Database, "sequence", l.Sequence, "error", l.Problem)
	case l.LeftAlone != "" && f.exclusion(m) == "": // The user has not asked for this, and may rely on unique values.
		f.Log.Warn("leaving sequence alone", "database", l.Database, "sequence", l.Sequence, "reason", l.LeftAlone,
			"risk", "other databases can return the same values")
	case l.LeftAlone != "":
		f.Log.Info("leaving sequence alone", "database", l.Database, "sequence", l.Sequence, "reason", l.LeftAlone)
	}
}

// withoutDigits removes the numbers from a message, so that a growing age or position does not make it count as new.
func withoutDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, text)
}
