package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// renameLabel renames a label of an enum, and updates all stored expressions that use it. next is the type with the
// renamed label.
func (s *executor) renameLabel(next *engine.Type, old, name string) error {
	if err := s.Changes().Put(next); err != nil {
		return err
	}

	rename := func(text string) string { return query.RenamedLabel(text, pgtypes.OID(next.OID), old, name) }
	for _, t := range s.Database().TablesUsing(next.OID) {
		if changed, different := rewriteTable(t, rename); different {
			if err := s.Changes().Put(changed); err != nil {
				return err
			}
		}
		if err := s.rewriteIndexes(t, func(text string, _ bool) string { return rename(text) }); err != nil {
			return err
		}
	}

	for _, f := range s.Database().FunctionsUsing(next.OID) {
		changed := *f
		changed.Params = slices.Clone(f.Params)
		for i := range changed.Params {
			changed.Params[i].Default = rename(f.Params[i].Default)
		}

		if !slices.Equal(changed.Params, f.Params) {
			if err := s.Changes().Put(&changed); err != nil {
				return err
			}
		}
	}

	for _, t := range s.Database().DomainsUsing(next.OID) {
		changed := t.Clone()
		d := changed.Domain
		d.Default = rename(d.Default)
		different := d.Default != t.Domain.Default
		for i := range d.Checks {
			d.Checks[i].Check = rename(d.Checks[i].Check)
			different = different || d.Checks[i].Check != t.Domain.Checks[i].Check
		}

		if different {
			if err := s.Changes().Put(changed); err != nil {
				return err
			}
		}
	}

	return nil
}

// rewriteTable applies rewrite to the text of a table's checks, trigger conditions, defaults and generated columns.
func rewriteTable(t *engine.Table, rewrite func(string) string) (next *engine.Table, different bool) {
	next = t.Clone()
	for i := range next.Constraints {
		if c := &next.Constraints[i]; c.Kind == engine.ConstraintCheck {
			c.Check = rewrite(c.Check)
			different = different || c.Check != t.Constraints[i].Check
		}
	}

	for i := range next.Triggers {
		x := &next.Triggers[i]
		x.When = rewrite(x.When)
		different = different || x.When != t.Triggers[i].When
	}

	for i := range next.Columns {
		c := &next.Columns[i]
		if c.Default == nil {
			continue
		}

		d := *c.Default
		d.Pieces = slices.Clone(d.Pieces)
		for k := range d.Pieces {
			d.Pieces[k] = rewrite(d.Pieces[k])
		}

		if !slices.Equal(d.Pieces, c.Default.Pieces) {
			c.Default = &d
			different = true
		}
	}

	return next, different
}
