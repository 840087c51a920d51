package parser

import (
	"fmt"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// ViewStmt is CREATE VIEW.
type ViewStmt struct {
	Persistence Persistence
	Replace     bool
	Name        RangeVar
	Columns     []string    // nil to use the query's column names.
	Options     []RelOption // WITH CHECK OPTION, if present, is the last option.
	// Query is the view's query. For a RECURSIVE view, it is the equivalent WITH RECURSIVE query.
	Query *SelectStmt
	// Text is the source text of Query. Escapes is the value of Strings.Escapes with which it must be parsed.
	Text    string
	Escapes bool
}

func (*ViewStmt) statement() {}

// RelOption is an option of a relation, as in WITH (name = value).
type RelOption struct {
	Namespace, Name string
	Value           string
	Given           bool // Whether the option has a value.
}

// startsView reports whether the words after CREATE lead to VIEW.
func (p *parser) startsView() bool {
	saved := *p
	defer func() { *p = saved }()
	p.gotWords(kwOr, kwReplace)
	p.viewPersistence()
	return p.tok.kind == kwView || p.tok.kind == kwRecursive
}

func (p *parser) viewPersistence() Persistence {
	if k := p.tok.kind; (k == kwLocal || k == kwGlobal) && (p.peek() == kwTemp || p.peek() == kwTemporary) {
		if k == kwGlobal {
			p.warnGlobal(p.tok.pos)
		}
		p.advance()
	}

	switch {
	case p.got(kwTemp) || p.got(kwTemporary):
		return Temporary
	case p.got(kwUnlogged):
		return Unlogged
	}

	return Permanent
}

func (p *parser) createView() Statement {
	s := &ViewStmt{Replace: p.gotWords(kwOr, kwReplace), Escapes: p.strings.Escapes}
	s.Persistence = p.viewPersistence()
	recursive := p.got(kwRecursive)
	p.want(kwView)
	s.Name = p.qualifiedName()

	if recursive || p.tok.kind == '(' {
		s.Columns = p.parenNameList()
	}
	if p.gotWith() {
		s.Options = p.relOptions()
	}

	p.want(kwAs)
	if p.skipViews {
		p.skipStatement(false)
		return s
	}

	start := p.tok.start
	s.Query = p.selectStmt()
	s.Text = p.textFrom(start)

	if pos := p.tok.pos; p.gotWith() {
		check := RelOption{Name: "check_option", Value: "cascaded", Given: true}
		if !p.got(kwCascaded) && p.got(kwLocal) {
			check.Value = "local"
		}

		p.wants(kwCheck, kwOption)
		if recursive {
			p.fail(sqlstate.FeatureNotSupported, pos, "WITH CHECK OPTION not supported on recursive views")
		}

		s.Options = append(s.Options, check)
	}

	if recursive {
		s.makeRecursive()
	}

	return s
}

func (s *ViewStmt) makeRecursive() {
	item := CommonTableExpr{Name: s.Name.Name, Columns: s.Columns, Query: s.Query}
	s.Query = &SelectStmt{
		With: &WithClause{Recursive: true, CTEs: []CommonTableExpr{item}},
		From: []TableRef{&RangeVar{Name: item.Name}},
	}
	var quoted []string
	for _, name := range s.Columns {
		s.Query.Targets = append(s.Query.Targets, ResTarget{Expr: &ColumnRef{Fields: []string{name}}})
		quoted = append(quoted, QuoteIdent(name))
	}

	s.Text = fmt.Sprintf("WITH RECURSIVE %s(%s) AS (%s) SELECT %[2]s FROM %[1]s",
		QuoteIdent(item.Name), strings.Join(quoted, ", "), s.Text)
}

// ParseWithoutViews is like ParseWith, but skips the queries of views and leaves ViewStmt.Query nil. It is used for
// views whose syntax seqd does not support, such as those in a dump from a newer PostgreSQL. It also tolerates
// the newer syntax that lenient.go describes. It returns an error only if m stops it.
func ParseWithoutViews(m *meter.Meter, sql string, literals Strings) (r Result, ok bool, stopped error) {
	defer meter.Catch(&stopped)

	p, err := newParser(m, sql)
	if err == nil {
		p.strings = literals
		p.skipViews = true
		err = p.run(func() { r.Stmts = p.stmtMulti() })
	}

	return r, err == nil, nil
}
