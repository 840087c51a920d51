package ddl

import (
	"slices"

	"seqd/engine"
)

// CheckTemporaryUses rejects a commit that leaves a reference to a temporary object. The state machine does not know
// such objects, so it would report a conflict, which no retry can resolve. The check waits for the commit, because a
// transaction can fill a column from a temporary sequence and then drop the default.
func CheckTemporaryUses(c *engine.Commit) error {
	if c == nil {
		return nil
	}

	for _, w := range c.Writes {
		put, ok := w.(*engine.Put)
		if !ok {
			continue
		}

		switch o := put.Object.(type) {
		case *engine.Table:
			if slices.ContainsFunc(o.Columns, usesTemporarySequence) {
				return errTemporaryDependency("sequence")
			}
		case *engine.DefaultACL:
			if engine.IsTemporary(o.Schema) {
				return errTemporaryDependency("schema")
			}
		}
	}

	return nil
}

// rejectTemporaryConstants rejects a permanent object whose expressions start to name a temporary one. Its OID means
// nothing to other sessions. CheckTemporaryUses handles the sequences in column defaults.
func (s *executor) rejectTemporaryConstants(old, o engine.Object) (err error) {
	if engine.IsTemporary(o.Key().OID) {
		return nil
	}

	for _, text := range newTexts(storedExpressions(old), storedExpressions(o)) {
		engine.EachConstant(text, func(oid engine.OID, _ string, _ bool) {
			if table, _ := engine.TypedTable(oid); table != engine.InvalidOID {
				oid = table
			}
			if !engine.IsTemporary(oid) {
				return
			}

			if _, ok := s.Database().RelationByOID(oid); ok {
				err = errTemporaryDependency("table or sequence")
			} else if _, ok := s.Database().FunctionByOID(oid); ok {
				err = errTemporaryDependency("function")
			} else if _, ok := s.Database().SchemaByOID(oid); ok {
				err = errTemporaryDependency("schema")
			}
		})
	}

	return err
}

func usesTemporarySequence(c engine.Column) bool {
	return c.Default != nil && slices.ContainsFunc(c.Default.Sequences, engine.IsTemporary)
}
