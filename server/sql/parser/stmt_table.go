package parser

import "seqd/protocol/sqlstate"

// createTable parses CREATE TABLE, starting at TABLE.
func (p *parser) createTable(persistence Persistence) Statement {
	p.want(kwTable)
	s := &CreateTableStmt{Persistence: persistence}
	s.IfNotExists = p.tok.kind == kwIf && p.peek() == kwNot
	if s.IfNotExists {
		p.wants(kwIf, kwNot, kwExists)
	}

	s.Name = p.qualifiedName()

	switch p.tok.kind {
	case kwOf:
		p.advance()
		return p.otherTable(s, "OF")
	case kwPartition:
		p.wants(kwPartition, kwOf)
		s.Parents = []RangeVar{p.qualifiedName()}
		return p.otherTable(s, "PARTITION OF")
	case '(':
		if p.peek() != ')' && p.isNameList() {
			return p.createTableAs(s)
		}
	default:
		return p.createTableAs(s)
	}

	p.advance()
	if p.tok.kind != ')' {
		p.list(func() { s.Elements = append(s.Elements, p.tableElement()) })
	}

	p.want(')')
	if p.got(kwInherits) {
		s.Unsupported = "INHERITS"
		p.want('(')
		p.list(func() { s.Parents = append(s.Parents, p.qualifiedName()) })
		p.want(')')
	}

	if p.got(kwPartition) {
		return p.otherTable(s, "PARTITION BY")
	}

	p.tableOptions(s)
	return s
}

// isNameList reports whether the current parenthesis opens the column names of CREATE TABLE AS rather than column
// definitions. That is the case if a comma or a parenthesis follows the first name. This needs two tokens of lookahead,
// so isNameList saves and restores the parser's state.
func (p *parser) isNameList() bool {
	saved := *p
	defer func() { *p = saved }()

	p.advance()
	if !p.tok.kind.isColID() {
		return false
	}

	next := p.peek()
	return p.peekErr == nil && (next == ',' || next == ')')
}

// otherTable skips the rest of a CREATE TABLE that has an unsupported clause.
func (p *parser) otherTable(s *CreateTableStmt, what string) Statement {
	s.Unsupported = what
	if p.tok.kind == tokEOF || p.tok.kind == ';' {
		p.unexpected()
	}
	p.skipStatement(false)
	return s
}

// createTableAs parses the part of CREATE TABLE AS that follows the table name.
func (p *parser) createTableAs(t *CreateTableStmt) Statement {
	s := &CreateTableAsStmt{Persistence: t.Persistence, IfNotExists: t.IfNotExists, Name: t.Name}
	if p.tok.kind == '(' {
		s.Columns = p.parenNameList()
	}

	p.tableOptions(t)
	s.OnCommit = t.OnCommit
	p.want(kwAs)

	if p.tok.kind == kwExecute {
		s.Query = p.executeStmt()
	} else {
		s.Query = p.selectStmt()
	}

	if p.gotWith() {
		s.NoData = p.got(kwNo)
		p.want(kwData)
	}

	return s
}

// tableOptions reads the clauses after a table's elements.
func (p *parser) tableOptions(s *CreateTableStmt) {
	if p.got(kwUsing) {
		p.colID()
	}

	if p.gotWith() {
		s.RelOptions = p.relOptions()
	} else {
		p.gotWords(kwWithout, kwOids)
	}

	if p.gotWords(kwOn, kwCommit) {
		switch p.tok.kind {
		case kwDrop:
			p.advance()
			s.OnCommit = OnCommitDrop
		case kwDelete:
			p.wants(kwDelete, kwRows)
			s.OnCommit = OnCommitDelete
		default:
			p.wants(kwPreserve, kwRows)
			s.OnCommit = OnCommitPreserve
		}
	}

	if p.got(kwTablespace) {
		s.Tablespace = p.colID()
	}
}

// relOptions parses reloptions: a parenthesized list of options, such as storage parameters.
func (p *parser) relOptions() (list []RelOption) {
	p.want('(')

	p.list(func() {
		o := RelOption{Name: p.colLabel()}
		if p.got('.') {
			o.Namespace = o.Name
			o.Name = p.colLabel()
		}

		o.Given = p.got('=')
		if o.Given {
			first := p.tok
			p.definitionArg()
			o.Value = p.textFrom(first.start)
			if first.kind == tokString || first.kind.isColLabel() {
				o.Value = first.text
			}
		}

		list = append(list, o)
	})

	p.want(')')
	return list
}

// definitionArg parses def_arg.
func (p *parser) definitionArg() {
	switch k := p.tok.kind; {
	case k == tokString:
		p.advance()
	case k == tokInt, k == tokFloat, (k == '+' || k == '-') && (p.peek() == tokInt || p.peek() == tokFloat):
		p.signedNumber()
	case k.isOperator(), k == kwOperator:
		p.qualifiedOperator()
	case k.isReserved(), k == kwNone:
		p.advance()
	case k.isColLabel():
		p.typeName()
	default:
		p.unexpected()
	}
}

// tableElement parses TableElement.
func (p *parser) tableElement() TableElement {
	switch p.tok.kind {
	case kwLike:
		return TableElement{Like: p.tableLike()}
	case kwConstraint, kwCheck, kwUnique, kwPrimary, kwForeign:
		return TableElement{Constraint: p.tableConstraint()}
	case kwNot:
		if p.peek() == kwNull {
			return TableElement{Constraint: p.tableConstraint()}
		}
	case kwExclude:
		if k := p.peek(); k == kwUsing || k == '(' {
			return TableElement{Constraint: p.tableConstraint()}
		}
	}

	return TableElement{Column: p.columnDef()}
}

// likeOptions lists the keywords that can follow INCLUDING and EXCLUDING.
var likeOptions = map[kind]string{
	kwComments:    "comments",
	kwCompression: "compression",
	kwConstraints: "constraints",
	kwDefaults:    "defaults",
	kwIdentity:    "identity",
	kwGenerated:   "generated",
	kwIndexes:     "indexes",
	kwStatistics:  "statistics",
	kwStorage:     "storage",
}

func (p *parser) tableLike() *TableLike {
	p.want(kwLike)
	l := &TableLike{Table: p.qualifiedName(), Options: map[string]bool{}}
	for p.tok.kind == kwIncluding || p.tok.kind == kwExcluding {
		including := p.tok.kind == kwIncluding
		p.advance()
		word, ok := likeOptions[p.tok.kind]
		switch {
		case ok:
			l.Options[word] = including
		case p.tok.kind == kwAll:
			for _, word := range likeOptions {
				l.Options[word] = including
			}
		default:
			p.unexpected()
		}

		p.advance()
	}

	return l
}

// columnDef parses a column definition (columnDef).
func (p *parser) columnDef() *TableColumn {
	c := &TableColumn{Pos: p.tok.pos}
	c.Name = p.colID()
	c.Type = p.typeName()

	if p.got(kwStorage) {
		p.storageMode()
	}
	if p.got(kwCompression) {
		c.Compression = p.nameOrDefault()
	}

	for {
		if pos := p.tok.pos; p.got(kwCollate) {
			if c.Collation != nil {
				p.fail(syntaxError, pos, "multiple COLLATE clauses not allowed")
			}
			c.Collation = p.anyName()
			c.CollatePos = pos
			continue
		}

		q, ok := p.columnConstraint()
		if !ok {
			return c
		}

		if q.Kind == ConstraintEnforcement {
			p.setEnforcement(c.Constraints, &q)
		} else {
			c.Constraints = append(c.Constraints, q)
		}
	}
}

// storageMode parses the word after STORAGE in a column definition. The mode has no effect in seqd.
func (p *parser) storageMode() {
	switch mode := p.nameOrDefault(); upper(mode) {
	case "PLAIN", "EXTERNAL", "EXTENDED", "MAIN", "DEFAULT":
	default:
		p.fail(sqlstate.InvalidParameterValue, 0, "invalid storage type \"%s\"", mode)
	}
}

func (p *parser) nameOrDefault() string {
	if p.got(kwDefault) {
		return "default"
	}
	return p.colID()
}

// truncateStmt parses TRUNCATE.
func (p *parser) truncateStmt() Statement {
	p.want(kwTruncate)
	p.got(kwTable)
	s := &TruncateStmt{}
	p.list(func() { s.Tables = append(s.Tables, p.relationExpr()) })

	s.RestartIdentity = p.tok.kind == kwRestart
	if s.RestartIdentity || p.tok.kind == kwContinue {
		p.advance()
		p.want(kwIdentity)
	}

	s.Behavior = p.dropBehavior()
	return s
}
