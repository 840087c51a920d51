package query

import (
	"slices"

	"seqd/server/sql/pgtypes"
)

// Loader inserts the rows of COPY FROM or CREATE TABLE AS one at a time. To insert a row, either call Insert, or
// call Set or SetDefault for each loaded column, then SetOmitted, and then InsertRow.
type Loader struct {
	c       *changer
	p       *Plan
	loaded  []assignment // The assignments of the loaded columns, in the order of the plan's parameters.
	omitted []assignment // The assignments of the other columns, which get their defaults.
}

// Load returns a Loader that runs a single-row INSERT plan repeatedly. The plan's parameters are the values of the
// named columns. The caller must close the Loader.
func (p *Plan) Load(s Session, columns []string) (*Loader, error) {
	r, out, err := p.begin(s, make([]value, len(p.Params)))
	if err != nil {
		return nil, err
	}

	c, err := r.changes.changer(p.change, nil, out)
	if err != nil {
		out.Close()
		return nil, err
	}

	c.args = make([]value, len(columns))
	l := &Loader{c: c, p: p, loaded: make([]assignment, len(columns))}
	for _, a := range p.change.set {
		if i := slices.Index(columns, c.t.rel.columns[a.column].Name); i >= 0 {
			l.loaded[i] = a
		} else {
			l.omitted = append(l.omitted, a)
		}
	}

	return l, nil
}

// loaderDefaults analyzes the default of each column, for the DEFAULT option of COPY.
func (s *scope) loaderDefaults(m *modification, rel *heapRelation) error {
	db := s.a.s.Database()
	m.defaults = slices.Repeat([]int{-1}, len(rel.columns))
	for i := range rel.columns {
		c := &rel.t.Columns[rel.columns[i].Attnum-1]
		domain, ok := db.TypeByOID(c.Domain)
		if c.Identity == 0 && c.Default == nil && (!ok || domainDefault(db, domain) == "NULL") {
			continue
		}

		e, err := s.insertDefault(rel, i)
		if err != nil {
			return err
		}

		m.defaults[i] = len(m.q.targets)
		m.q.targets = append(m.q.targets, e)
	}

	return nil
}

// HasDefault reports for each loaded column whether SetDefault can be called for it.
func (l *Loader) HasDefault() []bool {
	has := make([]bool, len(l.loaded))
	for i, a := range l.loaded {
		has[i] = l.c.defaults != nil && l.c.defaults[a.column] >= 0
	}
	return has
}

// Set assigns a value to loaded column i. It applies the column's type modifier and domain constraints.
func (l *Loader) Set(i int, v pgtypes.Value) error {
	l.c.args[i] = v
	return l.c.assign(l.loaded[i : i+1])
}

// SetDefault assigns the default value to loaded column i.
func (l *Loader) SetDefault(i int) error {
	column := l.loaded[i].column
	return l.c.assign([]assignment{{column: column, target: l.c.defaults[column]}})
}

// SetOmitted assigns default values to the columns that are not loaded.
func (l *Loader) SetOmitted() error { return l.c.assign(l.omitted) }

// InsertRow inserts the assigned values as a row, unless the WHERE clause of COPY excludes the row.
func (l *Loader) InsertRow() error {
	if l.c.q.where != nil {
		l.c.see(0)
		if v, err := l.c.q.where.eval(l.c.f); err != nil || !v.Bool() {
			return err
		}
	}

	return l.c.insertRow()
}

// Insert inserts a row of CREATE TABLE AS. The values already have the types of the columns, including their domains.
func (l *Loader) Insert(values []pgtypes.Value) error {
	for i, a := range l.loaded {
		l.c.t.f.row[a.column] = values[i]
	}
	return l.InsertRow()
}

// Finish runs the end-of-statement checks and AFTER triggers, and returns the number of inserted rows.
func (l *Loader) Finish() (int, error) {
	if err := l.c.endStatement(); err != nil {
		return 0, err
	}
	return l.c.out.count, l.c.finish(l.p)
}

// Close releases the Loader's memory.
func (l *Loader) Close() { l.c.out.Close() }
