package operator

import (
	"errors"
	"slices"
	"strings"
)

// copyOptions describes how a database is dumped and loaded.
type copyOptions struct {
	oneSchema            bool    // -n
	relations            []*kind // -t
	dataOnly, schemaOnly bool    // -a, -s
	noLabels, noComments bool    // --no-security-labels, --no-comments
	selectAtLoad         bool    // pg_restore gets the options above, instead of pg_dump.

	format      format
	inserts     bool // --inserts
	restricted  bool // The role backup runs pg_dump.
	follower    bool // pg_dump connects to a follower.
	stopOnError bool
	target      target
}

type format int

const (
	plainText format = iota
	custom
	directory // Dumped and loaded with -j.
	formats
)

// target is the state of the database into which a dump is loaded.
type target int

const (
	intoNew         target = iota
	afterMigration         // The application's migration has run, so shuffled sequences have new secrets.
	afterSchema            // A schema-only dump of the source has been loaded.
	overExisting           // The database is in use.
	replaceExisting        // The database is in use, and the dump drops its objects first (--clean).
	targets
)

func (w *world) randomCopyOptions() copyOptions {
	c := copyOptions{
		dataOnly:     w.oneIn(3),
		schemaOnly:   w.oneIn(8),
		selectAtLoad: w.oneIn(8),
		format:       format(w.rand.IntN(int(formats))),
		noLabels:     w.oneIn(16),
		noComments:   w.oneIn(8),
		inserts:      w.oneIn(8),
		restricted:   w.oneIn(8),
		follower:     w.oneIn(8),
		stopOnError:  w.oneIn(4),
		target:       target(w.rand.IntN(int(targets))),
	}
	switch w.rand.IntN(6) {
	case 0:
		c.oneSchema = true
	case 1:
		c.relations = slices.DeleteFunc(slices.Clone(kinds), func(*kind) bool { return w.oneIn(3) })
	}

	return c
}

// makesSense reports whether an operator might do this.
func (c copyOptions) makesSense() bool {
	switch {
	case c.dataOnly && c.schemaOnly, c.relations != nil && len(c.relations) == 0:
		return false
	case c.selectAtLoad && (c.format == plainText || len(c.selectionFlags()) == 0):
		return false
	case c.selectAtLoad && c.relations != nil: // The flags for pg_dump -t do not suit pg_restore.
		return false
	}

	switch c.target {
	case intoNew:
		return !c.dataOnly
	case replaceExisting:
		return !c.dataOnly && !c.stopOnError
	case afterSchema:
		return c.dataOnly
	}

	return c.dataOnly || (!c.schemaOnly && !c.stopOnError) // The CREATE statements of the dump fail.
}

func (c copyOptions) whole() bool { return !c.oneSchema && c.relations == nil }

func (c copyOptions) includes(k *kind) bool {
	return c.relations == nil || slices.Contains(c.relations, k)
}

// completeFor reports whether everything that a sequence needs arrives in the target, so that it must serve there.
func (c copyOptions) completeFor(k *kind) bool {
	switch {
	case k.shuffled():
		return !c.restricted && !c.noLabels && c.target != afterMigration && c.target != overExisting
	case k.keyed:
		return c.schemaOnly || (c.whole() && c.target != overExisting)
	}

	return true
}

func (c copyOptions) complete() bool {
	return c.whole() && !slices.ContainsFunc(kinds, func(k *kind) bool { return !c.completeFor(k) })
}

// source returns a database to copy. Copies of copies matter, because their sequences may be suspended.
func (w *world) source() *database {
	if db := pick(w, w.databases); len(db.lineages) == len(kinds) {
		return db
	}
	return w.home()
}

func (w *world) copyByTemplate() {
	source := w.source()
	w.use(w.createDatabase(source), source)
}

// copyByDump dumps and loads a database. If a program stops at an error, the operator drops the target, and
// copyByDump returns false.
func (w *world) copyByDump(c copyOptions, source *database) bool {
	db := w.prepareTarget(c, source)
	mustSucceed := c.complete() && source.serves()
	err := w.dump(c, source, db)
	arriving := map[*kind]*lineage{}
	for _, k := range source.kinds() {
		if c.includes(k) && (!c.dataOnly || db.lineages[k] != nil) {
			arriving[k] = w.lineageOfCopy(c, source.lineages[k], subject{db, k})
		}
	}

	w.use(source) // The copy is allowed to repeat these IDs.
	if err == nil {
		err = w.load(c, db)
	}

	if err != nil {
		if mustSucceed {
			w.giveUp(subject{db: db}, "a complete copy has failed: %v", err)
		}
		w.tally.failedCopies++
		w.dropDatabase(db)
		return false
	}

	for k, l := range db.lineages { // A statement that fails in a dump can suspend sequences that the dump lacks.
		l.mustServe = l.mustServe && k.simple()
	}

	w.exec(subject{db: db}, "CREATE EXTENSION IF NOT EXISTS seqd_keys")
	for _, k := range kinds {
		if l, own := arriving[k], db.lineages[k]; l != nil {
			db.lineages[k] = l
			if c.isException(k, own) {
				w.tally.exceptions++
				w.resume(subject{db, k}, false)
			}
		}
	}

	w.use(db)
	if w.oneIn(2) {
		w.repair(db)
	}

	return true
}

func (d *database) serves() bool {
	return !slices.ContainsFunc(d.kinds(), func(k *kind) bool { return !d.lineages[k].mustServe })
}

// lineageOfCopy returns the lineage that a sequence will have after the load. It replaces the sequence's own: a dump
// asks for that, with DROP or setval.
func (w *world) lineageOfCopy(c copyOptions, source *lineage, about subject) *lineage {
	var l *lineage
	if c.schemaOnly {
		l = w.newLineage()
	} else {
		l = w.fork(about, source)
	}

	l.mustServe = source.mustServe && c.completeFor(about.kind)
	if own := about.db.lineages[about.kind]; c.target == overExisting && own != nil {
		// The target may have its own answer to the request, and may be suspended already.
		l.lastRequest = ""
		l.mustServe = l.mustServe && own.mustServe
	}

	return l
}

// prepareTarget returns the database into which the dump will be loaded.
func (w *world) prepareTarget(c copyOptions, source *database) (db *database) {
	switch c.target {
	case intoNew:
		db = w.createDatabase(nil)

	case afterMigration:
		db = w.createMigrated()

	case afterSchema:
		db = w.createDatabase(nil)
		schema := copyOptions{schemaOnly: true, stopOnError: true}
		if err := errors.Join(w.dump(schema, source, db), w.load(schema, db)); err != nil {
			w.giveUp(subject{db: db}, "a copy of the schema has failed: %v", err)
		}
		w.startAnew(db)

	default:
		db = pick(w, w.databases)
		if db == w.home() || db == source {
			db = w.createMigrated()
			w.use(db)
		}
		w.stopApplication(db)
	}

	db.sources = append(db.sources, source)
	if c.target == intoNew && (c.relations != nil || (c.oneSchema && c.selectAtLoad)) { // Such a dump has no schema.
		w.exec(subject{db: db}, "CREATE SCHEMA app; GRANT USAGE ON SCHEMA app TO backup")
	}
	if c.target == intoNew && !c.whole() && w.oneIn(2) { // Otherwise the extension is created after the load.
		w.exec(subject{db: db}, "CREATE EXTENSION seqd_keys")
	}

	return db
}

func (w *world) createMigrated() *database {
	db := w.createDatabase(nil)
	w.mustCommand(subject{db: db},
		psql(w.runningNode(), db.name, "-1", "-v", "ON_ERROR_STOP=1", "-f", "migration.sql")...)
	w.startAnew(db)
	return db
}

// flagsIf returns flags, or nothing if the condition is false.
func flagsIf(condition bool, flags ...string) []string {
	if condition {
		return flags
	}
	return nil
}

func (c copyOptions) selectionFlags() []string {
	flags := slices.Concat(
		flagsIf(c.oneSchema, "-n", "app"), flagsIf(c.dataOnly, "-a"), flagsIf(c.schemaOnly, "-s"),
		flagsIf(c.noLabels, "--no-security-labels"), flagsIf(c.noComments, "--no-comments"),
	)
	for _, k := range c.relations {
		flags = append(flags, "-t", k.sequence())
		flags = append(flags, flagsIf(k.identity, "-t", k.relation())...)
	}

	return flags
}

const dumpFile = "dump"

// dump writes dumpFile, for loading into the given target.
func (w *world) dump(c copyOptions, source, target *database) error {
	n := w.leader()
	if c.follower {
		n = pick(w, w.others(n))
	}

	w.remove(subject{db: target}, dumpFile)
	_, err := w.command(subject{db: target}, slices.Concat(
		[]string{"pg_dump", "--no-sync", "-p", n.port, "-f", dumpFile},
		flagsIf(!c.selectAtLoad, c.selectionFlags()...),
		flagsIf(c.format == custom, "-Fc"),
		flagsIf(c.format == directory, "-Fd", "-j", "2"),
		flagsIf(c.format == plainText && c.target == replaceExisting, "--clean", "--if-exists"),
		flagsIf(c.inserts, "--inserts"),
		flagsIf(c.restricted, "-U", "backup"),
		[]string{source.name},
	)...)

	return err
}

// load loads dumpFile. It returns an error only if the program stopped early. Like most operators, it ignores the
// errors that psql and pg_restore print and ignore.
func (w *world) load(c copyOptions, db *database) error {
	n := w.runningNode()
	words := psql(n, db.name, "-o", "/dev/null", "-f", dumpFile)
	words = append(words, flagsIf(c.stopOnError, "-v", "ON_ERROR_STOP=1")...)
	if c.format != plainText {
		words = slices.Concat(
			[]string{"pg_restore", "-p", n.port, "-d", db.name},
			flagsIf(c.selectAtLoad, c.selectionFlags()...),
			flagsIf(c.format == directory, "-j", "2"),
			flagsIf(c.target == replaceExisting, "--clean", "--if-exists"),
			flagsIf(c.stopOnError, "--exit-on-error"),
			[]string{dumpFile},
		)
	}

	out, err := w.command(subject{db: db}, words...)
	if strings.Contains(out, "errors ignored on restore") {
		return nil
	}

	return err
}
