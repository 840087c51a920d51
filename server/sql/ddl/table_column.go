package ddl

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
	"seqd/server/sql/syscat"
)

// serials maps the serial pseudo-types of CREATE TABLE to the types that the columns actually get.
var serials = map[string]pgtypes.OID{
	"smallserial": pgtypes.Int2, "serial2": pgtypes.Int2, "serial": pgtypes.Int4, "serial4": pgtypes.Int4,
	"bigserial": pgtypes.Int8, "serial8": pgtypes.Int8,
}

// columnMaker is the state of a column that is being added or altered.
type columnMaker struct {
	*tableMaker
	c          engine.Column
	sawNull    bool
	sawNotNull bool
	sawDefault bool
	identity   bool
	domain     bool // whether the declared type is a domain
}

func errIdentityType() error {
	return sqlstate.New(sqlstate.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")
}

// addColumn corresponds to PostgreSQL's transformColumnDefinition. It returns the column's constraints that must be
// created as table constraints.
func (m *tableMaker) addColumn(d *parser.TableColumn) ([]parser.Constraint, error) {
	k := &columnMaker{tableMaker: m, c: engine.Column{Name: d.Name, Typmod: -1}}
	serial := pgtypes.OID(0)
	if len(d.Type.Names) == 1 {
		serial = serials[d.Type.Names[0]]
	}

	var err error
	if serial != 0 {
		if d.Type.ArrayDims > 0 {
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "array of serial is not implemented").
				At(int(d.Type.Pos))
		}
		k.c.Type = engine.OID(serial)
	} else if err = k.setType(&d.Type); err != nil {
		if err = m.s.Omit(OmitType, err); err == nil {
			err = k.setType(&parser.TypeName{Names: []string{"pg_catalog", "text"}, ArrayDims: d.Type.ArrayDims})
		}
		if err != nil {
			return nil, err
		}
	}

	if err := m.s.Omit(OmitCollation, k.setCollation(d)); err != nil {
		return nil, err
	}

	if serial != 0 {
		if err := k.serial(serial); err != nil {
			return nil, err
		}
	}

	var of []parser.Constraint
	for i := range d.Constraints {
		c := &d.Constraints[i]
		table, err := k.constraint(c, serial != 0)
		if err != nil {
			return nil, err
		}

		if table {
			next := *c
			next.Columns = []string{d.Name}
			of = append(of, next)
		}
	}

	return of, m.append(k.c)
}

func (k *columnMaker) setType(t *parser.TypeName) error {
	d, err := namespace.Resolve(k.s.Evaluator(), t)
	if err != nil {
		return err
	}

	oid := d.Type
	typmod := d.Typmod
	if err := k.s.mayUseType(engine.OID(max(d.Domain, oid))); err != nil {
		return err
	}
	if pgtypes.IsPseudo(oid) {
		return sqlstate.Errorf(sqlstate.InvalidTableDefinition, "column \"%s\" has pseudo-type %s",
			k.c.Name, pgtypes.Format(oid))
	}

	k.c.Type = engine.OID(oid)
	k.c.Typmod = typmod
	k.c.Dims = int32(t.ArrayDims)
	k.domain = namespace.IsDomain(k.s.Evaluator(), t)
	k.c.Domain = engine.OID(d.Domain)
	return nil
}

// setCollation sets the collation that COLLATE names. Without COLLATE, the column has the collation of its type.
func (k *columnMaker) setCollation(d *parser.TableColumn) error {
	k.c.Collation = 0
	if d.Collation == nil {
		return nil
	}

	coll, err := namespace.ResolveCollation(d.Collation, pgtypes.OID(k.c.Type), k.s.Evaluator())
	if err != nil {
		return err.At(int(d.CollatePos))
	}

	if coll == 0 && syscat.ColumnCollation(k.s.Database(), &k.c) != 0 { // The clause overrides the column's domain.
		coll = syscat.TypeCollation(pgtypes.OID(k.c.Type))
	}

	k.c.Collation = coll
	return nil
}

// constraint applies a column constraint. It returns true if the constraint must be created as a table constraint.
func (k *columnMaker) constraint(c *parser.Constraint, serial bool) (bool, error) {
	// The constraints that serial implies have no position in the statement.
	where := func(format string) error {
		e := sqlstate.Errorf(sqlstate.SyntaxError, format, k.c.Name, k.table.Name)
		if serial {
			return e
		}
		return e.At(int(c.Pos))
	}

	switch c.Kind {
	case parser.ConstraintNull:
		if k.sawNotNull || k.c.NotNull {
			return false, where("conflicting NULL/NOT NULL declarations for column \"%s\" of table \"%s\"")
		}
		k.sawNull = true

	case parser.ConstraintNotNull:
		if k.sawNull {
			return false, where("conflicting NULL/NOT NULL declarations for column \"%s\" of table \"%s\"")
		}
		k.c.NotNull = true
		k.sawNotNull = true
		k.c.NotNullName = cmp.Or(k.c.NotNullName, c.Name)

	case parser.ConstraintDefault:
		switch {
		case k.sawDefault || serial:
			return false, where("multiple default values specified for column \"%s\" of table \"%s\"")
		case k.c.Generated:
			return false, where("both default and generation expression specified for column \"%s\" of table \"%s\"")
		case k.identity:
			return false, where("both default and identity specified for column \"%s\" of table \"%s\"")
		}

		k.sawDefault = true
		return false, k.setDefault(c.Expr, c.Text)

	case parser.ConstraintIdentity:
		switch {
		case k.c.Generated:
			return false, where("both identity and generation expression specified for column \"%s\" of table \"%s\"")
		case k.identity:
			return false, where("multiple identity specifications for column \"%s\" of table \"%s\"")
		case k.sawNull:
			return false, where("conflicting NULL/NOT NULL declarations for column \"%s\" of table \"%s\"")
		case k.sawDefault || serial:
			return false, where("both default and identity specified for column \"%s\" of table \"%s\"")
		}

		return false, k.makeIdentity(c.Always, c.Options)

	case parser.ConstraintGenerated:
		switch {
		case k.c.Generated:
			return false, where("multiple generation clauses specified for column \"%s\" of table \"%s\"")
		case k.sawDefault || serial:
			return false, where("both default and generation expression specified for column \"%s\" of table \"%s\"")
		case k.identity:
			return false, where("both identity and generation expression specified for column \"%s\" of table \"%s\"")
		}

		k.c.Generated = true
		k.c.Virtual = c.Virtual
		k.generations = append(k.generations, generation{int16(len(k.table.Columns) + 1), c})

	default:
		return true, nil
	}

	return false, nil
}

// serial creates the sequence and the default of a serial column.
func (k *columnMaker) serial(typ pgtypes.OID) error {
	oid, err := k.makeSequence(typ, nil, false)
	if err != nil {
		return err
	}

	k.c.NotNull = true
	k.c.Default = &engine.Default{Pieces: []string{"nextval(", ")"}, Sequences: []engine.OID{oid}}
	k.c.Default.OID, err = k.s.NewOID(k.table.Persistence)
	return err
}

// makeIdentity makes the column an identity column, and creates its sequence.
func (k *columnMaker) makeIdentity(always bool, options []parser.SeqOption) error {
	switch typ := pgtypes.OID(k.c.Type); {
	case k.domain, typ != pgtypes.Int2 && typ != pgtypes.Int4 && typ != pgtypes.Int8:
		return errIdentityType()
	}

	if _, err := k.makeSequence(pgtypes.OID(k.c.Type), options, true); err != nil {
		return err
	}

	k.identity = true
	k.c.NotNull = true
	k.c.Identity = 'd'
	if always {
		k.c.Identity = 'a'
	}

	return nil
}

// makeSequence creates the sequence of a column before the table exists (PostgreSQL's generateSerialExtraStmts). Later,
// finish makes the column the owner of the sequence.
func (k *columnMaker) makeSequence(typ pgtypes.OID, options []parser.SeqOption, identity bool) (engine.OID, error) {
	persistence, err := k.sequencePersistence(options)
	if err != nil {
		return 0, err
	}

	name := parser.RangeVar{}
	rest := slices.DeleteFunc(slices.Clone(options), func(o parser.SeqOption) bool {
		if o.Kind == parser.SeqName && identity {
			name.Name = o.Name[len(o.Name)-1]
			if len(o.Name) > 1 {
				name.Schema = o.Name[len(o.Name)-2]
			}
			return true
		}
		return o.Kind == parser.SeqLogged || o.Kind == parser.SeqUnlogged
	})

	if name.Schema != "" {
		switch schema, ok := k.s.FindSchema(name.Schema); {
		case !ok:
			return 0, namespace.NoSchema(name.Schema)
		case schema.OID != k.table.Schema: // PostgreSQL looks for the table in the sequence's schema.
			return 0, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s.%s\" does not exist",
				name.Schema, k.table.Name)
		}
	}

	list := k.s.options(rest)
	hasType := slices.ContainsFunc(rest, func(o parser.SeqOption) bool { return o.Kind == parser.SeqAs })
	if !hasType {
		list = append([]engine.Option{{
			Kind: engine.OptionAs,
			Type: func() (sequence.Type, error) { return sequenceTypeOf(typ) },
		}}, list...)
	}

	definition, err := engine.CreateOptions(list)
	if err != nil {
		return 0, err
	}

	if name.Name == "" {
		name.Name = k.sequenceName()
		if err := k.s.rejectTypeName(k.table.Schema, name.Name); err != nil {
			return 0, err
		}
	}

	oid, err := k.s.NewOID(k.table.Persistence)
	if err != nil {
		return 0, err
	}

	acls, err := k.s.newACL(k.table.Owner, k.table.Schema, acl.Sequence)
	if err != nil {
		return 0, err
	}

	err = k.s.addSequence(engine.NewSequence{
		ACL:         acls,
		OID:         oid,
		Schema:      k.table.Schema,
		Name:        name.Name,
		Owner:       k.table.Owner,
		Persistence: persistence,
		Definition:  definition,
	})
	k.sequences = append(k.sequences, madeSequence{
		oid,
		engine.OwnedBy{Table: k.table.OID, Column: int16(len(k.table.Columns) + 1), Identity: identity},
	})
	return oid, err
}

// sequenceName chooses the name of a column's sequence. PostgreSQL chooses all such names of a CREATE TABLE before it
// creates anything, so they can collide with each other and with the table. The statement then fails. ALTER TABLE is
// different, because each of its subcommands has its own tableMaker and sees the earlier sequences.
func (k *columnMaker) sequenceName() string {
	for pass := 0; ; pass++ {
		name := objectName(k.table.Name, k.c.Name, numbered("seq", pass))
		r, taken := k.s.Database().Relation(k.table.Schema, name)
		if !taken || slices.ContainsFunc(k.sequences, func(made madeSequence) bool { return made.oid == r.Key().OID }) {
			return name
		}
	}
}

// sequencePersistence returns the persistence of a column's sequence. It is that of the table, unless the identity
// options include LOGGED or UNLOGGED.
func (k *columnMaker) sequencePersistence(options []parser.SeqOption) (engine.Persistence, error) {
	persistence := k.table.Persistence
	seen := false
	for _, o := range options {
		switch {
		case o.Kind != parser.SeqLogged && o.Kind != parser.SeqUnlogged:
			continue
		case seen:
			return 0, sqlstate.New(sqlstate.SyntaxError, "conflicting or redundant options").At(int(o.Pos))
		case persistence == engine.Temporary:
			return 0, sqlstate.New(sqlstate.InvalidTableDefinition, "cannot set logged status of a temporary sequence").
				At(int(o.Pos))
		case o.Kind == parser.SeqLogged:
			persistence = engine.Permanent
		default:
			persistence = engine.Unlogged
		}

		seen = true
	}

	return persistence, nil
}

func sequenceTypeOf(typ pgtypes.OID) (sequence.Type, error) {
	switch typ {
	case pgtypes.Int2:
		return sequence.SmallInt, nil
	case pgtypes.Int4:
		return sequence.Integer, nil
	case pgtypes.Int8:
		return sequence.BigInt, nil
	}

	return 0, sqlstate.New(sqlstate.InvalidParameterValue, "sequence type must be smallint, integer, or bigint")
}

// setDefault sets the default of a column. DEFAULT NULL is the same as no default, unless the column's type is a
// domain, which may have a default of its own.
func (k *columnMaker) setDefault(x parser.Expr, text string) error {
	x, null, err := k.s.checkDefault(x, &text, k.c.Name, pgtypes.OID(k.c.Type), k.c.Typmod)
	if err != nil || (null && k.c.Domain == 0) {
		k.c.Default = nil
		return err
	}

	d, err := k.defaultText(x, text)
	if err != nil {
		return err
	}
	if d.OID, err = k.s.NewOID(k.table.Persistence); err != nil {
		return err
	}

	k.c.Default = d
	return nil
}

// defaultText builds the default that pg_get_expr shows. The default refers to sequences by OID, so it remains valid
// when a sequence is renamed, and it prevents the sequence from being dropped.
func (k *columnMaker) defaultText(x parser.Expr, text string) (_ *engine.Default, err error) {
	pieces, sequences, ok := query.CanonicalDefault(x, k.s.Evaluator(), pgtypes.OID(k.c.Type), k.c.Typmod)
	if !ok {
		pieces, sequences, err = query.DefaultAsWritten(k.s.Evaluator(), text)
	}
	return &engine.Default{Pieces: pieces, Sequences: sequences}, err
}
