package parser

// MergeStmt is MERGE.
type MergeStmt struct {
	With      *WithClause
	Relation  RangeVar
	Source    TableRef
	On        Expr
	When      []MergeWhenClause
	Returning *ReturningClause
	Pos       Pos
}

func (*MergeStmt) statement() {}

// MergeMatch identifies the rows that a WHEN clause of MERGE applies to.
type MergeMatch byte

// The kinds of WHEN clauses.
const (
	Matched            MergeMatch = iota + 1
	NotMatchedByTarget            // The source row has no target row.
	NotMatchedBySource            // The target row has no source row.
)

// MergeWhenClause is WHEN [NOT] MATCHED. If none of Set, Delete and Insert is set, the action is DO NOTHING.
type MergeWhenClause struct {
	Match     MergeMatch
	Condition Expr
	Set       []SetClause
	Delete    bool
	Insert    *InsertStmt // Has no Relation, and at most one row of VALUES.
}

// mergeStmt parses MergeStmt.
func (p *parser) mergeStmt(with *WithClause) Statement {
	s := &MergeStmt{With: with, Pos: p.want(kwMerge)}
	p.want(kwInto)
	s.Relation = p.modifiedRelation()
	p.want(kwUsing)
	s.Source = p.tableRef()
	p.want(kwOn)
	s.On = p.expr()

	for len(s.When) == 0 || p.tok.kind == kwWhen {
		s.When = append(s.When, p.mergeWhen())
	}

	s.Returning = p.returning()
	return s
}

// mergeWhen parses merge_when_clause.
func (p *parser) mergeWhen() (c MergeWhenClause) {
	p.want(kwWhen)
	c.Match = p.mergeMatch()
	if p.got(kwAnd) {
		c.Condition = p.expr()
	}

	p.want(kwThen)
	switch {
	case p.got(kwDo):
		p.want(kwNothing)
	case c.Match == NotMatchedByTarget:
		c.Insert = p.mergeInsert()
	case p.got(kwDelete):
		c.Delete = true
	default:
		p.wants(kwUpdate, kwSet)
		c.Set = p.setClauses()
	}

	return c
}

// mergeMatch reads MATCHED or NOT MATCHED [BY SOURCE | BY TARGET]. SOURCE and TARGET are not keywords in
// PostgreSQL 15.
func (p *parser) mergeMatch() MergeMatch {
	if p.got(kwMatched) {
		return Matched
	}

	p.wants(kwNot, kwMatched)
	if !p.got(kwBy) {
		return NotMatchedByTarget
	}
	if p.take(p.tok.kind == tokIdent && (p.tok.text == "source" || p.tok.text == "target")) == "source" {
		return NotMatchedBySource
	}

	return NotMatchedByTarget
}

// mergeInsert parses merge_insert.
func (p *parser) mergeInsert() *InsertStmt {
	s := &InsertStmt{Pos: p.want(kwInsert)}
	if p.got(kwDefault) {
		p.want(kwValues)
		return s
	}
	if p.got('(') {
		p.list(func() { s.Columns = append(s.Columns, p.assignTarget()) })
		p.want(')')
	}

	s.Overriding = p.overriding()
	s.Source = &SelectStmt{Pos: p.want(kwValues), Values: make([][]Expr, 1)}
	p.want('(')
	p.list(func() { s.Source.Values[0] = append(s.Source.Values[0], p.expr()) })
	p.want(')')

	return s
}
