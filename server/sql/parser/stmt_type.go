package parser

// createType parses CREATE TYPE, starting at TYPE. Only enum types are supported.
func (p *parser) createType(u *unsupportedWords) Statement {
	p.want(kwType)
	name := p.anyNameRelation()

	if p.tok.kind != kwAs || p.peek() != kwEnum {
		feature := "user-defined base types"
		switch {
		case p.tok.kind == kwAs && p.peek() == '(':
			feature = "user-defined composite types"
		case p.tok.kind == kwAs:
			feature = "user-defined range types"
		case p.tok.kind != '(' && p.tok.kind != ';' && p.tok.kind != tokEOF:
			p.unexpected()
		}

		p.skipStatement(false)
		return &UnsupportedStmt{Tag: feature, Pos: u.pos}
	}

	p.wants(kwAs, kwEnum, '(')
	s := &CreateEnumStmt{Name: name, Labels: []string{}}
	if p.tok.kind != ')' {
		p.list(func() { s.Labels = append(s.Labels, p.sconst()) })
	}

	p.want(')')
	return s
}

// createDomain parses CREATE DOMAIN, starting at DOMAIN.
func (p *parser) createDomain() Statement {
	p.want(kwDomain)
	s := &CreateDomainStmt{Name: p.anyNameRelation()}
	p.got(kwAs)
	s.Type = p.typeName()

	for {
		if pos := p.tok.pos; p.got(kwCollate) {
			s.Collation = p.anyName()
			s.CollatePos = pos
			continue
		}

		c, ok := p.columnConstraint()
		if !ok {
			return s
		}

		s.Constraints = append(s.Constraints, c)
	}
}

// alterDefinedType parses ALTER TYPE, starting at TYPE.
func (p *parser) alterDefinedType(u *unsupportedWords) Statement {
	p.want(kwType)
	name := p.anyNameRelation()
	switch {
	case p.tok.kind == kwAdd && p.peek() == kwValue:
		p.wants(kwAdd, kwValue)
		s := &AlterEnumStmt{Name: name}
		s.IfNotExists = p.gotWords(kwIf, kwNot)
		if s.IfNotExists {
			p.want(kwExists)
		}

		s.Label = p.sconst()
		s.Before = p.got(kwBefore)
		if s.Before || p.got(kwAfter) {
			s.Neighbor = p.sconst()
		}

		return s

	case p.tok.kind == kwRename && p.peek() == kwValue:
		p.wants(kwRename, kwValue)
		s := &AlterEnumStmt{Name: name, Rename: true, OldLabel: p.sconst()}
		p.want(kwTo)
		s.Label = p.sconst()
		return s
	}

	if s := p.alterTypeName(ObjectOfType, name); s != nil {
		return s
	}

	switch p.tok.kind {
	case kwAdd, kwDrop, kwAlter, kwRename, kwSet: // These forms apply to composite and base types.
	default:
		p.unexpected()
	}

	p.advance()
	p.skipStatement(false)
	return &UnsupportedStmt{Tag: "ALTER TYPE", Pos: u.pos}
}

// alterTypeName parses the forms that ALTER TYPE and ALTER DOMAIN share. It returns nil for any other form.
func (p *parser) alterTypeName(object ObjectType, name RangeVar) Statement {
	switch {
	case p.tok.kind == kwRename && p.peek() == kwTo:
		p.wants(kwRename, kwTo)
		return &RenameStmt{Object: object, Name: name, NewName: p.colID()}
	case p.tok.kind == kwOwner:
		p.wants(kwOwner, kwTo)
		return &AlterOwnerStmt{Object: object, Name: name, Owner: p.roleSpec()}
	case p.tok.kind == kwSet && p.peek() == kwSchema:
		p.wants(kwSet, kwSchema)
		return &AlterObjectSchemaStmt{Object: object, Name: name, NewSchema: p.colID()}
	}

	return nil
}

// addDomainConstraint parses the constraint of ALTER DOMAIN … ADD. ADD NOT NULL is the same as SET NOT NULL.
func (p *parser) addDomainConstraint(s *AlterDomainStmt) {
	c := p.constraintName()
	if p.gotWords(kwNot, kwNull) {
		s.Kind = DomainSetNotNull
		return
	}

	s.Kind, s.Constraint = DomainAddConstraint, p.tableConstraintBody(c)
	if c.Kind == ConstraintCheck && c.HasEnforcement {
		p.checkAttributes(c, "CHECK", attributesOf{notValid: true, noInherit: true})
	}
}

// alterDomain parses ALTER DOMAIN, starting at DOMAIN.
func (p *parser) alterDomain() Statement {
	p.want(kwDomain)
	name := p.anyNameRelation()
	if s := p.alterTypeName(ObjectDomain, name); s != nil {
		return s
	}

	s := &AlterDomainStmt{Name: name}
	switch p.tok.kind {
	case kwRename:
		p.wants(kwRename, kwConstraint)
		s.Kind, s.Old = DomainRenameConstraint, p.colID()
		p.want(kwTo)
		s.New = p.colID()

	case kwSet:
		p.advance()
		s.Kind = DomainSetDefault
		if p.got(kwDefault) {
			s.Expr, s.Text = p.textOf(p.expr)
			break
		}
		p.wants(kwNot, kwNull)
		s.Kind = DomainSetNotNull

	case kwDrop:
		p.advance()
		switch {
		case p.got(kwDefault):
			s.Kind = DomainDropDefault
		case p.gotWords(kwNot, kwNull):
			s.Kind = DomainDropNotNull
		default:
			p.want(kwConstraint)
			s.Kind, s.IfExists = DomainDropConstraint, p.ifExists()
			s.Old, s.Behavior = p.colID(), p.dropBehavior()
		}

	case kwAdd:
		p.advance()
		p.addDomainConstraint(s)

	default:
		p.wants(kwValidate, kwConstraint)
		s.Kind, s.Old = DomainValidateConstraint, p.colID()
	}

	return s
}
