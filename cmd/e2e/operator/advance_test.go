package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

const idsFile = "ids.yaml"

// subjects returns the sequences of all databases.
func (w *world) subjects() (all []subject) {
	for _, db := range w.databases {
		for _, k := range db.kinds() {
			all = append(all, subject{db, k})
		}
	}
	return all
}

func (s subject) lineage() *lineage { return s.db.lineages[s.kind] }

// fullName returns the name of a sequence in idsFile.
func (s subject) fullName() string { return s.db.name + "." + s.kind.sequence() }

// label returns the name of a sequence in the output of seqd advance.
func (s subject) label() string { return strings.TrimPrefix(s.fullName(), homeDatabase+".") }

// table returns the table in PostgreSQL that stores the IDs of a sequence.
func (s subject) table() string { return "stored." + s.db.name + "_" + s.kind.name }

// storeAll stores the IDs of all sequences in PostgreSQL.
func (w *world) storeAll() {
	if w.archived { // An earlier step may have restarted or replaced the primary.
		w.storage = sqltest.Connect(w.t, w.postgres.DSN("postgres"))
	}

	w.inPostgres(subject{}, "DROP SCHEMA IF EXISTS stored CASCADE; CREATE SCHEMA stored")
	for _, about := range w.subjects() {
		w.store(about, about.table())
	}
}

// isGapless reports whether the operator passes request IDs to seqd advance. A copy can have the requests of two
// databases for one number, and the concurrent clients of a world with an archive do not record theirs.
func (w *world) isGapless(about subject) bool {
	return about.kind.requests && about.db == w.home() && !w.archived
}

// writeIDsFile writes a file that lists the given sequences. The script appends each database separately, because an
// excerpt does not create them all.
func (w *world) writeIDsFile(listed []subject) {
	text := fmt.Sprintf("seqd: %s\ndatabases:\n  app: %s\nsequences:\n",
		w.runningNode().dsn(homeDatabase), w.postgres.DSN("postgres"))
	w.writeFile(idsFile, text)

	for _, db := range w.databases {
		entries := ""
		for _, about := range listed {
			if about.db == db {
				entries += w.entry(about)
			}
		}
		w.script.add(subject{db: db}, "cat >>%s <<'END'\n%sEND", idsFile, entries)
		text += entries
	}

	must.OK(w.t, os.WriteFile(filepath.Join(w.dir, idsFile), []byte(text), 0o600))
}

func (w *world) entry(about subject) string {
	keys := "none"
	query := "SELECT id FROM %s"
	switch {
	case w.isGapless(about): // If seqd had forgotten a request, the document has the later of two numbers.
		keys = "gapless"
		query = "SELECT DISTINCT ON (key, request) key, request, id FROM %s ORDER BY key, request, id DESC"
	case about.kind.keyed:
		keys = "counters"
		query = "SELECT key, id FROM %s"
	}

	if about.kind.keyed {
		keys += "\n    queries-without-key: none"
	}

	queries := fmt.Sprintf("{app: '"+query+"'}", about.table())
	if slices.Contains(w.unstored, about) {
		queries = "none"
	}

	return fmt.Sprintf("  %s:\n    keys: %s\n    queries: %s\n", about.fullName(), keys, queries)
}

// advanceReport is the output of seqd advance --json.
type advanceReport struct {
	Results    []struct{ Database, Name, Status, Detail, Error string }
	Suspended  []string
	Statements []struct{ Database, SQL string }
	Warnings   []string
}

// oneIfSuspended stands for the exit status that a report's suspended sequences call for.
const oneIfSuspended = -1

// runAdvance runs seqd advance, and requires an exit status. It first passes each sequence's status to accepts, so that
// a violation has the script for that sequence.
func (w *world) runAdvance(
	exit int, accepts func(about subject, status string) bool, flags ...string,
) (report advanceReport) {
	out, err := w.command(subject{}, append([]string{"seqd", "advance", idsFile, "--json"}, flags...)...)
	_, object, _ := strings.Cut(out, "{\n") // Progress messages may come first.
	if json.Unmarshal([]byte("{"+object), &report) != nil || len(report.Results) == 0 {
		w.giveUp(subject{}, "seqd advance has printed no results: %v\n%s", err, out)
	}

	for _, about := range w.subjects() {
		for _, r := range report.Results {
			if r.Database+"."+r.Name == about.fullName() && !about.lineage().spoiled && !accepts(about, r.Status) {
				w.violation(about, fmt.Sprintf("is %q in seqd advance %s", r.Status, flags[0]), r.Detail+r.Error)
			}
		}
	}

	if exit == oneIfSuspended {
		exit = min(len(report.Suspended), 1)
	}

	e, exited := errors.AsType[*exec.ExitError](err)
	if !((err == nil && exit == 0) || (exited && e.ExitCode() == exit)) {
		w.giveUp(subject{}, "seqd advance %s did not exit with status %d:\n%s", flags[0], exit, out)
	}

	return report
}

// killAdvance starts seqd advance, and kills it after a random part of the time that it usually takes.
func (w *world) killAdvance(flags ...string) {
	limit := time.Duration(10+w.rand.IntN(600*len(w.databases))) * time.Millisecond
	words := append([]string{"seqd", "advance", idsFile}, flags...)
	w.script.add(subject{}, "timeout -s KILL %v %s", limit.Seconds(), shellWords(words...))
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	_ = w.prepare(ctx, words...).Run() // The next run must succeed, whatever this one has done.
}

// checkHealthyCluster requires that seqd advance --check reports none of the sequences that serve.
func (w *world) checkHealthyCluster() {
	w.storeAll()
	w.writeIDsFile(slices.DeleteFunc(w.subjects(), func(s subject) bool {
		return !s.lineage().mustServe || s.lineage().spoiled
	}))
	w.runAdvance(0, func(_ subject, status string) bool { return status == "ok" }, "--check")
	w.useAll()
}

// holdAndAdvance follows the restore procedure, with seqd advance. The skip and the margin are often too small
// to prevent a duplicate, so that only the stored IDs do.
func (w *world) holdAndAdvance(lose disasterStep) {
	for _, about := range w.subjects() {
		if about.kind.shuffled() && !about.lineage().mustServe { // seqd advance rejects a sequence without its secret.
			w.resume(about, false)
		}
	}

	ranges, exact := w.ranges, w.short() || !w.oneIn(4)
	w.beginHold(lose, w.outrun, flagsIf(exact, "--skip", "1")...)

	for _, about := range w.subjects() { // Repeat the lost changes.
		if n := about.lineage().lastRange; n > ranges {
			w.moveToRange(about, n)
		}
	}

	w.sometimesCrash()
	w.storeAll()
	if exact {
		w.checkRestoredCluster()
	}
	w.acceptKeyOffset()

	flags := append([]string{"--resume"}, flagsIf(exact, "--margin", "0")...)
	if w.oneIn(3) {
		w.resumeAllBut(pick(w, w.subjects()), flags)
	}

	w.chooseUnstored()
	defer func() { w.unstored = nil }()

	w.writeIDsFile(w.subjects())
	if w.oneIn(3) {
		w.killAdvance(flags...)
	}

	w.resumeListed(w.subjects(), flags)
	w.runAdvance(0, hasNotFailed, flags...)
	if w.oneIn(3) && !w.short() {
		w.runAdvance(0, func(_ subject, status string) bool { return status == "ok" }, flags...)
	}

	w.expectHold("off")
	w.verify(w.databases...)
	w.sometimesCrash()
}

// acceptKeyOffset tells seqd where the lost gapless keys began. After an earlier step has skipped values, a new key
// starts at the key offset, and seqd advance rightly refuses to load it with a gap that the operator has not accepted.
func (w *world) acceptKeyOffset() {
	for _, about := range w.subjects() {
		l := about.lineage()
		if !w.isGapless(about) || !l.hasKeyOffset {
			continue
		}

		lowest := l.lowest()
		for _, key := range slices.Sorted(maps.Keys(lowest)) {
			first := id{key, lowest[key]}
			isLost := int(l.received[first]) == w.number
			if isLost && first.value > 1 {
				w.exec(about, fmt.Sprintf("INSERT INTO sequence_keys VALUES ('%s', '%d', %d)",
					about.kind.sequence(), key, first.value-1))
			}
		}
	}
}

// hasNotFailed also accepts "unchecked" and "ahead", which remain when another sequence fails.
func hasNotFailed(_ subject, status string) bool { return status != "failed" && status != "missing" }

// outrunBatch is more values than a sequence reserves at the application's usual rate.
const outrunBatch = 6000

// outrun takes the home database's sequences beyond the positions that the restored data will have. It sometimes also
// changes a range, which the operator must repeat.
func (w *world) outrun() {
	for _, k := range kinds {
		about := subject{w.home(), k}
		if k.shuffled() && w.oneIn(4) {
			w.moveToNewRange(about)
		}
		if !k.keyed { // If the sequence does not serve, useAll reports it.
			_, _ = w.call(about, fmt.Sprintf("SELECT nextval('%s') FROM generate_series(1, %d)",
				k.sequence(), outrunBatch))
		}
	}

	w.use(w.home())
	w.useAll()
}

// setHeld records that sequences are held, or that they were resumed.
func (w *world) setHeld(held bool, sequences []subject) {
	for _, about := range sequences {
		l := about.lineage()
		l.mustRemember = (l.held || l.mustRemember) && !held && w.isGapless(about)
		l.held = held
		l.mustServe = !held
	}
}

func (w *world) sometimesCrash() {
	if w.oneIn(4) && !w.short() {
		w.interrupt(w.kill)
	}
}

// expectHold requires a value of seqd.on_hold. It asks the leader, because a follower may lag.
func (w *world) expectHold(want string) {
	rows, err := w.retry(w.leader(), homeDatabase, "SHOW seqd.on_hold")
	if err != nil || string(rows[0][0]) != want {
		w.giveUp(subject{}, "seqd.on_hold is %s instead of %s, error: %v", rows, want, err)
	}
}

// checkRestoredCluster requires that seqd advance --check reports the keys that outrun has used.
func (w *world) checkRestoredCluster() {
	w.writeIDsFile(w.subjects())
	w.runAdvance(1, func(about subject, status string) bool {
		return status == "ahead" || (status == "ok" && !(about.db == w.home() && about.kind.keyed))
	}, "--check")
}

// resumeAllBut runs seqd advance with a file that lacks one sequence. That one must be named and stay held, and the
// others must serve.
func (w *world) resumeAllBut(omitted subject, flags []string) {
	listed := slices.DeleteFunc(w.subjects(), func(s subject) bool { return s == omitted })
	w.writeIDsFile(listed)

	w.resumeListed(listed, flags)
	report := w.runAdvance(1, hasNotFailed, flags...)
	if want := omitted.label(); !slices.Equal(report.Suspended, []string{want}) {
		w.giveUp(omitted, "seqd advance names %q as suspended, instead of %s, and warns %q",
			report.Suspended, want, report.Warnings)
	}

	w.sometimesCrash()
	w.expectHold("on")
	w.useAll()
}
