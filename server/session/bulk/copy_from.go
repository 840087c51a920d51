package bulk

import (
	"errors"

	"seqd/engine"
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/session/copyio"
	"seqd/server/session/dump"
	"seqd/server/session/keyload"
	"seqd/server/sql/copyformat"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// copyFrom executes COPY FROM STDIN.
func copyFrom(s Session, c *parser.CopyStmt, src *relation, copied []string) (uint64, error) {
	if err := s.CheckWritable("COPY FROM"); err != nil && !engine.IsTemporary(src.oid) {
		return 0, err
	}

	o, err := copyformat.ParseOptions(c, s.Client().Statement.Encoding())
	if err != nil {
		return 0, err
	}
	if err := o.SetColumns(src.columns, copied, src.name); err != nil {
		return 0, err
	}
	if !o.Encoding.Supported() && !o.Binary {
		return 0, charset.NoConversion(o.Encoding, charset.UTF8)
	}
	if src.system && src.kind == 'r' { // Unlike seqd, PostgreSQL allows this for superusers.
		return 0, namespace.Denied("permission denied: \"%s\" is a system catalog", src.name)
	}
	if err := s.Client().StartIn(len(copied), o.Binary); err != nil {
		return 0, err
	}

	if err := checkKind(src, true); err != nil { // PostgreSQL also checks this only after sending CopyInResponse.
		return 0, err
	}
	if o.Freeze && !s.IsFresh(src.oid) { // The option has no other effect, because seqd's rows never need to be frozen.
		return 0, sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
			"cannot perform COPY FREEZE because the table was not created or truncated in the current subtransaction")
	}

	return copyRows(s, c, o, src, copied)
}

// copyIntoMissingTable handles COPY FROM for a relation that could not be found. The last argument is the error
// from the lookup. There are three cases:
//   - If a restore has skipped the relation, the rows are read and discarded.
//   - Otherwise in dump mode, or if CREATE TABLE failed for the relation earlier in this session, the client is
//     probably psql running a script. CopyInResponse is sent before the error, so that psql consumes the rows.
//     Otherwise psql would run the rows as SQL and lose the next statement, which may be a setval.
//   - In all other cases the error is returned immediately, as in PostgreSQL.
func copyIntoMissingTable(s Session, c *parser.CopyStmt, missing error) error {
	r := s.Restore()
	if !c.From || !dumprules.IsMissingRelation(missing) || (r == nil && !s.CreateFailed(*c.Relation)) {
		return missing
	}
	if err := s.Client().StartIn(len(c.Columns), false); err != nil {
		return err
	}
	if !r.CanSkipRows(c, missing, true) {
		return missing
	}

	return skipRows(r, missing, s.Client().Discard)
}

// copyIntoMissingColumn handles COPY with an invalid column list. While a dump is being restored, it accepts the rows
// even if it then fails. Otherwise psql would run the rows as SQL and lose the next statement, which may be a setval.
func copyIntoMissingColumn(s Session, c *parser.CopyStmt, missing error) error {
	r := s.Restore()
	if !c.From || r == nil {
		return missing
	}

	skip := r.CanSkipRows(c, missing, true)
	if err := s.Client().StartIn(len(c.Columns), false); err != nil {
		return err
	}
	if !skip {
		return missing
	}

	return skipRows(r, missing, s.Client().Discard)
}

// skipRows discards the rows of a COPY FROM that a restore cannot store because of the error why.
func skipRows(r *dump.Restore, why error, discard func() error) error {
	err := discard()
	if err == nil {
		r.RowsSkipped(why)
	}
	return err
}

// copyRows inserts the rows that the client sends.
func copyRows(
	s Session, c *parser.CopyStmt, o *copyformat.Options, src *relation, copied []string,
) (_ uint64, err error) {
	l := &loader{s: s, options: o, table: src.name, columns: copied, read: s.Client().NewReader(o, src.name)}
	defer l.read.Close()

	r := s.Restore()
	load := r.BeginLoad(c)
	defer load.Close()

	// If the table cannot accept the rows while a dump is being restored, skip them and continue.
	instead := func(err error) error {
		if !load.Skip(err) {
			return err
		}
		return skipRows(r, err, l.read.DiscardRest)
	}

	table, _ := s.Database().TableByOID(src.oid)
	l.keys = s.KeyBatches(table)

	l.to, l.types, err = newInserter(s,
		&parser.InsertStmt{Relation: *c.Relation, Where: c.Where, Defaults: o.HasDefault}, table, copied, false)
	if err != nil {
		return 0, instead(err)
	}
	defer l.to.Close()

	l.read.HasDefault = l.to.HasDefault()
	if err := l.read.Start(); err != nil {
		return 0, err
	}

	if err := l.insertRows(); err != nil {
		err = l.keys.Explain(l.withContext(err))
		if l.keys != nil && l.rejected && !o.Binary {
			l.readLostKeys()
		}
		return 0, instead(err)
	}

	l.reportSkippedRows()
	n, err := l.to.Finish()
	if err == nil {
		err = l.keys.Finish()
	}
	if err == nil {
		err = load.Finish()
	}
	if err == nil && n > 0 && dumprules.SectionOf(c) == dumprules.Data {
		r.NoteRows(src.oid)
	}

	return uint64(n), l.keys.Explain(err)
}

// loader holds the state of a running COPY FROM.
type loader struct {
	s        Session
	options  *copyformat.Options
	table    string
	columns  []string
	types    []pgtypes.OID
	read     *copyio.Reader
	to       Inserter
	keys     *keyload.Batches // Nil unless the rows are keys that are committed in batches.
	skipped  int64            // Number of rows that ON_ERROR has skipped.
	rejected bool             // A row has failed, but the reader can continue.
}

func (l *loader) insertRows() error {
	for statement := l.s.Client().Statement; ; {
		if cause := statement.Interrupted(); cause != nil {
			return cause
		}
		if more, err := l.read.Next(); !more {
			return err
		}
		if err := l.insertRow(); err != nil {
			l.rejected = true
			return err
		}
		if err := l.keys.RowAdded(); err != nil {
			return err
		}
	}
}

// readLostKeys reads the current and the remaining rows of a failed COPY of keys, to find the sequences that they
// belong to. It expects the columns in the order of a dump: the sequence, the key, and last the value.
func (l *loader) readLostKeys() {
	last := len(l.columns) - 1
	for more := last >= 2 && l.columns[0] == "sequence" && l.columns[1] == "key"; more &&
		l.s.Client().Statement.Interrupted() == nil; more, _ = l.read.Next() {
		_ = l.readLostKey(last) // A row that cannot be read names no sequence.
	}
}

func (l *loader) readLostKey(last int) (err error) {
	m := l.read.Meter
	defer m.Release(m.Mark())
	defer meter.Catch(&err)

	var row [3]pgtypes.Value
	for i, column := range [...]int{0, 1, last} {
		f, err := l.read.Field(column)
		if err != nil || f.Null || f.Default {
			return err
		}
		row[i], err = l.s.Input(l.types[column], f.Data, false)
		if err != nil {
			return err
		}
	}

	if l.types[last] == pgtypes.Int8 {
		l.keys.RowLost(engine.OID(row[0].OID()), row[1].Text(), row[2].Int())
	}

	return nil
}

// insertRow converts the fields of the current row and inserts the row.
func (l *loader) insertRow() (err error) {
	m := l.read.Meter
	defer m.Release(m.Mark())
	defer meter.Catch(&err) // A restore must see the error, so that it marks the table as incomplete.

	for i := range l.columns {
		f, err := l.read.Field(i)
		if err != nil {
			return err
		}

		if f.Default {
			err = l.to.SetDefault(i)
		} else {
			err = l.setValue(i, f)
			if err != nil && l.options.IgnoreErrors && namespace.IsInputError(err) {
				return l.skipRow(i, f)
			}
		}

		if err != nil {
			return err
		}
	}

	l.read.EndRow()
	if err := l.to.SetOmitted(); err != nil {
		return err
	}

	return l.to.InsertRow()
}

// setValue converts a field to the type of column i.
func (l *loader) setValue(i int, f copyformat.Field) error {
	if f.Null {
		return l.to.Set(i, pgtypes.Null())
	}

	v, err := l.s.Input(l.types[i], f.Data, l.options.Binary)
	switch {
	case l.options.Binary && errors.Is(err, pgtypes.ErrBinaryLength):
		return sqlstate.New(sqlstate.InvalidBinaryRepresentation, "incorrect binary data format")
	case err != nil:
		return err
	}

	return l.to.Set(i, v)
}

// skipRow skips the current row for ON_ERROR, because its field f for column i is invalid.
func (l *loader) skipRow(i int, f copyformat.Field) error {
	l.skipped++
	if l.options.Verbose {
		n := sqlstate.Noticef(sqlstate.SuccessfulCompletion,
			"skipping row due to data type incompatibility at line %d for column \"%s\": %s",
			l.read.Line(), l.columns[i], f)
		n.Where = "COPY " + l.table
		l.s.Notice(n)
	}

	// PostgreSQL 18 also computes the defaults of a skipped row, so the row uses up sequence values.
	if err := l.to.SetOmitted(); err != nil {
		return err
	}
	if limit := l.options.RejectLimit; limit > 0 && l.skipped > limit {
		return sqlstate.Errorf(sqlstate.InvalidTextRepresentation,
			"skipped more than REJECT_LIMIT (%d) rows due to data type incompatibility", limit)
	}

	return nil
}

func (l *loader) reportSkippedRows() {
	if l.skipped == 0 || l.options.Silent {
		return
	}

	rows := "rows were"
	if l.skipped == 1 {
		rows = "row was"
	}

	l.s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%d %s skipped due to data type incompatibility",
		l.skipped, rows))
}

// withContext returns err with a CONTEXT that gives the position in the data.
func (l *loader) withContext(err error) error {
	e := *l.s.ClientError(err)
	if e.Severity == sqlstate.SeverityFatal {
		return &e
	}
	if e.Code == sqlstate.UniqueViolation {
		l.read.ForgetLine() // PostgreSQL no longer has the line's text when it detects a unique violation.
	}

	return spi.WithContext(&e, l.read.Where())
}
