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

// checkEquality checks a key of a unique index whose operator class has another equality than its type. seqd's index
// keys always follow the comparison of their type. It rejects the case-sensitive text_ops for citext, and warns about
// bpchar_ops, which differs only in trailing spaces.
func (s *executor) checkEquality(t *engine.Table, i *engine.Index, c *engine.IndexColumn) error {
	if !i.Unique || c.OpClass == "" {
		return nil
	}

	switch typ, class := query.IndexKey(s.Evaluator(), t, c).Type, query.IndexOpClass(s.Evaluator(), t, i, c); {
	case class.IsFor(typ):
	case pgtypes.IsCitext(typ):
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"seqd does not support operator class %s for type citext in a unique index", class.Name).
			WithHint("Create the index on the value cast to text.")
	case class.Takes == pgtypes.BPChar:
		s.Notice(sqlstate.Warningf(sqlstate.FeatureNotSupported,
			"operator class %s does not ignore trailing spaces for type %s", class.Name, pgtypes.Format(typ)).
			WithHint("Create the index on the value cast to bpchar."))
	}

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

	const format = "data type %s has no default operator class for access method \"%s\""

	// With btree_gin or btree_gist, seqd accepts every type that has an order.
	_, installed := s.extension("btree_" + method)
	if _, ordered := query.HasOpClass("btree", typ); installed && ordered {
		s.Notice(sqlstate.Warningf(sqlstate.UndefinedObject, format, pgtypes.Format(shown), method).
			WithHint("PostgreSQL rejects this index."))
		return nil
	}

	return sqlstate.Errorf(sqlstate.UndefinedObject, format, pgtypes.Format(shown), method).
		WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
}

// opClass resolves the operator class that an index element names, and returns it as engine.IndexColumn stores it.
func (s *executor) opClass(e *parser.IndexElem, method string, typ pgtypes.OID) (string, error) {
	class, isDefault, err := namespace.ResolveOpClass(s.Evaluator(), e.OpClass, method, typ)
	// Earlier releases kept the class when a column's type changed. Skipping the index would lose its uniqueness.
	if err != nil && err.Code == sqlstate.DatatypeMismatch && s.RestoringDump() {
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
		// Only GiST and BRIN have classes with options.
		if _, err := strconv.ParseFloat(o.Value, 64); err != nil || !known || (method != "gist" && method != "brin") {
			s.Notice(sqlstate.Warningf(sqlstate.InvalidParameterValue,
				"ignoring invalid operator class parameter \"%s\"", o.Name))
			continue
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

// refitIndexes adapts the indexes of t to its new column types, so that a dump can create them. The argument before is
// the table with the old types. PostgreSQL rejects a type that does not fit an index.
func (s *executor) refitIndexes(before, t *engine.Table) error {
	var changed []*engine.Index
	s.Database().IndexesOf(t.OID, func(i *engine.Index) bool {
		next := *i
		next.Columns = slices.Clone(i.Columns)
		for k := range next.Columns {
			c := &next.Columns[k]
			if typ := query.IndexKey(s.Evaluator(), t, c).Type; typ != query.IndexKey(s.Evaluator(), before, c).Type {
				s.refitKey(t, i, c, typ)
			}
		}

		if !slices.Equal(next.Columns, i.Columns) {
			changed = append(changed, &next)
		}

		return true
	})

	for _, i := range changed {
		if err := s.Changes().Put(i); err != nil {
			return err
		}
	}

	return nil
}

// refitKey removes the operator class and the collation of an index key if they do not fit its new type.
func (s *executor) refitKey(t *engine.Table, i *engine.Index, c *engine.IndexColumn, typ pgtypes.OID) {
	if c.Collation != "" && syscat.TypeCollation(typ) == 0 {
		s.Notice(sqlstate.Warningf(sqlstate.DatatypeMismatch, "collations are not supported by type %s",
			pgtypes.Format(typ)).
			WithDetail("The collation was removed from index \"%s\".", i.Name))
		c.Collation = ""
	}

	class := syscat.OpClassOf(i, c, typ)
	// See checkEquality.
	fits := class.IsFor(typ) || (builtin.BinaryCoercible(typ, class.Takes) && !(i.Unique && pgtypes.IsCitext(typ)))
	if c.OpClass != "" && class.OID != 0 && !fits {
		s.Notice(sqlstate.Warningf(sqlstate.DatatypeMismatch, "operator class \"%s\" does not accept data type %s",
			class.Name, pgtypes.Format(typ)).
			WithDetail("Index \"%s\" now uses the default operator class.", i.Name))
		c.OpClass = ""
	}

	if err := s.hasOpClass(t, i.Method, c); err != nil {
		s.Notice(sqlstate.Warningf(sqlstate.UndefinedObject, "%s", sqlstate.From(err).Message).
			WithHint("Drop index \"%s\", or a dump of this database will not load.", i.Name))
	}
}
