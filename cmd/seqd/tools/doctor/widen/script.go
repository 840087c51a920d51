package widen

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

const (
	// lockMilliseconds is how long one attempt waits for all of its locks together. It is less than the default
	// deadlock_timeout, so that in a deadlock the script gives up before PostgreSQL aborts an application's
	// transaction.
	lockMilliseconds = 500
	// batchPages is the number of table pages that one transaction of the backfill updates.
	batchPages = 50
	// batchRetries is how often the backfill retries the locked rows of one batch. That takes at least five minutes.
	batchRetries = 3000
	// maxName is the maximum length of an identifier in bytes.
	maxName = 63
)

// triggerAfter returns a name for the trigger that fills the new columns. If possible, the name sorts after "last".
// Triggers fire in the byte order of their names, and this one must see the changes that the others make.
func triggerAfter(last string) string {
	if name := "zz_seqd_widen"; name > last {
		return name
	}
	name := strings.TrimSuffix(last, strings.TrimLeftFunc(last, func(r rune) bool { return r >= 'z' })) + "z_seqd_widen"
	return name[:min(len(name), maxName)]
}

// newName returns the name that the bigint column has until it replaces c.
func (c *column) newName() string {
	if name := c.Name + "_bigint"; len(name) <= maxName {
		return name
	}
	return fmt.Sprintf("column%d_bigint", c.Number)
}

func (c *column) old() pgsql.Text { return pgsql.Identifier(c.Name) }
func (c *column) new() pgsql.Text { return pgsql.Identifier(c.newName()) }

// check returns the name of the constraint that proves that both columns are equal.
func (c *column) check() pgsql.Text { return pgsql.Format("seqd_widen_%d", c.Number) }

func (t *table) function() pgsql.Text {
	return pgsql.Name(t.Schema, fmt.Sprintf("seqd_widen_%d", t.OID))
}

func (i index) newName() string { return fmt.Sprintf("seqd_widen_%d", i.oid) }

// join formats each column of t and joins the results with the separator. The format receives the column's new name
// and then its old name.
func (t *table) join(format pgsql.Template, separator pgsql.Text) pgsql.Text {
	var parts []pgsql.Text
	for _, c := range t.columns {
		parts = append(parts, pgsql.Format(format, c.new(), c.old()))
	}
	return pgsql.Join(parts, separator)
}

// script collects lines. Names and expressions never contain a line break, because they are escaped.
type script []string

func (w *script) add(format pgsql.Template, args ...any) {
	*w = append(*w, strings.Split(pgsql.Format(format, args...).String(), "\n")...)
}

func (w *script) comment(text string) { *w = append(*w, "-- "+pgsql.Printable(text)) }

// Script returns the lines of the psql script. It returns nil if the change is unsupported.
func (p *Plan) Script() []string {
	if len(p.Unsupported) > 0 {
		return nil
	}

	w := &script{}
	w.add("-- Save this script and try it on a copy of the database. Run it with psql as the owner of the tables, without a statement_timeout.")
	w.add("-- If a step fails, correct the cause. Then rerun the failed transaction or statement, and continue. The SQL that undoes steps 1 to 3 is at the end.")
	w.add("-- Do not change the schema of these tables until the script has finished.")
	w.add("-- Step 1 adds a bigint copy of each column that is being changed. Until step 4, SELECT * and NEW.* return both the column and its copy.")
	w.add("-- The changed columns become the last columns of their tables, which changes the order of SELECT *.")
	w.add("-- Make sure that every INSERT and COPY has a column list. Without a column list, the statement would store its values in the wrong columns.")
	w.add("-- After step 4, a prepared statement that returns a changed column fails until the client prepares it again.")

	for _, caution := range p.cautions {
		w.comment(caution)
	}

	w.add(`\set ON_ERROR_STOP on`)
	if p.userCode != "" {
		w.add("DO %s;", pgsql.DollarQuote(pgsql.Format(`BEGIN IF %s
THEN RAISE 'do not run this script as a superuser, because it could run %%. Connect as the owner of the tables', %s; END IF; END`,
			pgclient.IsSuperuserSQL(), p.userCode)))
	}

	for _, obstacle := range p.Obstacles {
		w.comment("Obstacle: " + obstacle)
	}

	if len(p.Obstacles) > 0 {
		w.add("DO $$ BEGIN RAISE 'edit the script to handle the obstacles that it lists, then delete this statement'; END $$;")
	}

	p.addColumns(w)
	p.backfill(w)
	p.buildIndexes(w)
	p.swap(w)

	if slices.ContainsFunc(p.constraints, func(k constraint) bool { return k.valid }) {
		w.add("-- Step 5: Validate the constraints that were re-created in step 4. This does not block reads or writes.")
	}

	for _, k := range p.constraints {
		if k.valid {
			w.add("ALTER TABLE %s VALIDATE CONSTRAINT %s;", k.table, pgsql.Identifier(k.name))
		}
	}

	p.undo(w)
	return *w
}

// begin writes SQL that starts a transaction and locks the tables exclusively. The parameter "also" is an optional
// statement that locks further objects in the same attempt. The SQL first takes SHARE UPDATE EXCLUSIVE locks. They
// block no reads or writes, so it can safely wait for autovacuum to release the tables. The transaction resolves
// names only in pg_catalog, because the owner of the database controls the session's search_path.
func begin(w *script, tables []pgsql.Text, also pgsql.Text) {
	list := pgsql.Join(tables, ", ")
	w.add("BEGIN;\nSET LOCAL search_path = %s; SET LOCAL quote_all_identifiers = off;\nSET LOCAL lock_timeout = '1min';\nLOCK TABLE %s IN SHARE UPDATE EXCLUSIVE MODE;",
		pgsql.SearchPath, list)
	w.add("SET LOCAL lock_timeout = '%dms';", max(lockMilliseconds/(len(tables)+1), 1))

	w.add("DO %s;", pgsql.DollarQuote(pgsql.Format(`BEGIN FOR attempt IN 1..60 LOOP
  BEGIN LOCK TABLE %s IN ACCESS EXCLUSIVE MODE; %sRETURN;
  EXCEPTION WHEN lock_not_available THEN PERFORM pg_catalog.pg_sleep(1); END;
END LOOP; RAISE 'cannot lock the tables; look for long transactions in pg_stat_activity'; END`, list, also)))
}

func (p *Plan) tableNames() (names []pgsql.Text) {
	for _, t := range p.tables {
		names = append(names, t.SQL())
	}
	return names
}

func (p *Plan) addColumns(w *script) {
	w.add("-- Step 1: Add the bigint columns, and triggers that keep them up to date. This briefly blocks reads and writes.")
	begin(w, p.tableNames(), "")

	for _, t := range p.tables {
		var names []string
		for _, c := range t.columns {
			names = append(names, c.newName(), c.Name)
			equal := pgsql.Format("%s IS NOT DISTINCT FROM %s", c.new(), c.old())
			if c.notNull { // A CHECK that includes IS NOT NULL lets the later SET NOT NULL skip its table scan.
				equal = pgsql.Format("%s IS NOT NULL AND %[1]s OPERATOR(pg_catalog.=) %s", c.new(), c.old())
			}
			w.add("ALTER TABLE %s ADD COLUMN %s bigint, ADD CONSTRAINT %s CHECK (%s) NOT VALID;",
				t.SQL(), c.new(), c.check(), equal)
		}

		w.add("CREATE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS %s;", t.function(),
			pgsql.Procedure("BEGIN "+pgsql.Template("NEW.%s := NEW.%s; ").Repeat(len(t.columns))+"RETURN NEW; END",
				names...))
		w.add("CREATE TRIGGER %s BEFORE INSERT OR UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION %s();",
			t.trigger, t.SQL(), t.function())
		w.add("ALTER TABLE %s ENABLE ALWAYS TRIGGER %s;", t.SQL(), t.trigger)
	}

	w.add("COMMIT;")
}

// backfill writes the SQL that copies the existing values to the new columns. The SQL goes through each table page
// by page, so it needs no index. Pages that are added meanwhile are skipped, because the trigger has filled their
// rows. The UPDATE never waits for a row lock, so it cannot deadlock with the application.
//
// A tuple takes at least 28 bytes, which limits the number of TIDs in a page. The array of TIDs is wrapped in a
// subquery to hide its size, so that the planner chooses a TID scan.
//
// The SQL raises an error if the UPDATE has not filled a row that it had locked, because a retry would not fill that
// row either.
//
// This step keeps the session's search_path, because the table's triggers may depend on it. Every name in it is
// therefore qualified. So is every column, which could have the name of a variable.
func (p *Plan) backfill(w *script) {
	w.add("-- Step 2: Copy the existing values, in transactions of %d pages. Rows that are locked are retried.",
		batchPages)

	for _, t := range p.tables {
		pending := func(rows pgsql.Text) pgsql.Text {
			return pgsql.Format("FROM %s seqd_t WHERE %s AND (%s)", t.SQL(), among(rows),
				t.join("NOT coalesce(seqd_t.%s OPERATOR(pg_catalog.=) seqd_t.%s, seqd_t.%[1]s IS NULL AND seqd_t.%[2]s IS NULL)", " OR "))
		}

		w.add("DO %s;", pgsql.DollarQuote(pgsql.Format(`#variable_conflict use_variable
DECLARE seqd_size int := pg_catalog.current_setting('block_size'); seqd_last bigint := pg_catalog.pg_relation_size(%[1]s) OPERATOR(pg_catalog./) seqd_size;
  seqd_rows pg_catalog.tid[]; seqd_locked pg_catalog.tid[]; seqd_done boolean;
BEGIN FOR seqd_page IN 0..seqd_last BY %[2]d LOOP
  seqd_rows := ARRAY(SELECT pg_catalog.format('(%%s,%%s)', seqd_page OPERATOR(pg_catalog.+) p, i)::pg_catalog.tid
    FROM pg_catalog.generate_series(0, %[8]d) p, pg_catalog.generate_series(1, seqd_size OPERATOR(pg_catalog./) 28) i);
  FOR seqd_retry IN 0..%[7]d LOOP
    seqd_locked := ARRAY(SELECT seqd_t.ctid %[3]s FOR NO KEY UPDATE SKIP LOCKED);
    UPDATE %[5]s seqd_t SET %[6]s WHERE %[9]s;
    IF EXISTS (SELECT %[4]s)
    THEN RAISE 'step 2 makes no progress: a trigger, rule or policy on %% skips the UPDATE. Change it and repeat step 2, or undo steps 1 to 3', %[1]s; END IF;
    COMMIT;
    seqd_done := NOT EXISTS (SELECT %[3]s);
    EXIT WHEN seqd_done; PERFORM pg_catalog.pg_sleep(0.1);
  END LOOP;
  IF NOT seqd_done THEN RAISE 'step 2 makes no progress: it cannot lock some rows of %%. Look for long transactions in pg_stat_activity, and repeat step 2', %[1]s; END IF;
END LOOP; END`, pgsql.Regclass(t.Schema, t.Name), batchPages, pending("seqd_rows"),
			pending("seqd_locked"), t.SQL(), t.join("%s = seqd_t.%s", ", "),
			batchRetries, batchPages-1, among("seqd_locked"))))
	}
}

// among returns a condition that selects the rows of seqd_t whose TIDs are in the array.
func among(rows pgsql.Text) pgsql.Text {
	return "seqd_t.ctid OPERATOR(pg_catalog.=) ANY (ARRAY(SELECT pg_catalog.unnest(" + rows + ")))"
}

// undo adds, as a comment, the SQL that undoes steps 1 to 3. Dropping a new column also drops its check and indexes.
func (p *Plan) undo(w *script) {
	sql := &script{}
	begin(sql, p.tableNames(), "")
	for _, t := range p.tables {
		sql.add("DROP TRIGGER %s ON %s;\nDROP FUNCTION %s();", t.trigger, t.SQL(), t.function())
		sql.add("ALTER TABLE %s %s;", t.SQL(), t.join("DROP COLUMN %[1]s", ", "))
	}

	sql.add("COMMIT;")
	w.add("-- If step 4 has not committed, you can undo steps 1 to 3. Run the following SQL without the leading dashes:")
	for _, line := range *sql {
		w.comment(line)
	}
}

// verifyAttached adds a statement that fails if dropping c would also drop an object that the script does not know.
func verifyAttached(w *script, c *column) {
	var known []pgsql.Text
	for _, name := range c.attached {
		known = append(known, pgsql.Literal(name))
	}

	w.add("DO %s;", pgsql.DollarQuote(pgsql.Format(`DECLARE seqd_new pg_catalog.text[] := ARRAY(%s
    EXCEPT SELECT pg_catalog.unnest(ARRAY[%s]::pg_catalog.text[]));
BEGIN IF pg_catalog.cardinality(seqd_new) OPERATOR(pg_catalog.>) 0 THEN
  RAISE 'step 4 would drop objects that were added to %% after this script was printed: %%. Undo steps 1 to 3, and print the script again',
    %s, pg_catalog.array_to_string(seqd_new, ', ');
END IF; END`, attachedQuery(c), pgsql.Join(known, ", "), pgsql.Literal(c.String()))))
}

func (p *Plan) buildIndexes(w *script) {
	w.add("-- Step 3: Verify the copied values and build the indexes of the new columns. This does not block reads or writes. If CREATE INDEX fails, drop that index before you retry.")

	for _, t := range p.tables {
		renamed := map[string]string{}
		for _, c := range t.columns {
			renamed[c.Name] = c.newName()
			w.add("ALTER TABLE %s VALIDATE CONSTRAINT %s;", t.SQL(), c.check())
		}

		for _, i := range p.indexes {
			if i.table == t.OID {
				w.add("SET search_path = %s; %s; RESET search_path;", pgsql.SearchPath, i.createSQL(t, renamed))
			}
		}

		w.add("ANALYZE %s (%s);", t.SQL(), t.join("%[1]s", ", "))
	}
}

// createSQL returns the statement that builds a copy of i on the renamed columns.
func (i index) createSQL(t *table, renamed map[string]string) pgsql.Text {
	method, columns := pgsql.IndexMethod(strings.TrimSuffix(i.definition, " WHERE "+i.predicate))
	sql := pgsql.Text("CREATE INDEX")
	if i.unique {
		sql = "CREATE UNIQUE INDEX"
	}

	sql += pgsql.Format(" CONCURRENTLY %s ON %s USING %s%s",
		pgsql.Identifier(i.newName()), t.SQL(), method, pgsql.Rename(columns, renamed))
	if i.tablespace != "" {
		sql += " TABLESPACE " + pgsql.Identifier(i.tablespace)
	}
	if i.predicate != "" {
		sql += " WHERE " + pgsql.Rename(i.predicate, renamed)
	}

	return sql
}

func (p *Plan) swap(w *script) {
	w.add("-- Step 4: Replace the old columns. This briefly blocks reads and writes, but does not scan any table.")
	tables := p.tableNames()
	for _, k := range p.constraints {
		for _, name := range []pgsql.Text{k.table, k.referenced} {
			if name != "" && !slices.Contains(tables, name) {
				tables = append(tables, name)
			}
		}
	}

	begin(w, tables, p.lockSequenceSQL()+"; ")
	for _, t := range p.tables {
		for _, c := range t.columns {
			verifyAttached(w, c)
		}
	}

	for _, k := range p.constraints {
		w.add("ALTER TABLE %s DROP CONSTRAINT %s;", k.table, pgsql.Identifier(k.name))
	}

	for _, t := range p.tables {
		w.add("DROP TRIGGER %s ON %s;\nDROP FUNCTION %s();", t.trigger, t.SQL(), t.function())
		for _, c := range t.columns {
			p.swapColumn(w, c)
		}

		for _, i := range p.indexes {
			if i.table == t.OID {
				i.attach(w, t)
			}
		}
	}

	for _, k := range p.constraints {
		name := pgsql.Identifier(k.name)
		w.add("ALTER TABLE %s ADD CONSTRAINT %s %s NOT VALID;",
			k.table, name, pgsql.Deparsed(strings.TrimSuffix(k.definition, " NOT VALID")))
		comment(w, "CONSTRAINT "+name+" ON "+k.table, k.comment)
	}

	w.add("COMMIT;")
}

// replacesSequence reports whether an identity column is changed. Its sequence cannot move to another column.
func (p *Plan) replacesSequence() bool {
	return slices.ContainsFunc(Columns(p.sequence), func(c *pginspect.Column) bool { return c.Identity })
}

// oldSequence returns the name that the sequence of an identity column has until it is dropped.
func (p *Plan) oldSequence() pgsql.Text { return pgsql.Format("seqd_widen_%d", p.sequence.OID) }

// lockSequenceSQL returns the first statement that changes the sequence, which also locks it.
func (p *Plan) lockSequenceSQL() pgsql.Text {
	s := p.sequence
	switch {
	case p.replacesSequence():
		return pgsql.Format("ALTER SEQUENCE %s RENAME TO %s", s.SQL(), p.oldSequence())
	case s.Note != nil: // seqd feed has set the bounds, so they must not change.
		return pgsql.Format("ALTER SEQUENCE %s AS bigint", s.SQL())
	}

	sql := pgsql.Format("ALTER SEQUENCE %s AS bigint", s.SQL())
	if lowest, highest := widenedBounds(s); lowest != s.Min {
		sql += " NO MINVALUE"
	} else if highest != s.Max {
		sql += " NO MAXVALUE"
	}

	return sql
}

// widenedBounds returns the bounds of s after the change to bigint. If s ends at the limit of smallint or integer,
// that bound becomes the limit of bigint.
func widenedBounds(s *pginspect.Sequence) (lowest, highest int64) {
	switch {
	case s.Ascending() && (s.Max == math.MaxInt16 || s.Max == math.MaxInt32):
		return s.Min, math.MaxInt64
	case !s.Ascending() && (s.Min == math.MinInt16 || s.Min == math.MinInt32):
		return math.MinInt64, s.Max
	}

	return s.Min, s.Max
}

func (p *Plan) swapColumn(w *script, c *column) {
	s, alter := p.sequence, "ALTER TABLE "+c.Table.SQL()
	if name := pgsql.Identifier(c.notNullName); c.notNullName != "" {
		w.add("%s RENAME CONSTRAINT %s TO %s_old;\n%[1]s ADD CONSTRAINT %[2]s NOT NULL %[4]s;",
			alter, name, c.check(), c.new())
	} else if c.notNull {
		w.add("%s ALTER COLUMN %s SET NOT NULL;", alter, c.new())
	}

	if c.HasNarrowingCast() {
		w.add("%s ALTER COLUMN %s SET DEFAULT pg_catalog.nextval(%s::pg_catalog.regclass);",
			alter, c.new(), s.Literal())
	} else if c.expression != "" {
		w.add("%s ALTER COLUMN %s SET DEFAULT %s;",
			alter, c.new(), pgsql.Deparsed(pgsql.WithoutIntegerCast(c.expression)))
	}

	if c.Identity {
		lowest, highest := widenedBounds(s)
		cycle := map[bool]pgsql.Text{true: " CYCLE"}[s.Cycle]
		w.add("%s ALTER COLUMN %s ADD GENERATED %s AS IDENTITY (SEQUENCE NAME %s START %d INCREMENT %d MINVALUE %d MAXVALUE %d CACHE %d%s);",
			alter, c.new(), c.identity, s.SQL(), s.Start, s.Increment, lowest, highest, s.Cache, cycle)
		w.add("SELECT pg_catalog.setval(%s, last_value, is_called) FROM %s;",
			s.Literal(), pgsql.Name(s.Schema, p.oldSequence().String()))

		for _, grant := range p.grants {
			w.add("%s;", grant)
		}

		comment(w, "SEQUENCE "+s.SQL(), s.Comment)
	} else if c.Owner {
		w.add("ALTER SEQUENCE %s OWNED BY %s.%s;", s.SQL(), c.Table.SQL(), c.new())
	}

	w.add("%s DROP COLUMN %s;\n%[1]s RENAME COLUMN %[3]s TO %[2]s;", alter, c.old(), c.new())
	comment(w, "COLUMN "+c.SQL(), c.comment)
}

// attach writes the SQL that makes the new copy of the index i take the place of the original, including its name.
// The original was dropped with the old column.
func (i index) attach(w *script, t *table) {
	name := pgsql.Identifier(i.name)
	w.add("ALTER INDEX %s RENAME TO %s;", pgsql.Name(t.Schema, i.newName()), name)
	if i.constraint != "" {
		w.add("ALTER TABLE %s ADD CONSTRAINT %s %s USING INDEX %[2]s;", t.SQL(), name, i.constraint)
		comment(w, "CONSTRAINT "+name+" ON "+t.SQL(), i.constraintComment)
	}
	if i.replicaIdentity {
		w.add("ALTER TABLE %s REPLICA IDENTITY USING INDEX %s;", t.SQL(), name)
	}
	if i.clusters {
		w.add("ALTER TABLE %s CLUSTER ON %s;", t.SQL(), name)
	}

	comment(w, "INDEX "+pgsql.Name(t.Schema, i.name), i.comment)
}

func comment(w *script, object pgsql.Text, text string) {
	if text != "" {
		w.add("COMMENT ON %s IS %s;", object, pgsql.Literal(text))
	}
}
