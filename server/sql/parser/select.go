package parser

// startsSelect reports whether the current token starts a query, in a context that also allows an expression. VALUES
// can also be a column name there.
func (p *parser) startsSelect() bool {
	switch p.tok.kind {
	case kwSelect, kwWith, tokWithLA, kwTable:
		return true
	case kwValues:
		return p.peek() == '('
	}

	return false
}

// continuesSelect reports whether a parenthesized query continues after the closing parenthesis.
func (p *parser) continuesSelect() bool {
	switch p.tok.kind {
	case kwUnion, kwIntersect, kwExcept, kwOrder, kwLimit, kwOffset, kwFetch, kwFor:
		return true
	}
	return false
}

// selectStmt parses SelectStmt: a query, optionally in parentheses.
func (p *parser) selectStmt() *SelectStmt {
	if p.tok.kind != '(' {
		return p.selectNoParens()
	}

	q := p.selectWithParens()
	if p.continuesSelect() {
		return p.selectRest(q)
	}

	return q
}

// selectWithParens parses select_with_parens. The parentheses create no node, so ORDER BY and LIMIT after them are
// attached to the inner query.
func (p *parser) selectWithParens() *SelectStmt {
	outer := p.down()
	p.want('(')
	q := p.selectStmt()
	p.want(')')
	p.up(outer)
	return q
}

// selectNoParens parses select_no_parens.
func (p *parser) selectNoParens() *SelectStmt {
	outer := p.down()
	with := p.withClause()
	q := p.setOperations(p.selectClause(), setOpNone)
	p.selectOptions(q, with)
	p.up(outer)
	return q
}

// selectRest parses the rest of a query that begins with the parenthesized query q.
func (p *parser) selectRest(q *SelectStmt) *SelectStmt {
	q = p.setOperations(q, setOpNone)
	p.selectOptions(q, nil)
	return q
}

// Precedences of set operations.
const (
	setOpNone = iota
	setOpUnion
	setOpIntersect
)

// setOperations reads operations that bind tighter than min, with left as their
// first query.
func (p *parser) setOperations(left *SelectStmt, min int) *SelectStmt {
	for {
		op := SetOpUnion
		prec := setOpUnion
		switch p.tok.kind {
		case kwUnion:
		case kwExcept:
			op = SetOpExcept
		case kwIntersect:
			op = SetOpIntersect
			prec = setOpIntersect
		default:
			return left
		}

		if prec <= min {
			return left
		}

		q := &SelectStmt{Op: op, Left: left, Pos: left.Pos}
		p.advance()
		if !p.got(kwDistinct) {
			q.All = p.got(kwAll)
		}

		outer := p.down()
		q.Right = p.setOperations(p.selectClause(), prec)
		p.up(outer)
		p.grow()
		left = q
	}
}

// selectClause parses select_clause: either a query without ORDER BY and similar clauses, or a parenthesized query.
func (p *parser) selectClause() *SelectStmt {
	switch p.tok.kind {
	case kwSelect:
		return p.simpleSelect()
	case kwValues:
		return p.valuesClause()
	case kwTable:
		return p.tableCommand()
	case '(':
		return p.selectWithParens()
	}

	p.unexpected()
	return nil
}

// simpleSelect parses SELECT … up to WINDOW.
func (p *parser) simpleSelect() *SelectStmt {
	q := &SelectStmt{Pos: p.want(kwSelect)}
	switch {
	case p.got(kwDistinct):
		q.Distinct = true
		if p.got(kwOn) {
			p.want('(')
			q.DistinctOn = p.exprList()
			p.want(')')
		}
		q.Targets = p.targetList()
	case p.got(kwAll):
		q.Targets = p.optTargetList()
	default:
		q.Targets = p.optTargetList()
	}

	if p.got(kwInto) {
		into, persistence := p.intoTarget()
		q.Into = &into
		q.IntoPersistence = persistence
	}
	if p.got(kwFrom) {
		p.list(func() { q.From = append(q.From, p.tableRef()) })
	}
	if p.got(kwWhere) {
		q.Where = p.expr()
	}

	if p.gotWords(kwGroup, kwBy) {
		if !p.got(kwAll) {
			q.GroupByAll = p.got(kwDistinct)
		}
		q.GroupBy = p.groupByList()
	}

	if p.got(kwHaving) {
		q.Having = p.expr()
	}
	if p.got(kwWindow) {
		p.list(func() { q.Window = append(q.Window, p.windowDefinition()) })
	}

	return q
}

// optTargetList parses opt_target_list: SELECT may have no column at all.
func (p *parser) optTargetList() []ResTarget {
	switch k := p.tok.kind; k {
	case ',': // A comma cannot start a column. targetList reports the error.
	default:
		if followsTarget(k) {
			return nil
		}
	}

	return p.targetList()
}

func (p *parser) targetList() (list []ResTarget) {
	for {
		list = append(list, p.target())
		if !p.got(',') {
			return list
		}
	}
}

func (p *parser) target() ResTarget {
	t := ResTarget{Pos: p.tok.pos}
	if p.got('*') {
		t.Expr = &ColumnRef{Star: true, Pos: t.Pos}
		return t
	}

	t.Expr = p.exprPrec(precNone, modeTarget)
	if p.got(kwAs) {
		t.Name = p.colLabel()
	} else if p.tok.kind.isBareLabel() {
		t.Name = p.colLabel()
	} else if p.json != nil {
		p.keepSQLJSONName(t.Expr)
	}

	return t
}

// intoTarget parses OptTempTableName.
func (p *parser) intoTarget() (RangeVar, Persistence) {
	persistence := Permanent
	switch k := p.tok.kind; k {
	case kwLocal, kwGlobal:
		if next := p.peek(); next == kwTemp || next == kwTemporary {
			if k == kwGlobal {
				p.warnGlobal(p.tok.pos)
			}
			p.advance()
			p.advance()
			p.got(kwTable)
			persistence = Temporary
		}

	case kwTemp, kwTemporary, kwUnlogged:
		// These words can also be a table's name. They are keywords only if TABLE or a name follows.
		if next := p.peek(); next == kwTable || next.isColID() {
			persistence = Temporary
			if k == kwUnlogged {
				persistence = Unlogged
			}
			p.advance()
			p.got(kwTable)
		}

	case kwTable:
		p.advance()
	}

	return p.qualifiedName(), persistence
}

// valuesClause parses VALUES (…), (…).
func (p *parser) valuesClause() *SelectStmt {
	q := &SelectStmt{Pos: p.want(kwValues)}
	p.list(func() {
		p.want('(')
		q.Values = append(q.Values, p.exprList())
		p.want(')')
	})

	return q
}

// tableCommand parses TABLE x, which is SELECT * FROM x.
func (p *parser) tableCommand() *SelectStmt {
	pos := p.want(kwTable)
	from := p.relationExpr()
	return &SelectStmt{
		Targets: []ResTarget{{Expr: &ColumnRef{Star: true}}},
		From:    []TableRef{&from},
		Pos:     pos,
	}
}

// groupByList parses group_by_list.
func (p *parser) groupByList() (list []Expr) {
	p.list(func() { list = append(list, p.groupByItem()) })
	return list
}

// groupByItem reads an expression or a grouping set. CUBE( and ROLLUP( are always
// grouping sets here, never calls.
func (p *parser) groupByItem() Expr {
	set := &GroupingSet{Pos: p.tok.pos}
	switch k := p.tok.kind; {
	case k == '(' && p.peek() == ')':
		p.advance()
		p.advance()
		set.Kind = "EMPTY"
		return set
	case k == kwRollup && p.peek() == '(':
		set.Kind = "ROLLUP"
		set.Items, _ = p.exprsInParens()
		return set
	case k == kwCube && p.peek() == '(':
		set.Kind = "CUBE"
		set.Items, _ = p.exprsInParens()
		return set
	case k == kwGrouping && p.peek() == kwSets:
		p.advance()
		set.Kind = "SETS"
		p.inParens(func() { set.Items = p.groupByList() })
		return set
	}

	return p.expr()
}

// sortClause parses ORDER BY.
func (p *parser) sortClause() (list []SortBy) {
	p.wants(kwOrder, kwBy)

	p.list(func() {
		s := SortBy{Pos: p.tok.pos, Expr: p.expr()}
		switch {
		case p.got(kwUsing):
			s.Using = p.qualifiedOperator()
		case p.got(kwAsc):
		case p.got(kwDesc):
			s.Desc = true
		}

		if p.got(tokNullsLA) {
			s.Nulls = NullsFirst
			if !p.got(kwFirst) {
				p.want(kwLast)
				s.Nulls = NullsLast
			}
		}

		list = append(list, s)
	})

	return list
}

// qualifiedOperator parses qual_all_Op.
func (p *parser) qualifiedOperator() []string {
	if p.tok.kind == kwOperator {
		return p.qualOp()
	}
	return []string{p.take(p.tok.kind.isOperator())}
}

// withClause parses an optional WITH clause, and returns nil if there is none.
func (p *parser) withClause() *WithClause {
	if p.tok.kind != kwWith && p.tok.kind != tokWithLA {
		return nil
	}

	w := &WithClause{Pos: p.tok.pos}
	p.advance()
	if p.tok.kind == kwRecursive && p.peek().isColID() { // Otherwise RECURSIVE is a name.
		w.Recursive = true
		p.advance()
	}

	p.list(func() { w.CTEs = append(w.CTEs, p.commonTableExpr()) })
	return w
}

func (p *parser) commonTableExpr() CommonTableExpr {
	c := CommonTableExpr{Pos: p.tok.pos}
	c.Name = p.colID()
	if p.tok.kind == '(' {
		c.Columns = p.parenNameList()
	}

	p.want(kwAs)
	materialized := true
	switch {
	case p.got(kwMaterialized):
		c.Materialized = &materialized
	case p.gotWords(kwNot, kwMaterialized):
		materialized = false
		c.Materialized = &materialized
	}

	outer := p.down()
	p.want('(')
	c.Query = p.preparableStmt()
	p.want(')')
	p.up(outer)
	p.searchAndCycle(&c)

	return c
}

// searchAndCycle reads SEARCH and CYCLE.
func (p *parser) searchAndCycle(c *CommonTableExpr) {
	if at := p.tok.pos; p.got(kwSearch) {
		c.Search = &SearchClause{BreadthFirst: !p.got(kwDepth), Pos: at}
		if c.Search.BreadthFirst {
			p.want(kwBreadth)
		}
		p.wants(kwFirst, kwBy)
		c.Search.Columns = p.nameList()
		p.want(kwSet)
		c.Search.Sequence = p.colID()
	}

	if at := p.tok.pos; p.got(kwCycle) {
		c.Cycle = &CycleClause{
			Columns: p.nameList(),
			Value:   &Const{Kind: ConstBool, Text: "t"},
			Default: &Const{Kind: ConstBool, Text: "f"},
			Pos:     at,
		}
		p.want(kwSet)
		c.Cycle.Mark = p.colID()

		if p.got(kwTo) {
			c.Cycle.Value = p.constant()
			p.want(kwDefault)
			c.Cycle.Default = p.constant()
		}

		p.want(kwUsing)
		c.Cycle.Path = p.colID()
	}
}

// constant parses AexprConst.
func (p *parser) constant() Expr {
	if k := p.tok.kind; (constructs[k] != nil && k.isReserved()) || k == kwCase || k == kwArray {
		p.unexpected()
	}

	e := p.primary(modeRestrict)
	switch e.(type) {
	case *Const, *TypeCast:
	default:
		p.unexpected()
	}

	return e
}
