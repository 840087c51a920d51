package operator

import (
	"fmt"
	"slices"
	"strings"
)

// changeAll applies a change to every sequence of the home database and of one other. seqd rejects many changes, but
// the step would test nothing if it rejected all of them.
func (w *world) changeAll(change func(about subject) error) {
	var last error
	accepted := 0
	for _, db := range slices.Compact([]*database{w.home(), pick(w, w.databases)}) {
		for _, k := range db.kinds() {
			last = change(subject{db, k})
			if last == nil {
				accepted++
			}
			w.useSequence(subject{db, k})
		}
	}

	if accepted == 0 {
		w.giveUp(subject{}, "seqd rejected every change, the last one with: %v", last)
	}
}

// optionChange returns a statement that changes a random option.
func (w *world) optionChange(k *kind) string {
	labels := []string{"", "audit=blocks", "order=node", "order=strict", "order=node offline=2s", "retain=30d"}
	if !k.keyed { // A sequence with this option cannot have keys.
		labels = append(labels, "values=time", "values=time epoch=2025-06-01", "values=plain")
	}

	label := pick(w, labels)
	switch {
	case w.oneIn(3):
		return k.setLabel(label)
	case label == "":
		names := pick(w, []string{"order, offline", "values", "audit"})
		return fmt.Sprintf("ALTER SEQUENCE %s RESET (%s)", k.sequence(), names)
	}

	return fmt.Sprintf("ALTER SEQUENCE %s SET %s", k.sequence(), optionList(label))
}

// changeOptions changes an option. If the options define the sequence's kind, it then changes them back.
func (w *world) changeOptions() {
	w.changeAll(func(about subject) error {
		err := w.try(about, w.optionChange(about.kind))
		about.db.lineages[about.kind].sampled = false

		if k := about.kind; k.label != "" {
			w.useSequence(about)
			if err := w.try(about, k.setLabel(k.label)); err != nil && about.db == w.home() && k.simple() {
				w.giveUp(about, "the label cannot be set again: %v", err)
			}
		}

		return err
	})
}

// rollBackOptions gets IDs in a transaction that changes an option and rolls back. These IDs must not be repeated.
func (w *world) rollBackOptions() {
	w.changeAll(func(about subject) error {
		_, err := w.call(about, rolledBack(w.optionChange(about.kind), w.statement(about)))
		return err
	})
}

func rolledBack(statements ...string) string {
	return "BEGIN; " + strings.Join(statements, "; ") + "; ROLLBACK"
}

// alteration returns statements that change a sequence and do not ask for repetition.
func (w *world) alteration(k *kind) string {
	name := strings.TrimPrefix(k.sequence(), "app.")
	return fmt.Sprintf(pick(w, []string{
		"ALTER SEQUENCE %s INCREMENT 1",
		"ALTER SEQUENCE %s INCREMENT 3",
		"ALTER SEQUENCE %s AS bigint NO CYCLE",
		"ALTER SEQUENCE %s RENAME TO renamed; ALTER SEQUENCE app.renamed RENAME TO " + name,
		"ALTER SEQUENCE %s CACHE 7",
		"ALTER SEQUENCE %s MAXVALUE 9000000000000000000",
		"SELECT seqd.advance('%s', 100)",
	}), k.sequence())
}

func (w *world) alter() {
	w.changeAll(func(about subject) error {
		if about.kind.shuffled() && w.oneIn(3) {
			w.moveToNewRange(about)
			return nil
		}
		return w.try(about, w.alteration(about.kind))
	})
}

// rollBackAlter rolls back an ALTER SEQUENCE. As in PostgreSQL, the sequence may repeat the values of that
// transaction, so they are not recorded. It must not repeat any others.
func (w *world) rollBackAlter() {
	w.changeAll(func(about subject) error {
		sql := w.alteration(about.kind)
		if w.oneIn(3) {
			sql = fmt.Sprintf("ALTER SEQUENCE %s RESTART", about.kind.sequence())
		}
		return w.try(about, rolledBack(sql, w.statement(about)))
	})
}

// moveToNewRange restarts a shuffled sequence in a range that no sequence has used.
func (w *world) moveToNewRange(about subject) {
	w.ranges++
	w.moveToRange(about, w.ranges)
}

func (w *world) moveToRange(about subject, n int) {
	l := about.db.lineages[about.kind]
	l.sampled = false
	l.lastRange = n
	w.exec(about, fmt.Sprintf("ALTER SEQUENCE %s %s RESTART", about.kind.sequence(), rangeClauses(n)))
}
