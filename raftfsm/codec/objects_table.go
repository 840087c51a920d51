package codec

import (
	"fmt"
	"slices"

	"seqd/engine"
)

// This file describes tables, views and indexes.

func (c *coder) table(o *engine.Table) {
	unsigned(c, 1, &o.OID)
	unsigned(c, 2, &o.Schema)
	text(c, 3, &o.Name)
	unsigned(c, 4, &o.Owner)
	unsigned(c, 5, &o.Persistence)
	list(c, 6, &o.Columns, c.column)
	list(c, 7, &o.Constraints, c.constraint)
	privileges(c, 8, &o.ACL)
	unsigned(c, 9, &o.Version)
	optional(c, 10, &o.View, c.view)        // since format 5
	identifiers(c, 11, &o.DisabledTriggers) // since format 6
	list(c, 12, &o.Triggers, c.trigger)     // since format 8

	if c.decoded() {
		c.fail(checkPersistence(o.Persistence))
	}
}

func checkPersistence(p engine.Persistence) error {
	switch p {
	case engine.Permanent, engine.Unlogged, engine.Temporary:
		return nil
	}
	return fmt.Errorf("unknown relation persistence code %d", p)
}

func (c *coder) column(o *engine.Column) {
	text(c, 1, &o.Name)
	unsigned(c, 2, &o.Type)
	signed(c, 3, &o.Typmod)
	signed(c, 4, &o.Dims)
	boolean(c, 5, &o.NotNull)
	boolean(c, 6, &o.Dropped)
	unsigned(c, 7, &o.Identity)
	optional(c, 8, &o.Default, c.columnDefault)
	unsigned(c, 9, &o.Collation)
	privileges(c, 10, &o.ACL)
	unsigned(c, 11, &o.Domain)    // since format 4
	boolean(c, 12, &o.Generated)  // since format 4
	columnNumbers(c, 13, &o.From) // since format 4
	boolean(c, 14, &o.Virtual)    // since format 6
	text(c, 15, &o.NotNullName)   // since format 6
}

// columnDefault describes a column default, which is stored as pieces of text with a sequence reference between each
// pair. Empty pieces are encoded too, because omitting one would shift the references.
func (c *coder) columnDefault(o *engine.Default) {
	unsigned(c, 1, &o.OID)
	texts(c, 2, &o.Pieces)
	identifiers(c, 3, &o.Sequences)

	if c.decoded() && (len(o.Pieces) != len(o.Sequences)+1 || slices.Contains(o.Sequences, 0)) {
		c.fail(fmt.Errorf("invalid column default: its stored expression is malformed (%d SQL text fragments, %d sequence references)",
			len(o.Pieces), len(o.Sequences)))
	}
}

func (c *coder) constraint(o *engine.Constraint) {
	unsigned(c, 1, &o.OID)
	text(c, 2, &o.Name)
	unsigned(c, 3, &o.Kind)
	columnNumbers(c, 4, &o.Columns)
	unsigned(c, 5, &o.Index)
	unsigned(c, 6, &o.References)
	columnNumbers(c, 7, &o.ReferencedColumns)
	unsigned(c, 8, &o.OnUpdate)
	unsigned(c, 9, &o.OnDelete)
	unsigned(c, 10, &o.Match)
	text(c, 11, &o.Check)
	boolean(c, 12, &o.NoInherit)
	boolean(c, 13, &o.Deferrable)
	boolean(c, 14, &o.Deferred)
	boolean(c, 15, &o.NotValid)
	boolean(c, 16, &o.NotEnforced)         // since format 6
	columnNumbers(c, 17, &o.DeleteColumns) // since format 6
}

func (c *coder) trigger(o *engine.Trigger) {
	unsigned(c, 1, &o.OID)
	text(c, 2, &o.Name)
	unsigned(c, 3, &o.Function)
	unsigned(c, 4, &o.Type)
	unsigned(c, 5, &o.Enabled)
	columnNumbers(c, 6, &o.Columns)
	text(c, 7, &o.When)
	columnNumbers(c, 8, &o.WhenColumns)
	texts(c, 9, &o.Args)
}

func (c *coder) index(o *engine.Index) {
	unsigned(c, 1, &o.OID)
	unsigned(c, 2, &o.Schema)
	text(c, 3, &o.Name)
	unsigned(c, 4, &o.Table)
	boolean(c, 5, &o.Unique)
	boolean(c, 6, &o.Primary)
	boolean(c, 7, &o.NullsNotDistinct)
	text(c, 8, &o.Method)
	list(c, 9, &o.Columns, c.indexColumn)
	columnNumbers(c, 10, &o.Include)
	text(c, 11, &o.Predicate)
	unsigned(c, 12, &o.Version)
}

func (c *coder) indexColumn(o *engine.IndexColumn) {
	signed(c, 1, &o.Number)
	text(c, 2, &o.Expression)
	text(c, 3, &o.Collation)
	text(c, 4, &o.OpClass)
	boolean(c, 5, &o.Desc)
	boolean(c, 6, &o.NullsFirst)
}

func (c *coder) view(o *engine.View) {
	unsigned(c, 1, &o.Rule)
	text(c, 2, &o.Query)
	boolean(c, 3, &o.Escapes)
	list(c, 4, &o.Bindings, c.binding)
	list(c, 5, &o.Uses, c.use)
	list(c, 6, &o.Options, c.parameter)
}

func (c *coder) binding(o *engine.Binding) {
	unsigned(c, 1, &o.Kind)
	text(c, 2, &o.Written)
	unsigned(c, 3, &o.OID)
	text(c, 4, &o.Value)
	texts(c, 5, &o.Columns) // A dropped column has an empty name, and keeps its position.
}

func (c *coder) use(o *engine.Use) {
	unsigned(c, 1, &o.Class)
	unsigned(c, 2, &o.OID)
	signed(c, 3, &o.Sub)
	unsigned(c, 4, &o.Table)
	unsigned(c, 5, &o.Type)
}
