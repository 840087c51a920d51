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

func usesTemporarySequence(c engine.Column) bool {
	return c.Default != nil && slices.ContainsFunc(c.Default.Sequences, engine.IsTemporary)
}
