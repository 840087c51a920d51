package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// createDomain executes CREATE DOMAIN (PostgreSQL's DefineDomain).
func (s *executor) createDomain(c *parser.CreateDomainStmt) (string, error) {
	const tag = "CREATE DOMAIN"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	t, err := s.newType(c.Name, engine.DomainTypes)
	if err != nil {
		return "", err
	}

	declared, err := namespace.Resolve(s.Evaluator(), &c.Type)
	if err != nil && s.Omit(OmitType, err) == nil { // Keep the domain, because its default may call nextval.
		declared, err = namespace.Resolve(s.Evaluator(), &parser.TypeName{
			Names:     []string{"pg_catalog", "text"},
			ArrayDims: c.Type.ArrayDims,
		})
	}
	if err != nil {
		return "", sqlstate.CopyAt(err, 0) // PostgreSQL reports no position here.
	}
	if pgtypes.IsPseudo(declared.Type) {
		return "", sqlstate.Errorf(sqlstate.DatatypeMismatch, "\"%s\" is not a valid base type for a domain", &c.Type)
	}

	t.Domain = &engine.Domain{
		Type:   engine.OID(declared.Type),
		Typmod: declared.Typmod,
		Dims:   int32(c.Type.ArrayDims),
		Over:   engine.OID(declared.Domain),
	}
	if err := s.mayUseType(max(t.Domain.Over, t.Domain.Type)); err != nil {
		return "", err
	}

	if c.Collation != nil {
		coll, err := namespace.ResolveCollation(c.Collation, declared.Type, s.Evaluator())
		if err != nil && s.Omit(OmitCollation, err) != nil {
			return "", err.At(int(c.CollatePos))
		}
		t.Domain.Collation = coll
	}

	if below, ok := s.Database().TypeByOID(t.Domain.Over); ok && below.OID == t.Domain.Over {
		t.Domain.Default = below.Domain.Default // Copy the base domain's current default.
		if c.Collation == nil {
			t.Domain.Collation = below.Domain.Collation
		}
	}
	if err := s.domainConstraints(t, c.Constraints); err != nil {
		return "", err
	}

	return tag, s.putDomain(t)
}

func (s *executor) domainConstraints(t *engine.Type, list []parser.Constraint) error {
	sawDefault := false
	null := false
	notNull := false
	for i := range list {
		c := &list[i]
		switch c.Kind {
		case parser.ConstraintDefault:
			if sawDefault {
				return sqlstate.New(sqlstate.SyntaxError, "multiple default expressions")
			}
			sawDefault = true
			if err := s.setDomainDefault(t, c.Expr, c.Text); err != nil {
				return err
			}

		case parser.ConstraintNotNull, parser.ConstraintNull:
			is := c.Kind == parser.ConstraintNotNull
			if (is && null) || (!is && notNull) {
				return sqlstate.New(sqlstate.SyntaxError, "conflicting NULL/NOT NULL constraints")
			}
			null = !is
			notNull = is
			t.Domain.NotNull = is

		case parser.ConstraintCheck:
			if c.NoInherit {
				return sqlstate.New(sqlstate.InvalidObjectDefinition,
					"check constraints for domains cannot be marked NO INHERIT")
			}
			if err := s.Omit(OmitPart, s.addDomainCheck(t, c)); err != nil {
				return err
			}

		default:
			return notForDomains(c)
		}
	}

	return nil
}

// notForDomains returns the error for a constraint that a domain cannot have.
func notForDomains(c *parser.Constraint) error {
	if c.Kind == parser.ConstraintEnforcement {
		return sqlstate.New(sqlstate.InvalidObjectDefinition,
			"specifying constraint enforceability not supported for domains").At(int(c.Pos))
	}

	what := map[parser.ConstraintKind]string{
		parser.ConstraintUnique:     "unique",
		parser.ConstraintPrimaryKey: "primary key",
		parser.ConstraintExclude:    "exclusion",
		parser.ConstraintForeignKey: "foreign key",
	}[c.Kind]
	if what != "" {
		return sqlstate.Errorf(sqlstate.SyntaxError, "%s constraints not possible for domains", what)
	}

	return sqlstate.New(sqlstate.FeatureNotSupported, "specifying constraint deferrability not supported for domains")
}

func (s *executor) setDomainDefault(t *engine.Type, x parser.Expr, text string) error {
	typ := pgtypes.OID(t.Domain.Type)
	x, null, err := s.checkDefault(x, &text, t.Name, typ, t.Domain.Typmod)
	t.Domain.Default = ""

	if err != nil || (null && t.Domain.Over == 0) {
		return err
	}

	if canonical, ok := query.CanonicalText(x, s.Evaluator(), nil, typ, t.Domain.Typmod); ok {
		text = canonical
	} else if text, err = query.StoredAsWritten(s.Evaluator(), text, nil); err != nil {
		return err
	}

	t.Domain.Default = text
	return nil
}

// addDomainCheck adds CHECK to a domain (domainAddConstraint).
func (s *executor) addDomainCheck(t *engine.Type, c *parser.Constraint) error {
	d := t.Domain
	has := func(name string) bool {
		return slices.ContainsFunc(d.Checks, func(k engine.Constraint) bool { return k.Name == name })
	}

	name := c.Name
	if name != "" && has(name) {
		return sqlstate.Errorf(sqlstate.DuplicateObject,
			"constraint \"%s\" for domain \"%s\" already exists", name, t.Name)
	}

	for pass := 0; name == "" || (c.Name == "" && has(name)); pass++ {
		name = objectName(t.Name, "", numbered("check", pass))
	}

	text, err := query.DomainCheck(s.Evaluator(), c.Expr, c.Text, pgtypes.OID(d.Type), d.Typmod)
	if err == nil {
		err = s.checkRunnable(text)
	}
	if err != nil {
		return err
	}

	oid, err := s.NewOID(engine.Permanent)
	if err != nil {
		return err
	}

	d.Checks = append(d.Checks, engine.Constraint{
		OID:      oid,
		Name:     name,
		Kind:     engine.ConstraintCheck,
		Check:    text,
		NotValid: c.NotValid,
	})
	return nil
}

// alterDomain executes ALTER DOMAIN.
func (s *executor) alterDomain(a *parser.AlterDomainStmt) (string, error) {
	tag, t, err := s.typeToChange(a.Name, parser.ObjectDomain, redefineType)
	if err != nil {
		return "", err
	}

	next := t.Clone()
	d := next.Domain
	var asks *engine.Domain // the new constraints that existing values must satisfy
	switch a.Kind {
	case parser.DomainSetDefault:
		err = s.setDomainDefault(next, a.Expr, a.Text)
	case parser.DomainDropDefault:
		d.Default = ""
	case parser.DomainDropNotNull:
		d.NotNull = false
	case parser.DomainSetNotNull:
		if d.NotNull {
			return tag, nil
		}
		d.NotNull = true
		asks = &engine.Domain{NotNull: true}
	case parser.DomainAddConstraint:
		if a.Constraint.Kind != parser.ConstraintCheck {
			return "", notForDomains(a.Constraint)
		}
		err = s.addDomainCheck(next, a.Constraint)
		if err == nil && !a.Constraint.NotValid {
			asks = &engine.Domain{Checks: d.Checks[len(d.Checks)-1:]}
		}
	default:
		asks, err = s.alterDomainConstraint(next, a)
		if err == nil && asks == nil && a.Kind == parser.DomainValidateConstraint {
			return tag, nil
		}
	}

	if err != nil {
		return "", err
	}

	if asks != nil {
		if err := s.checkDomain(t, asks); err != nil {
			return "", err
		}
	}

	if err := s.putDomain(next); err != nil {
		return "", err
	}

	if d.Default != t.Domain.Default {
		for _, table := range s.tablesOver(t.OID) {
			s.noteShuffledSequences(table)
		}
	}

	return tag, nil
}

// putDomain stores a new or changed domain.
func (s *executor) putDomain(t *engine.Type) error {
	if err := s.Changes().Put(t); err != nil {
		return err
	}
	return s.fitEach(engine.RelationsNamed(t.Domain.Default))
}

// alterDomainConstraint drops, renames or validates a constraint of a domain.
func (s *executor) alterDomainConstraint(t *engine.Type, a *parser.AlterDomainStmt) (asks *engine.Domain, err error) {
	d := t.Domain
	at := slices.IndexFunc(d.Checks, func(c engine.Constraint) bool { return c.Name == a.Old })
	if at < 0 {
		err := sqlstate.Errorf(sqlstate.UndefinedObject, "constraint \"%s\" of domain \"%s\" does not exist",
			a.Old, t.Name)
		switch {
		case a.Kind == parser.DomainRenameConstraint:
			err.Message = "constraint \"" + a.Old + "\" for domain " + pgtypes.Format(pgtypes.OID(t.OID)) +
				" does not exist"
		case a.IfExists:
			s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%s, skipping", err.Message))
			return nil, nil
		}

		return nil, err
	}

	switch a.Kind {
	case parser.DomainDropConstraint:
		d.Checks = slices.Delete(d.Checks, at, at+1)
	case parser.DomainRenameConstraint:
		if slices.ContainsFunc(d.Checks, func(c engine.Constraint) bool { return c.Name == a.New }) {
			return nil, sqlstate.Errorf(sqlstate.DuplicateObject, "constraint \"%s\" for domain %s already exists",
				a.New, pgtypes.Format(pgtypes.OID(t.OID)))
		}
		d.Checks[at].Name = a.New
	case parser.DomainValidateConstraint:
		if d.Checks[at].NotValid {
			d.Checks[at].NotValid = false
			return &engine.Domain{Checks: d.Checks[at : at+1]}, nil
		}
	}

	return nil, nil
}

// tablesOver returns the tables that have a column of a domain, or of a domain over it.
func (s *executor) tablesOver(domain engine.OID) []*engine.Table {
	domains := []engine.OID{domain}
	for i := 0; i < len(domains); i++ {
		for _, over := range s.Database().DomainsUsing(domains[i]) {
			if engine.DefinedType(over.Domain.Over) == domains[i] {
				domains = append(domains, over.OID)
			}
		}
	}

	var tables []*engine.Table
	uses := func(c engine.Column) bool { return !c.Dropped && s.isOver(c.Domain, domain) }
	for _, table := range s.Database().TablesUsing(domains...) {
		if table.View == nil && slices.ContainsFunc(table.Columns, uses) {
			tables = append(tables, table)
		}
	}

	return tables
}

// checkDomain returns an error if a table has a value of the domain t that violates the constraints in asks.
func (s *executor) checkDomain(t *engine.Type, asks *engine.Domain) error {
	asks.Type = t.Domain.Type
	asks.Typmod = t.Domain.Typmod
	only := &engine.Type{OID: t.OID, Domain: asks}
	uses := func(c engine.Column) bool { return !c.Dropped && s.isOver(c.Domain, t.OID) }

	for _, found := range s.tablesOver(t.OID) { // No table can start to use the domain while it is locked.
		if err := s.LockTable(found.OID, engine.ShareRowExclusive); err != nil {
			return err
		}

		table, ok := s.Database().TableByOID(found.OID)
		if !ok {
			continue
		}

		for i, c := range table.Columns {
			if !uses(c) {
				continue
			}
			if engine.DefinedType(c.Domain) != c.Domain {
				return sqlstate.Errorf(sqlstate.FeatureNotSupported,
					"cannot alter type \"%s\" because column \"%s.%s\" uses it", t.Name, table.Name, c.Name)
			}
			if err := query.CheckDomain(s.Evaluator(), table, int16(i+1), only); err != nil {
				return err
			}
		}
	}

	return nil
}

// isOver reports whether the type oid is the given domain, a domain based on it, or an array of either.
func (s *executor) isOver(oid, domain engine.OID) bool {
	for oid != engine.InvalidOID {
		t, ok := s.Database().TypeByOID(oid)
		if !ok || t.Domain == nil {
			return false
		}
		if t.OID == domain {
			return true
		}
		oid = t.Domain.Over
	}

	return false
}
