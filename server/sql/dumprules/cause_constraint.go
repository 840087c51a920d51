package dumprules

import (
	"errors"
	"slices"
	"unicode/utf8"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/plpgsql"
	"seqd/server/sql/query"
)

// The rows of a dump satisfied the dump's constraints in PostgreSQL. A restore explains a violation if the constraint
// depends on something that seqd lacks or has changed: rows, a type, a collation or the locale.

// Locale reports whether the locale explains the error of a constraint or a generated column for one row. The order of
// strings can make a condition false or lead to RAISE, but does not explain a data exception such as a
// division by zero.
func (c Causes) Locale(effect query.LocaleEffect, err error) bool {
	return c.PgDump && (effect == query.CharactersEffect ||
		(effect == query.OrderEffect && (sqlstate.CodeOf(err)[:2] != "22" || errors.Is(err, plpgsql.ErrRaised))))
}

// newConstraint reports whether the restore explains why the rows of a table violate a constraint that is being added.
func (c Causes) newConstraint(stmt *parser.AlterTableStmt, e *sqlstate.Error) bool {
	t := c.Table(stmt.Name)
	if t == nil {
		return false
	}

	return c.hasNullColumn(t) || (e.Code == sqlstate.ForeignKeyViolation && c.foreignKey(t, e)) ||
		slices.ContainsFunc(stmt.Commands, func(cmd parser.AlterTableCmd) bool {
			k := cmd.Constraint
			switch {
			case k == nil:
				return false
			case e.Code == sqlstate.ForeignKeyViolation:
				referenced := c.Table(k.References)
				return c.LacksRows(referenced) || c.keyDiffers(t, columnNumbers(t, k.Columns...), e) ||
					c.keyDiffers(referenced, columnNumbers(referenced, k.RefColumns...), e)
			case e.Code == sqlstate.CheckViolation && k.Expr != nil:
				return c.readsChanged(t, columnsOf(t, k.Expr)) || c.localeMatters(t, k.Expr, nil)
			}

			return e.Code == sqlstate.UniqueViolation && c.localeChangesKey(t, columnNumbers(t, k.Columns...), e)
		})
}

// newIndex reports whether the restore explains a duplicate key in an index that is being created. A type or collation
// that was replaced cannot make stored values equal, but it can change the result of an expression. Identical rows have
// equal keys in the source too, unless seqd has computed their values, or the predicate excluded them there.
func (c Causes) newIndex(stmt *parser.CreateIndexStmt, e *sqlstate.Error) bool {
	t := c.Table(stmt.Table)
	differs := func(x parser.Expr, e *sqlstate.Error) bool {
		return x != nil && (c.readsChanged(t, columnsOf(t, x)) || c.localeMatters(t, x, e))
	}

	return t != nil && (differs(stmt.Where, nil) || slices.ContainsFunc(stmt.Elements, func(key parser.IndexElem) bool {
		if key.Expr != nil && errors.Is(e, query.ErrIdenticalRows) {
			return c.generatedDiffers(t, columnsOf(t, key.Expr), nil) || c.hasNullColumn(t)
		}
		return differs(key.Expr, e) || c.localeChangesKey(t, columnNumbers(t, key.Column), e)
	}))
}

// violation reports whether the restore explains why a loaded row violates a constraint that the error names.
func (c Causes) violation(e *sqlstate.Error) bool {
	t := c.Table(parser.RangeVar{Schema: e.Schema, Name: e.Table})
	switch {
	case t == nil:
		return false
	case e.Code == sqlstate.ForeignKeyViolation:
		return c.foreignKey(t, e)
	case e.Code == sqlstate.NotNullViolation:
		return c.generatedDiffers(t, columnNumbers(t, e.Column), nil)
	}

	k := t.Constraint(e.Constraint)
	return k != nil && c.readsChanged(t, k.Columns)
}

// foreignKey reports whether the restore explains the violation of an existing foreign key of t.
func (c Causes) foreignKey(t *engine.Table, e *sqlstate.Error) bool {
	k := t.Constraint(e.Constraint)
	if k == nil {
		return false
	}
	referenced, _ := c.DB.TableByOID(k.References)
	return c.LacksRows(referenced) || c.keyDiffers(t, k.Columns, e) || c.keyDiffers(referenced, k.ReferencedColumns, e)
}

// keyDiffers reports whether values of some columns that were equal in PostgreSQL can differ in seqd. t may be nil.
func (c Causes) keyDiffers(t *engine.Table, columns []int16, e *sqlstate.Error) bool {
	return c.readsChanged(t, columns) || c.localeChangesKey(t, columns, e)
}

// localeChangesKey reports whether the locale can change the values of some columns, or decide which are equal.
func (c Causes) localeChangesKey(t *engine.Table, columns []int16, e *sqlstate.Error) bool {
	caseMatters := c.PgDump && !isASCII(e.Detail) && !errors.Is(e, query.ErrIdenticalRows)
	return c.generatedDiffers(t, columns, e) || (caseMatters && anyColumn(t, columns, func(column *engine.Column) bool {
		return pgtypes.OID(column.Type) == pgtypes.Citext || pgtypes.OID(column.Type) == pgtypes.CitextUnicode
	}))
}

// readsChanged reports whether one of the columns may have lost its type or collation, or may hold other values than it
// did in PostgreSQL.
func (c Causes) readsChanged(t *engine.Table, columns []int16) bool {
	return c.generatedDiffers(t, columns, nil) || anyColumn(t, columns, func(column *engine.Column) bool {
		return c.redefined(t, column) || (!column.NotNull && c.hasNullColumn(t))
	})
}

// redefined reports whether a column may have become a text column, or lost its collation.
func (c Causes) redefined(t *engine.Table, column *engine.Column) bool {
	if !slices.Contains([]pgtypes.OID{pgtypes.Text, pgtypes.TextArray, pgtypes.Varchar, pgtypes.BPChar},
		pgtypes.OID(column.Type)) {
		return false
	}

	for d, ok := c.DB.TypeByOID(column.Domain); ok && d.Domain != nil; d, ok = c.DB.TypeByOID(d.Domain.Over) {
		if c.has(Columns(d.Name)) {
			return true
		}
	}

	return c.has(Columns(t.Name)) || slices.ContainsFunc(c.ancestors(t.OID, false), func(oid engine.OID) bool {
		parent, ok := c.DB.TableByOID(oid)
		return ok && c.has(Columns(parent.Name))
	})
}

// generatedDiffers reports whether the locale can change the value of a generated column. For e, see localeMatters.
func (c Causes) generatedDiffers(t *engine.Table, columns []int16, e *sqlstate.Error) bool {
	return c.PgDump && anyColumn(t, columns, func(column *engine.Column) bool {
		if !column.Generated || column.Default == nil {
			return false
		}
		x, err := query.ParseStored(c.Session, column.Default.Pieces[0])
		return err == nil && c.localeMatters(t, x, e)
	})
}

// localeMatters reports whether the locale can change the result of an expression. If e is not nil, its detail shows
// that result as part of a key. Case conversion then matters only if the key is not ASCII.
func (c Causes) localeMatters(t *engine.Table, x parser.Expr, e *sqlstate.Error) bool {
	if !c.PgDump {
		return false
	}
	use := query.LocaleUseOf(x, c.Session, t)
	return use > query.LocaleCase || (use == query.LocaleCase && (e == nil || !isASCII(e.Detail)))
}

func isASCII(s string) bool { return utf8.RuneCountInString(s) == len(s) }

func anyColumn(t *engine.Table, numbers []int16, is func(*engine.Column) bool) bool {
	return t != nil &&
		slices.ContainsFunc(numbers, func(n int16) bool { return t.ColumnAt(n) != nil && is(t.ColumnAt(n)) })
}

// columnNumbers returns the numbers of the named columns that exist. t may be nil.
func columnNumbers(t *engine.Table, names ...string) (numbers []int16) {
	if t == nil {
		return nil
	}

	for _, name := range names {
		if column, n := t.Column(name); column != nil {
			numbers = append(numbers, n)
		}
	}

	return numbers
}

// columnsOf returns the numbers of the columns that an expression reads.
func columnsOf(t *engine.Table, x parser.Expr) (numbers []int16) {
	for _, ref := range parser.NodesIn[*parser.ColumnRef](x) {
		numbers = append(numbers, columnNumbers(t, ref.Fields...)...)
	}
	return numbers
}
