package parser

import (
	"slices"

	"seqd/protocol/sqlstate"
)

// CreateTriggerStmt is CREATE [OR REPLACE] TRIGGER.
type CreateTriggerStmt struct {
	Replace     bool
	Name        string
	Timing      string   // "before", "after" or "instead"
	Events      []string // Each is "insert", "update", "delete" or "truncate".
	Columns     []string // Columns of UPDATE OF.
	Table       RangeVar
	Referencing bool // The trigger has transition tables.
	Row         bool // FOR EACH ROW
	When        Expr // nil if not given.
	WhenText    string
	Function    []string
	Args        []string
}

// RenameTriggerStmt is ALTER TRIGGER … RENAME TO.
type RenameTriggerStmt struct {
	Name    string
	Table   RangeVar
	NewName string
}

func (*CreateTriggerStmt) statement() {}
func (*RenameTriggerStmt) statement() {}

// startsTrigger reports whether [OR REPLACE] TRIGGER follows.
func (p *parser) startsTrigger() bool {
	if p.tok.kind != kwOr {
		return p.tok.kind == kwTrigger
	}
	saved := *p
	defer func() { *p = saved }()
	return p.gotWords(kwOr, kwReplace) && p.tok.kind == kwTrigger
}

// createTrigger parses CreateTrigStmt, after CREATE.
func (p *parser) createTrigger() Statement {
	s := &CreateTriggerStmt{Replace: p.gotWords(kwOr, kwReplace)}
	p.want(kwTrigger)
	s.Name = p.colID()

	s.Timing = p.oneOf(kwBefore, kwAfter, kwInstead)
	if s.Timing == "instead" {
		p.want(kwOf)
	}

	for more := true; more; more = p.got(kwOr) {
		p.triggerEvent(s)
	}

	p.want(kwOn)
	s.Table = p.qualifiedName()
	s.Referencing = p.got(kwReferencing)
	for more := s.Referencing; more; more = p.tok.kind == kwOld || p.tok.kind == kwNew {
		p.oneOf(kwOld, kwNew)
		p.oneOf(kwTable, kwRow)
		p.got(kwAs)
		p.colID()
	}

	if p.got(kwFor) {
		p.got(kwEach)
		s.Row = p.oneOf(kwRow, kwStatement) == "row"
	}

	if p.got(kwWhen) {
		p.want('(')
		s.When, s.WhenText = p.textOf(p.expr)
		p.want(')')
	}

	p.want(kwExecute)
	p.oneOf(kwFunction, kwProcedure)
	s.Function = p.funcName()
	p.want('(')

	if p.tok.kind != ')' {
		p.list(func() {
			k := p.tok.kind
			s.Args = append(s.Args, p.take(k == tokInt || k == tokFloat || k == tokString || k.isColLabel()))
		})
	}

	p.want(')')
	return s
}

// oneOf consumes one of several keywords, and returns it in lower case.
func (p *parser) oneOf(keywords ...kind) string { return p.take(slices.Contains(keywords, p.tok.kind)) }

// triggerEvent parses TriggerOneEvent.
func (p *parser) triggerEvent(s *CreateTriggerStmt) {
	last := p.tok
	event := p.oneOf(kwInsert, kwUpdate, kwDelete, kwTruncate)
	if event == "update" {
		last = p.tok
		if p.got(kwOf) {
			s.Columns = p.nameList()
			last = p.tok
		}
	}

	if slices.Contains(s.Events, event) { // PostgreSQL reports the last token that it has read.
		p.fail(sqlstate.SyntaxError, last.pos, "duplicate trigger events specified at or near \"%s\"",
			p.src[last.start:last.end])
	}

	s.Events = append(s.Events, event)
}

// alterTrigger parses ALTER TRIGGER, starting at TRIGGER.
func (p *parser) alterTrigger() Statement {
	pos := p.want(kwTrigger)
	s := &RenameTriggerStmt{Name: p.colID()}
	p.want(kwOn)
	s.Table = p.qualifiedName()

	if p.got(kwNo) || p.tok.kind == kwDepends {
		p.wants(kwDepends, kwOn, kwExtension)
		p.colID()
		return &UnsupportedStmt{Tag: "ALTER TRIGGER DEPENDS ON EXTENSION", Pos: pos}
	}

	p.wants(kwRename, kwTo)
	s.NewName = p.colID()
	return s
}

// enabled parses the rest of a subcommand of ALTER TABLE that begins with k, which is ENABLE or DISABLE.
func (p *parser) enabled(c *AlterTableCmd, k kind) {
	if p.gotWords(kwRow, kwLevel, kwSecurity) {
		c.Action = EnableRowSecurity
		if k == kwDisable { // Only a load can turn row security on; see engine.RowSecurity.
			c.Action = DisableRowSecurity
			c.Kind = AlterIgnored
			c.Name = ""
		}
		return
	}

	state := byte('O')
	if k == kwDisable {
		state = 'D'
	} else if p.tok.kind == kwAlways || p.tok.kind == kwReplica {
		mode := upper(p.take(true))
		c.Action = c.Action + " " + mode
		state = mode[0]
	}

	if !p.got(kwTrigger) {
		p.want(kwRule)
		p.colID()
		c.Action += " RULE"
		return
	}

	c.Kind = AlterTriggers
	c.Action += " TRIGGER"
	c.Name = ""
	c.Enabled = state
	if (state == 'O' || state == 'D') && (p.tok.kind == kwAll || p.tok.kind == kwUser) {
		c.Internal = p.tok.kind == kwAll
		c.Action += " " + upper(p.take(true))
		return
	}

	c.Name = p.colID()
}

// lenientTrigger skips a CREATE TRIGGER that has unknown syntax. It returns nil for any other statement.
func (p *parser) lenientTrigger() *UnsupportedStmt {
	saved := *p
	if p.got(kwCreate) && p.startsTrigger() && p.attempt(func() { p.skipStatement(false) }) {
		return &UnsupportedStmt{Tag: "the syntax of this trigger", Pos: saved.tok.pos}
	}
	*p = saved
	return nil
}
