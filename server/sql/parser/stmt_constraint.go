package parser

import "seqd/protocol/sqlstate"

const syntaxError = sqlstate.SyntaxError

// columnConstraint parses ColConstraint. ok is false if no constraint follows.
func (p *parser) columnConstraint() (c Constraint, ok bool) {
	c.Pos = p.tok.pos
	named := p.got(kwConstraint)
	if named {
		c.Name = p.colID()
	}

	switch p.tok.kind {
	case kwNot:
		p.advance()
		switch {
		case p.got(kwNull):
			c.Kind, c.NoInherit = ConstraintNotNull, p.gotWords(kwNo, kwInherit)
		case named:
			p.unexpected()
		case p.gotLaterKeyword("enforced"):
			c.Kind = ConstraintEnforcement
			c.NotEnforced = true
		default:
			c.Kind = ConstraintNotDeferrable
			p.want(kwDeferrable)
		}
	case kwNull:
		p.advance()
		c.Kind = ConstraintNull
	case kwUnique, kwPrimary:
		p.keyConstraint(&c)
		p.indexClauses()
	case kwCheck:
		p.checkConstraint(&c)
		c.NoInherit = p.gotWords(kwNo, kwInherit)
	case kwDefault:
		p.advance()
		c.Kind = ConstraintDefault
		c.Expr, c.Text = p.textOf(p.restricted)
	case kwGenerated:
		p.generatedConstraint(&c)
	case kwReferences:
		c.Kind = ConstraintForeignKey
		p.references(&c)
	default:
		if named {
			p.unexpected()
		}
		return c, p.constraintAttribute(&c)
	}

	return c, true
}

// constraintAttribute parses any constraint attribute except NOT DEFERRABLE (ConstraintAttr).
func (p *parser) constraintAttribute(c *Constraint) bool {
	switch {
	case p.got(kwDeferrable):
		c.Kind = ConstraintDeferrable
	case p.gotLaterKeyword("enforced"):
		c.Kind = ConstraintEnforcement
	case p.tok.kind == kwInitially:
		p.advance()
		c.Kind = ConstraintInitiallyDeferred
		if !p.got(kwDeferred) {
			c.Kind = ConstraintInitiallyImmediate
			p.want(kwImmediate)
		}
	default:
		return false
	}

	return true
}

// gotLaterKeyword consumes a word that is a keyword only after PostgreSQL 15, and reports whether it was present.
func (p *parser) gotLaterKeyword(word string) bool {
	if p.tok.kind != tokIdent || p.tok.text != word || p.tok.end-p.tok.start != len(word) { // A quoted word is longer.
		return false
	}
	p.advance()
	return true
}

// setEnforcement applies ENFORCED or NOT ENFORCED to the last of a column's constraints.
func (p *parser) setEnforcement(list []Constraint, clause *Constraint) {
	i := len(list) - 1
	for i >= 0 && list[i].Kind >= ConstraintDeferrable { // Skip other attributes.
		i--
	}

	switch {
	case i < 0 || (list[i].Kind != ConstraintCheck && list[i].Kind != ConstraintForeignKey):
		p.fail(syntaxError, clause.Pos, "misplaced %s clause", enforcementWords(clause))
	case list[i].HasEnforcement:
		p.fail(syntaxError, clause.Pos, "multiple ENFORCED/NOT ENFORCED clauses not allowed")
	}

	list[i].HasEnforcement = true
	list[i].NotEnforced = clause.NotEnforced
}

func enforcementWords(c *Constraint) string {
	if c.NotEnforced {
		return "NOT ENFORCED"
	}
	return "ENFORCED"
}

// textOf reads an expression and returns its source, too.
func (p *parser) textOf(read func() Expr) (Expr, string) {
	start := p.tok.start
	e := p.lenientExpr(read)
	return e, p.expressionFrom(start)
}

// keyConstraint parses UNIQUE [NULLS [NOT] DISTINCT] or PRIMARY KEY.
func (p *parser) keyConstraint(c *Constraint) {
	if p.got(kwUnique) {
		c.Kind = ConstraintUnique
		c.NullsNotDistinct = p.nullsNotDistinct()
		return
	}

	p.wants(kwPrimary, kwKey)
	c.Kind = ConstraintPrimaryKey
}

func (p *parser) nullsNotDistinct() (not bool) {
	if p.tok.kind == kwNulls || p.tok.kind == tokNullsLA {
		p.advance()
		not = p.got(kwNot)
		p.want(kwDistinct)
	}
	return not
}

// indexClauses parses WITH (…) and USING INDEX TABLESPACE.
func (p *parser) indexClauses() {
	if p.gotWith() {
		p.relOptions()
	}
	if p.gotWords(kwUsing, kwIndex, kwTablespace) {
		p.colID()
	}
}

func (p *parser) checkConstraint(c *Constraint) {
	p.want(kwCheck)
	c.Kind = ConstraintCheck
	p.want('(')
	c.Expr, c.Text = p.textOf(p.expr)
	p.want(')')
}

// generatedConstraint parses GENERATED … AS IDENTITY or AS (expression) [STORED | VIRTUAL].
func (p *parser) generatedConstraint(c *Constraint) {
	p.want(kwGenerated)
	when := p.tok.pos
	c.Always = p.generatedWhen()
	p.want(kwAs)

	if p.got(kwIdentity) {
		c.Kind = ConstraintIdentity
		c.Options = p.parenSeqOptions()
		return
	}

	c.Kind = ConstraintGenerated
	p.want('(')
	c.Expr, c.Text = p.textOf(p.expr)
	p.want(')')

	c.Virtual = !p.got(kwStored)
	if c.Virtual {
		p.gotLaterKeyword("virtual")
	}
	if !c.Always {
		p.fail(syntaxError, when, "for a generated column, GENERATED ALWAYS must be specified")
	}
}

func (p *parser) generatedWhen() (always bool) {
	if p.got(kwAlways) {
		return true
	}
	p.wants(kwBy, kwDefault)
	return false
}

// parenSeqOptions parses OptParenthesizedSeqOptList.
func (p *parser) parenSeqOptions() (list []SeqOption) {
	if !p.got('(') {
		return nil
	}

	for {
		o, ok := p.seqOption()
		if !ok {
			break
		}
		list = append(list, o)
	}

	if list == nil {
		p.unexpected()
	}

	p.want(')')
	return list
}

// references parses REFERENCES … with its clauses.
func (p *parser) references(c *Constraint) {
	p.want(kwReferences)
	c.References = p.qualifiedName()
	if p.tok.kind == '(' {
		c.RefColumns = p.parenNameList()
	}

	if pos := p.tok.pos; p.got(kwMatch) {
		switch p.tok.kind {
		case kwFull, kwSimple:
			c.Match = p.tok.text
		case kwPartial:
			p.fail(sqlstate.FeatureNotSupported, pos, "MATCH PARTIAL not yet implemented")
		default:
			p.unexpected()
		}

		p.advance()
	}

	c.OnUpdate = ActionNone
	c.OnDelete = ActionNone
	seen := map[kind]bool{}
	for p.tok.kind == kwOn {
		pos := p.tok.pos
		p.advance()

		k := p.tok.kind
		if seen[k] || (k != kwUpdate && k != kwDelete) {
			p.unexpected()
		}

		seen[k] = true
		p.advance()
		action, columns := p.referentialAction()
		if k == kwDelete {
			c.OnDelete = action
			c.OnDeleteColumns = columns
			continue
		}
		if columns != nil {
			name := map[ReferentialAction]string{ActionSetNull: "SET NULL", ActionSetDefault: "SET DEFAULT"}[action]
			p.fail(sqlstate.FeatureNotSupported, pos,
				"a column list with %s is only supported for ON DELETE actions", name)
		}

		c.OnUpdate = action
	}
}

// referentialAction also returns the columns that SET NULL and SET DEFAULT name.
func (p *parser) referentialAction() (action ReferentialAction, columns []string) {
	switch {
	case p.gotWords(kwNo, kwAction):
		return ActionNone, nil
	case p.got(kwRestrict):
		return ActionRestrict, nil
	case p.got(kwCascade):
		return ActionCascade, nil
	}

	p.want(kwSet)
	action = ActionSetNull
	if !p.got(kwNull) {
		p.want(kwDefault)
		action = ActionSetDefault
	}
	if p.tok.kind == '(' {
		columns = p.parenNameList()
	}

	return action, columns
}

// tableConstraint parses TableConstraint.
func (p *parser) tableConstraint() *Constraint { return p.tableConstraintBody(p.constraintName()) }

// constraintName parses an optional CONSTRAINT name, and returns a new constraint with that name.
func (p *parser) constraintName() *Constraint {
	c := &Constraint{Pos: p.tok.pos}
	if p.got(kwConstraint) {
		c.Name = p.colID()
	}
	return c
}

// tableConstraintBody parses the part of a table constraint that follows its name. It fills in c and returns it.
func (p *parser) tableConstraintBody(c *Constraint) *Constraint {
	switch p.tok.kind {
	case kwCheck:
		p.checkConstraint(c)
		p.attributes(c, "CHECK", attributesOf{notValid: true, noInherit: true, enforced: true})

	case kwNot:
		p.wants(kwNot, kwNull)
		c.Kind, c.Columns = ConstraintNotNull, []string{p.colID()}
		p.attributes(c, "NOT NULL", attributesOf{notValid: true, noInherit: true})

	case kwUnique, kwPrimary:
		what := "UNIQUE"
		if p.tok.kind == kwPrimary {
			what = "PRIMARY KEY"
		}

		p.keyConstraint(c)
		if p.tok.kind == kwUsing && !c.NullsNotDistinct {
			p.wants(kwUsing, kwIndex)
			c.Index = p.colID()
		} else {
			c.Columns = p.parenNameList()
			if p.got(kwInclude) {
				c.Include = p.parenNameList()
			}
			p.indexClauses()
		}

		p.attributes(c, what, attributesOf{deferrable: true})

	case kwForeign:
		p.wants(kwForeign, kwKey)
		c.Kind = ConstraintForeignKey
		c.Columns = p.parenNameList()
		p.references(c)
		p.attributes(c, "FOREIGN KEY", attributesOf{deferrable: true, notValid: true, enforced: true})

	case kwExclude:
		p.advance()
		c.Kind = ConstraintExclude
		p.skipElement()

	default:
		p.unexpected()
	}

	return c
}

// skipElement skips the rest of a table element.
func (p *parser) skipElement() {
	for parens := 0; parens > 0 ||
		(p.tok.kind != ',' && p.tok.kind != ')' && p.tok.kind != ';' && p.tok.kind != tokEOF); p.advance() {
		switch p.tok.kind {
		case '(':
			parens++
		case ')':
			parens--
		case tokEOF:
			p.unexpected()
		}
	}
}

// attributesOf specifies which attributes a kind of constraint allows.
type attributesOf struct{ deferrable, notValid, noInherit, enforced bool }

// attributes parses ConstraintAttributeSpec, checked as PostgreSQL's grammar does.
func (p *parser) attributes(c *Constraint, what string, may attributesOf) {
	var not, deferrable, immediate, deferred, enforced bool
	for {
		pos := p.tok.pos

		switch {
		case p.tok.kind == kwNot:
			p.advance()
			if p.got(kwValid) {
				c.NotValid = true
			} else if p.gotLaterKeyword("enforced") {
				c.NotEnforced = true
			} else {
				p.want(kwDeferrable)
				not = true
			}

		case p.got(kwDeferrable):
			deferrable = true

		case p.tok.kind == kwInitially:
			p.advance()
			if p.got(kwDeferred) {
				deferred = true
			} else {
				p.want(kwImmediate)
				immediate = true
			}

		case p.gotWords(kwNo, kwInherit):
			c.NoInherit = true

		case p.gotLaterKeyword("enforced"):
			enforced = true

		default:
			c.HasEnforcement = enforced || c.NotEnforced
			c.HasTiming = not || deferrable || immediate || deferred
			c.Deferrable = deferrable || deferred
			c.Deferred = deferred
			p.checkAttributes(c, what, may)
			return
		}

		switch {
		case not && deferred:
			p.fail(syntaxError, pos, "constraint declared INITIALLY DEFERRED must be DEFERRABLE")
		case not && deferrable, immediate && deferred, enforced && c.NotEnforced:
			p.fail(syntaxError, pos, "conflicting constraint properties")
		}
	}
}

// checkAttributes rejects attributes that a kind of constraint does not allow. The error has no position, because
// PostgreSQL takes its position from an empty list.
func (p *parser) checkAttributes(c *Constraint, what string, may attributesOf) {
	for _, a := range []struct {
		is, may bool
		word    string
	}{
		{c.Deferrable, may.deferrable, "DEFERRABLE"},
		{c.NotValid, may.notValid, "NOT VALID"},
		{c.NoInherit, may.noInherit, "NO INHERIT"},
		{c.HasEnforcement, may.enforced, enforcementWords(c)},
	} {
		if a.is && !a.may {
			p.fail(sqlstate.FeatureNotSupported, 0, "%s constraints cannot be marked %s", what, a.word)
		}
	}
}
