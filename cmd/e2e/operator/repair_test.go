package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"seqd/cmd/e2e/harness/must"
)

// repair resumes the sequences that do not serve, after moving them past the IDs that the application has stored.
// They must serve afterward.
func (w *world) repair(databases ...*database) {
	for _, db := range databases {
		for _, k := range db.kinds() {
			if l := db.lineages[k]; !l.mustServe && !l.spoiled {
				w.resume(subject{db, k}, w.oneIn(4))
				w.tally.of(k).resumed++
				w.useSequence(subject{db, k})
			}
		}
	}
}

// resume moves a sequence past its lineage, and resumes it if it is suspended. With bySkip, it passes a number of
// values to skip instead of loading each key.
func (w *world) resume(about subject, bySkip bool) {
	l := about.db.lineages[about.kind]
	sequence := about.kind.sequence()
	highest := l.highest()
	function := "seqd.resume"
	skip := ""
	if about.kind.keyed && w.oneIn(4) && !l.held {
		function = "seqd.resume_keys"
	}

	switch {
	case about.kind.shuffled():
		w.moveToNewRange(about)
		if l.held { // A RESTART can also move a sequence back, so it is no evidence.
			skip = ", skip => 0"
		}
	case len(highest) == 0:
		skip = ", skip => 0"
	case !about.kind.keyed:
		w.advance(about)
	case bySkip: // A key has not used more values than its highest one.
		skip = fmt.Sprint(", skip => ", slices.Max(slices.Collect(maps.Values(highest))))
		l.hasKeyOffset = true
	default:
		var rows []string
		for _, key := range slices.Sorted(maps.Keys(highest)) {
			rows = append(rows, fmt.Sprintf("('%s', '%d', %d)", sequence, key, highest[key]))
		}
		w.exec(about, "INSERT INTO sequence_keys VALUES "+strings.Join(rows, ", "))
	}

	w.exec(about, fmt.Sprintf("SELECT %s('%s'%s)", function, sequence, skip))
	l.mustServe, l.held = true, false
}

// resumeAsItIs states that a sequence is past its lineage.
func (w *world) resumeAsItIs(about subject) {
	w.exec(about, fmt.Sprintf("SELECT seqd.resume('%s', skip => 0)", about.kind.sequence()))
	about.lineage().mustServe, about.lineage().held = true, false
}

// advance moves a sequence past the highest ID of its lineage.
func (w *world) advance(about subject) {
	if highest, ok := about.db.lineages[about.kind].highest()[0]; ok {
		w.exec(about, fmt.Sprintf("SELECT seqd.advance('%s', %d)", about.kind.sequence(), highest))
	}
}

// advanceOthers advances the time-ordered sequences, which seqd sync does not support. It returns the kinds that are
// left to the command.
func (w *world) advanceOthers(db *database) (left []*kind) {
	rows, err := w.retry(w.runningNode(), db.name, "SELECT objname FROM pg_seclabels WHERE label LIKE '%values=time%'")
	must.OK(w.t, err)

	for _, k := range db.kinds() {
		isListed := func(row [][]byte) bool { return string(row[0]) == k.sequence() }
		switch {
		case !k.simple():
		case slices.ContainsFunc(rows, isListed): // Other steps change which sequences are time-ordered.
			w.advance(subject{db, k})
		default:
			left = append(left, k)
		}
	}

	return left
}

// sync stores the application's IDs in PostgreSQL, and runs seqd sync. The operator trusts the exit status 0.
//
// Sometimes a column has lost the sequence by which seqd sync finds it, as happens when an application moves to seqd.
// If the command then fails, the operator creates that sequence and runs the command again.
func (w *world) sync(db *database) {
	simple := w.advanceOthers(db)
	if len(simple) == 0 {
		return
	}

	var except []string
	for _, k := range db.kinds() {
		except = append(except, flagsIf(!slices.Contains(simple, k), "--except", k.sequence())...)
	}

	w.inPostgres(subject{db: db}, "DROP SCHEMA IF EXISTS app CASCADE; CREATE SCHEMA app")

	link := func(k *kind) {
		w.inPostgres(subject{db: db}, fmt.Sprintf("CREATE SEQUENCE %s OWNED BY %s_rows.id", k.sequence(), k.relation()))
	}

	var unlinked *kind
	if w.oneIn(2) {
		unlinked = pick(w, simple)
	}

	for _, k := range simple {
		w.store(subject{db, k}, k.relation()+"_rows")
		if k != unlinked {
			link(k)
		}
	}

	// Time-ordered and offline sequences leave gaps of any size.
	words := append([]string{
		"seqd", "sync", "--from", w.postgres.DSN("postgres"), "--to", w.runningNode().dsn(db.name),
		"--max-gap", "4000000000000000000",
	}, except...)

	_, err := w.command(subject{db: db}, words...)
	if err != nil && unlinked != nil {
		link(unlinked)
		_, err = w.command(subject{db: db}, words...)
	}
	if err != nil {
		w.giveUp(subject{db: db}, "%v", err)
	}
}

// store creates a table in PostgreSQL that holds the IDs of a lineage.
func (w *world) store(about subject, table string) {
	l := about.db.lineages[about.kind]
	columns := "id bigint"
	row := "%[1]d\n"
	switch {
	case about.kind.requests:
		columns = "id bigint, key text, request text"
		row = "%d|%d|%s\n"
	case about.kind.keyed:
		columns = "id bigint, key text"
		row = "%[1]d|%[2]d\n"
	}

	w.inPostgres(subject{db: about.db}, fmt.Sprintf("CREATE TABLE %s (%s)", table, columns))
	var text strings.Builder
	for i := range l.received {
		fmt.Fprintf(&text, row, i.value, i.key, l.requests[i])
	}

	sql := fmt.Sprintf("COPY %s FROM STDIN (DELIMITER '|')", table)
	w.script.add(about, "%s <%s", shellWords("psql", "-Xq", w.postgres.DSN("postgres"), "-c", sql), l.file)
	_, err := w.storage.PgConn().CopyFrom(w.t.Context(), strings.NewReader(text.String()), sql)
	must.OK(w.t, err)
}

func (w *world) inPostgres(about subject, sql string) {
	w.script.add(about, "%s", shellWords("psql", "-Xq", w.postgres.DSN("postgres"), "-c", sql))
	w.storage.For(w.t).Exec(sql)
}
