package ddl

import (
	"strconv"

	"seqd/engine"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// Skipped is the command tag of a statement that is skipped while a dump is being restored.
const Skipped = "SKIPPED"

// Omission is a category of things that are skipped while a dump is being restored.
type Omission byte

const (
	OmitRows      Omission = iota + 1
	OmitStatement          // A statement on a kind of object that seqd does not support.
	OmitMissing            // A statement on an object that is missing because it was skipped.
	OmitRole               // An owner or grantee that does not exist.
	OmitType               // The type of a column.
	OmitTable              // The partitioning or inheritance of a table.
	OmitPart               // A constraint or an index.
	OmitEncoding           // The encoding of a database.
	OmitView               // A view whose query needs a missing object or feature.
	OmitDefault            // The default of a column or a domain.
	OmitGenerated          // The expression of a generated column.
	OmitTrigger            // A trigger or a rule.
	OmitCheck              // The evaluation of a check constraint for a row.
	OmitValue              // The value of a generated column in a row.
	OmitCollation          // The collation of a column or a domain.
)

// checkDefault checks the default of a column or a domain, and reports whether it is NULL. While a dump is being
// restored, it replaces a default that seqd cannot evaluate. It returns the expression to use, and updates text.
func (s *executor) checkDefault(
	x parser.Expr, text *string, name string, typ pgtypes.OID, typmod int32,
) (parser.Expr, bool, error) {
	ev := s.Evaluator()
	null, err := query.CheckDefault(x, ev, name, typ, typmod)
	if err == nil || !s.RestoringDump() {
		return x, null, err
	}

	// A column of a missing type has become a text column, so it can keep a constant of that type.
	if cast, ok := x.(*parser.TypeCast); ok && (typ == pgtypes.Text || typ == pgtypes.TextArray) &&
		s.UnlessSkipping(err) == nil {
		_, constant := cast.Arg.(*parser.Const)
		if _, missing := namespace.Resolve(ev, &cast.Type); constant && missing != nil {
			if null, err := query.CheckDefault(cast.Arg, ev, name, typ, typmod); err == nil {
				return cast.Arg, null, nil
			}
		}
	}

	if err := s.Omit(OmitDefault, err); err != nil {
		return nil, false, err
	}

	*text = dumprules.FailingDefault(*text, pgtypes.Format(typ))
	x, err = query.ParseStored(ev, *text)
	return x, false, err
}

// relaxRowSecurity executes DISABLE and NO FORCE ROW LEVEL SECURITY, which open a table that a load has closed. It does
// nothing for any other action of ALTER TABLE.
func (s *executor) relaxRowSecurity(t *engine.Table, action string) error {
	flags := s.Database().RowSecurity(t.OID)
	switch action {
	case parser.DisableRowSecurity:
		return s.Changes().SetRowSecurity(t.OID, flags&^engine.RowSecurityEnabled)
	case parser.NoForceRowSecurity:
		return s.Changes().SetRowSecurity(t.OID, flags&^engine.RowSecurityForced)
	}

	return nil
}

// keepClosed closes a new table if it was closed in the source of a dump.
func (s *executor) keepClosed(t *engine.Table, options []parser.RelOption) error {
	for _, o := range options {
		if o.Name == engine.RowSecurityOption && !engine.IsTemporary(t.OID) {
			flags, _ := strconv.Atoi(o.Value) // Any other value closes the table too.
			forced := engine.RowSecurity(flags) & engine.RowSecurityForced
			return s.Changes().SetRowSecurity(t.OID, engine.RowSecurityEnabled|forced)
		}
	}

	return nil
}
