package parser

// modifyStmt parses INSERT, UPDATE, DELETE or MERGE. with is the preceding WITH clause, or nil if there is none.
func (p *parser) modifyStmt(with *WithClause) Statement {
	outer := p.down()
	defer func() { p.up(outer) }()

	switch p.tok.kind {
	case kwInsert:
		return p.insertStmt(with)
	case kwUpdate:
		return p.updateStmt(with)
	case kwMerge:
		return p.mergeStmt(with)
	}

	return p.deleteStmt(with)
}

// insertStmt parses InsertStmt.
func (p *parser) insertStmt(with *WithClause) Statement {
	s := &InsertStmt{With: with, Pos: p.want(kwInsert)}
	p.want(kwInto)
	s.Relation = p.qualifiedName()
	if p.got(kwAs) {
		s.Relation.Alias = &Alias{Name: p.colID()}
	}
	if p.gotWords(kwDefault, kwValues) {
		p.insertEnd(s)
		return s
	}

	if p.tok.kind == '(' && p.startsInsertColumns() {
		p.advance()
		p.list(func() { s.Columns = append(s.Columns, p.assignTarget()) })
		p.want(')')
	}

	s.Overriding = p.overriding()
	s.Source = p.selectStmt()
	p.insertEnd(s)
	return s
}

// overriding reads OVERRIDING … VALUE, if it is there.
func (p *parser) overriding() (whose string) {
	if p.got(kwOverriding) {
		whose = "user"
		if !p.got(kwUser) {
			p.want(kwSystem)
			whose = "system"
		}
		p.want(kwValue)
	}

	return whose
}

// startsInsertColumns reports whether the current parenthesis opens a list of column names rather than a query.
func (p *parser) startsInsertColumns() bool {
	switch next := p.peek(); next {
	case '(', kwSelect, kwWith, tokWithLA, kwTable:
		return false
	case kwValues: // may be a column's name
		saved := *p
		defer func() { *p = saved }()
		p.advance()
		return p.peek() != '('
	}

	return true
}

func (p *parser) insertEnd(s *InsertStmt) {
	if p.tok.kind == kwOn {
		s.OnConflict = p.onConflict()
	}
	s.Returning = p.returning()
}

// onConflict parses opt_on_conflict.
func (p *parser) onConflict() *OnConflictClause {
	c := &OnConflictClause{Pos: p.want(kwOn)}
	p.want(kwConflict)

	switch {
	case p.gotWords(kwOn, kwConstraint):
		c.Constraint = p.colID()
	case p.tok.kind == '(':
		c.ElementsPos = p.want('(')
		p.list(func() { c.Elements = append(c.Elements, p.indexElem()) })
		p.want(')')
		if p.got(kwWhere) {
			c.Where = p.expr()
		}
	}

	p.want(kwDo)
	if p.got(kwNothing) {
		return c
	}

	p.wants(kwUpdate, kwSet)
	c.Update, c.Set = true, p.setClauses()
	if p.got(kwWhere) {
		c.Condition = p.expr()
	}

	return c
}

// updateStmt parses UpdateStmt.
func (p *parser) updateStmt(with *WithClause) Statement {
	s := &UpdateStmt{With: with, Pos: p.want(kwUpdate)}
	s.Relation = p.modifiedRelation()
	p.want(kwSet)
	s.Set = p.setClauses()

	if p.got(kwFrom) {
		p.list(func() { s.From = append(s.From, p.tableRef()) })
	}

	s.Where, s.Cursor = p.whereOrCurrent()
	s.Returning = p.returning()
	return s
}

// deleteStmt parses DeleteStmt.
func (p *parser) deleteStmt(with *WithClause) Statement {
	s := &DeleteStmt{With: with, Pos: p.want(kwDelete)}
	p.want(kwFrom)
	s.Relation = p.modifiedRelation()

	if p.got(kwUsing) {
		p.list(func() { s.Using = append(s.Using, p.tableRef()) })
	}

	s.Where, s.Cursor = p.whereOrCurrent()
	s.Returning = p.returning()
	return s
}

// modifiedRelation parses relation_expr_opt_alias. It does not treat SET as an alias.
func (p *parser) modifiedRelation() RangeVar {
	r := p.relationExpr()
	if p.got(kwAs) || (p.tok.kind.isColID() && p.tok.kind != kwSet) {
		r.Alias = &Alias{Name: p.colID()}
	}
	return r
}

// setClauses parses set_clause_list.
func (p *parser) setClauses() (list []SetClause) {
	p.list(func() {
		var c SetClause
		c.Row = p.got('(')
		if c.Row {
			p.list(func() { c.Targets = append(c.Targets, p.assignTarget()) })
			p.want(')')
		} else {
			c.Targets = []AssignTarget{p.assignTarget()}
		}

		p.want('=')
		c.Expr = p.expr()
		list = append(list, c)
	})

	return list
}

// assignTarget parses set_target and insert_column_item.
func (p *parser) assignTarget() AssignTarget {
	t := AssignTarget{Pos: p.tok.pos}
	t.Name = p.colID()
	t.Indirection = p.indirection()
	return t
}

// whereOrCurrent parses where_or_current_clause.
func (p *parser) whereOrCurrent() (where Expr, cursor string) {
	if !p.got(kwWhere) {
		return nil, ""
	}
	if p.tok.kind == kwCurrent && p.peek() == kwOf {
		p.wants(kwCurrent, kwOf)
		return nil, p.colID()
	}

	return p.expr(), ""
}

// returning reads an optional RETURNING clause.
func (p *parser) returning() *ReturningClause {
	if !p.got(kwReturning) {
		return nil
	}

	c := &ReturningClause{}
	if p.got(kwWith) {
		p.want('(')
		p.list(func() {
			a := ReturningAlias{Pos: p.tok.pos}
			a.New = p.got(kwNew)
			if !a.New {
				p.want(kwOld)
			}
			p.want(kwAs)
			a.Name = p.colID()
			c.Aliases = append(c.Aliases, a)
		})

		p.want(')')
	}

	c.Targets = p.targetList()
	return c
}
