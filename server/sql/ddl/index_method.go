package ddl

import (
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
	"seqd/server/sql/syscat"
)

// indexMethods lists the capabilities of each index access method (PostgreSQL's IndexAmRoutine).
var indexMethods = map[string]struct{ unique, include, several, order bool }{
	"btree": {true, true, true, true}, "hash": {}, "gist": {include: true, several: true}, "gin": {several: true},
	"spgist": {include: true}, "brin": {several: true},
}

// methodFits rejects an index that needs a feature that its access method lacks (DefineIndex and ComputeIndexAttrs).
func (s *executor) methodFits(t *engine.Table, i *engine.Index) error {
	can, ok := indexMethods[i.Method]
	if !ok {
		return sqlstate.Errorf(sqlstate.UndefinedObject, "access method \"%s\" does not exist", i.Method)
	}

	for _, x := range []struct {
		asked, can bool
		what       string
	}{
		{i.Unique, can.unique, "unique indexes"}, {i.Include != nil, can.include, "included columns"},
		{len(i.Columns) > 1, can.several, "multicolumn indexes"},
	} {
		if x.asked && !x.can {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "access method \"%s\" does not support %s",
				i.Method, x.what)
		}
	}

	for _, c := range i.Columns {
		if err := rejectVirtual(t, "indexes", c.Number); err != nil {
			return err
		}
		if err := s.hasOpClass(t, i.Method, &c); err != nil {
			return err
		}
		if err := s.checkEquality(t, i, &c); err != nil {
			return err
		}
		if c.Desc && !can.order {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"access method \"%s\" does not support ASC/DESC options", i.Method)
		}
		if c.NullsFirst && !can.order {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"access method \"%s\" does not support NULLS FIRST/LAST options", i.Method)
		}
	}

	return nil
}

// checkEquality rejects a key of a unique index whose operator class has another equality than its type, because seqd's
// index keys always follow the comparison of their type. text_ops is case-sensitive for citext, and bpchar_ops ignores
// trailing spaces.
func (s *executor) checkEquality(t *engine.Table, i *engine.Index, c *engine.IndexColumn) error {
	if !i.Unique || c.OpClass == "" {
		return nil
	}

	typ, class := query.IndexKey(s.Evaluator(), t, c).Type, query.IndexOpClass(s.Evaluator(), t, i, c)
	reject := func(cast string) *sqlstate.Error {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"seqd does not support operator class %s for type %s in a unique index", class.Name, pgtypes.Format(typ)).
			WithHint("Create the index on the value cast to %s.", cast)
	}

	switch {
	case class.IsFor(typ):
	case pgtypes.IsCitext(typ):
		return reject("text")
	case class.Takes == pgtypes.BPChar:
		return s.warnIfSkipping(reject("bpchar"))
	}

	return nil
}

// warnIfSkipping returns the error about a definition that seqd can store, and that a dump by seqd can therefore
// contain. With seqd.skip_unsupported, it only warns, so that the definition loads.
func (s *executor) warnIfSkipping(e *sqlstate.Error) error {
	if err := s.UnlessSkipping(e); err != nil {
		return err
	}

	s.Notice(sqlstate.Warningf(e.Code, "%s", e.Message).
		WithDetail("The definition is accepted because seqd.skip_unsupported is on."))
	return nil
}

// hasOpClass rejects an index column that names no operator class if its type has no default class for the method.
func (s *executor) hasOpClass(t *engine.Table, method string, c *engine.IndexColumn) error {
	if c.OpClass != "" {
		return nil
	}

	typ := pgtypes.OID(0)
	shown := pgtypes.OID(0)
	if column := t.ColumnAt(c.Number); column != nil {
		typ, shown = pgtypes.OID(column.Type), declaredType(column)
	} else {
		typ = query.TypeOf(s.Evaluator(), t, c.Expression)
		if typ == 0 {
			return nil // The type of the expression is unknown.
		}
		shown = typ
	}

	if extension, ok := query.HasOpClass(method, typ); ok {
		if _, installed := s.extension(extension); installed || extension == "" {
			return nil
		}
	}

	err := sqlstate.Errorf(sqlstate.UndefinedObject,
		"data type %s has no default operator class for access method \"%s\"", pgtypes.Format(shown), method).
		WithHint("You must specify an operator class for the index or define a default operator class for the data type.")

	// With btree_gin or btree_gist, a stored index can have any type that has an order.
	_, installed := s.extension("btree_" + method)
	if _, ordered := query.HasOpClass("btree", typ); installed && ordered {
		return s.warnIfSkipping(err)
	}

	return err
}

// opClass resolves the operator class that an index element names, and returns it as engine.IndexColumn stores it.
func (s *executor) opClass(e *parser.IndexElem, method string, typ pgtypes.OID) (string, error) {
	class, isDefault, err := namespace.ResolveOpClass(s.Evaluator(), e.OpClass, method, typ)
	// Earlier releases kept the class when a column's type changed. Skipping the index would lose its uniqueness.
	if err != nil && err.Code == sqlstate.DatatypeMismatch && s.RestoringDump() && s.Evaluator().LoadsPgDump() {
		s.Notice(sqlstate.Warningf(err.Code, "%s", err.Message).
			WithDetail("The index uses the default operator class."))
		return "", nil
	}
	if err != nil {
		return "", err
	}

	var options []string
	for _, o := range e.OpClassOptions {
		known := slices.Contains([]string{"siglen", "n_distinct_per_range", "false_positive_rate", "values_per_range"},
			o.Name)
		if !known || (method != "gist" && method != "brin") { // Only GiST and BRIN have classes with options.
			return "", sqlstate.Errorf(sqlstate.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
		}
		if _, err := strconv.ParseFloat(o.Value, 64); err != nil {
			return "", sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid value for option \"%s\": %s",
				o.Name, o.Value)
		}
		options = append(options, o.Name+"='"+o.Value+"'")
	}

	switch {
	case options != nil:
		return class + " (" + strings.Join(options, ", ") + ")", nil
	case isDefault:
		return "", nil
	}

	return class, nil
}

// indexesStillFit rejects the new column types of t if they do not fit its indexes. The argument before is the table
// with the old types.
func (s *executor) indexesStillFit(before, t *engine.Table) (err error) {
	s.Database().IndexesOf(t.OID, func(i *engine.Index) bool {
		for k := 0; k < len(i.Columns) && err == nil; k++ {
			c := &i.Columns[k]
			if typ := query.IndexKey(s.Evaluator(), t, c).Type; typ != query.IndexKey(s.Evaluator(), before, c).Type {
				err = s.indexKeyFits(t, i, c, typ)
			}
		}
		return err == nil
	})

	return err
}

// indexKeyFits returns an error if the collation or the operator class of an index key does not fit its new type.
func (s *executor) indexKeyFits(t *engine.Table, i *engine.Index, c *engine.IndexColumn, typ pgtypes.OID) error {
	if c.Collation != "" && syscat.TypeCollation(typ) == 0 {
		return sqlstate.Errorf(sqlstate.DatatypeMismatch, "collations are not supported by type %s",
			pgtypes.Format(typ))
	}

	class := syscat.OpClassOf(i, c, typ)
	if c.OpClass != "" && class.OID != 0 && !class.IsFor(typ) && !builtin.BinaryCoercible(typ, class.Takes) {
		return sqlstate.Errorf(sqlstate.DatatypeMismatch, "operator class \"%s\" does not accept data type %s",
			class.Name, pgtypes.Format(typ))
	}
	if err := s.hasOpClass(t, i.Method, c); err != nil {
		return err
	}

	return s.checkEquality(t, i, c)
}
