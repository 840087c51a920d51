package parser

// alterTable parses the subcommands of ALTER TABLE that have no statement node of their own.
func (p *parser) alterTable(object ObjectType, ifExists bool, name RangeVar) Statement {
	s := &AlterTableStmt{Object: object, IfExists: ifExists, Name: name}
	p.list(func() { s.Commands = append(s.Commands, p.alterTableCmd()) })
	return s
}

// alterFurther parses the subcommands after the first one.
func (p *parser) alterFurther(object ObjectType, ifExists bool, name RangeVar, first AlterTableCmd) Statement {
	p.want(',')
	s := p.alterTable(object, ifExists, name).(*AlterTableStmt)
	s.Commands = append([]AlterTableCmd{first}, s.Commands...)
	return s
}

// renamePart parses RENAME of a column or a constraint.
func (p *parser) renamePart(object ObjectType, ifExists bool, name RangeVar) Statement {
	p.want(kwRename)
	s := &RenamePartStmt{Object: object, Part: ObjectColumn, IfExists: ifExists, Relation: name}
	switch {
	case p.tok.kind == kwConstraint && object == ObjectTable:
		p.advance()
		s.Part = ObjectConstraint
	case p.tok.kind == kwColumn:
		p.advance()
	}

	s.Name = p.colID()
	p.want(kwTo)
	s.NewName = p.colID()
	return s
}

// alterTableCmd parses alter_table_cmd.
func (p *parser) alterTableCmd() (c AlterTableCmd) {
	switch p.tok.kind {
	case kwAdd:
		return p.alterAdd()
	case kwDrop:
		return p.alterDrop()
	case kwAlter:
		return p.alterColumn()
	case kwValidate:
		p.wants(kwValidate, kwConstraint)
		return AlterTableCmd{Kind: AlterValidateConstraint, Name: p.colID()}
	case kwOwner:
		p.wants(kwOwner, kwTo)
		return AlterTableCmd{Kind: AlterOwner, Owner: p.roleSpec()}
	case kwSet:
		return p.alterSet()
	case kwReset:
		p.advance()
		return AlterTableCmd{Kind: AlterIgnored, Action: "RESET", RelOptions: p.relOptions()}
	case kwCluster:
		p.wants(kwCluster, kwOn)
		p.colID()
		return AlterTableCmd{Kind: AlterIgnored, Action: "CLUSTER ON"}

	case kwReplica:
		p.wants(kwReplica, kwIdentity)
		if p.gotWords(kwUsing, kwIndex) {
			p.colID()
		} else if k := p.tok.kind; k == kwNothing || k == kwFull || k == kwDefault {
			p.advance()
		} else {
			p.unexpected()
		}

		return AlterTableCmd{Kind: AlterIgnored, Action: "REPLICA IDENTITY"}
	}

	return p.alterOther()
}

// alterAdd parses ADD of a column or a constraint.
func (p *parser) alterAdd() AlterTableCmd {
	p.want(kwAdd)
	column := p.got(kwColumn)
	if !column {
		if e := p.tableElementStart(); e {
			return AlterTableCmd{Kind: AlterAddConstraint, Constraint: p.tableConstraint()}
		}
	}

	c := AlterTableCmd{Kind: AlterAddColumn}
	c.IfExists = p.tok.kind == kwIf && p.peek() == kwNot
	if c.IfExists {
		p.wants(kwIf, kwNot, kwExists)
	}

	c.Column = p.columnDef()
	c.Name = c.Column.Name
	return c
}

// tableElementStart reports whether the current token starts a constraint rather than a column.
func (p *parser) tableElementStart() bool {
	switch p.tok.kind {
	case kwConstraint, kwCheck, kwUnique, kwPrimary, kwForeign:
		return true
	case kwNot:
		return p.peek() == kwNull
	case kwExclude:
		return p.peek() == kwUsing || p.peek() == '('
	}

	return false
}

// alterDrop parses DROP of a column or a constraint.
func (p *parser) alterDrop() AlterTableCmd {
	p.want(kwDrop)
	c := AlterTableCmd{Kind: AlterDropColumn}
	if p.got(kwConstraint) {
		c.Kind = AlterDropConstraint
	} else {
		p.got(kwColumn)
	}

	c.IfExists = p.ifExists()
	c.Name = p.colID()
	c.Behavior = p.dropBehavior()
	return c
}

// alterColumn parses ALTER of a column or a constraint.
func (p *parser) alterColumn() AlterTableCmd {
	p.want(kwAlter)
	if p.got(kwConstraint) {
		c := AlterTableCmd{Kind: AlterConstraint, Constraint: &Constraint{Kind: ConstraintForeignKey}}
		c.Name = p.colID()
		p.attributes(c.Constraint, "FOREIGN KEY", attributesOf{deferrable: true, enforced: true})
		return c
	}

	p.got(kwColumn)
	if p.tok.kind == tokInt {
		p.advance()
		p.wants(kwSet, kwStatistics)
		p.statisticsTarget()
		return AlterTableCmd{Kind: AlterIgnored, Action: "ALTER COLUMN ... SET STATISTICS"}
	}

	c := AlterTableCmd{Name: p.colID()}
	switch p.tok.kind {
	case kwSet:
		p.alterColumnSet(&c)
	case kwDrop:
		p.alterColumnDrop(&c)
	case kwAdd:
		p.advance()
		c.Kind = AlterAddIdentity
		c.Constraint = &Constraint{Pos: p.tok.pos}
		p.want(kwGenerated)
		c.Constraint.Kind = ConstraintIdentity
		c.Constraint.Always = p.generatedWhen()
		p.wants(kwAs, kwIdentity)
		c.Constraint.Options = p.parenSeqOptions()
	case kwRestart:
		p.alterIdentity(&c)
	case kwType:
		p.alterType(&c)
	case kwReset:
		p.advance()
		p.relOptions()
		c.Kind = AlterIgnored
		c.Action = "ALTER COLUMN ... RESET"
	default:
		p.unexpected()
	}

	return c
}

// alterColumnSet parses ALTER COLUMN name SET ….
func (p *parser) alterColumnSet(c *AlterTableCmd) {
	switch p.peek() {
	case kwDefault:
		p.wants(kwSet, kwDefault)
		c.Kind = AlterSetDefault
		c.Expr, c.Text = p.textOf(p.expr)
	case kwNot:
		p.wants(kwSet, kwNot, kwNull)
		c.Kind = AlterSetNotNull
	case kwExpression:
		p.wants(kwSet, kwExpression, kwAs, '(')
		c.Kind = AlterSetExpression
		c.Action = "ALTER COLUMN ... SET EXPRESSION"
		c.Expr, c.Text = p.textOf(p.expr)
		p.want(')')
	case kwData:
		p.wants(kwSet, kwData)
		p.alterType(c)
	case kwStatistics:
		p.wants(kwSet, kwStatistics)
		p.statisticsTarget()
		c.Kind = AlterIgnored
		c.Action = "ALTER COLUMN ... SET STATISTICS"
	case kwStorage:
		p.wants(kwSet, kwStorage)
		p.nameOrDefault()
		c.Kind = AlterIgnored
		c.Action = "ALTER COLUMN ... SET STORAGE"
	case kwCompression:
		p.wants(kwSet, kwCompression)
		p.nameOrDefault()
		c.Kind = AlterIgnored
		c.Action = "ALTER COLUMN ... SET COMPRESSION"
	case '(':
		p.advance()
		p.relOptions()
		c.Kind = AlterIgnored
		c.Action = "ALTER COLUMN ... SET"
	default:
		p.alterIdentity(c)
	}
}

// statisticsTarget parses the value of SET STATISTICS.
func (p *parser) statisticsTarget() {
	if !p.got(kwDefault) {
		p.signedInteger()
	}
}

// unsupportedHere maps the sequence options that ALTER COLUMN SET rejects to PostgreSQL's names for them.
var unsupportedHere = map[SeqOptionKind]string{SeqAs: "as", SeqRestart: "restart", SeqOwnedBy: "owned_by"}

// alterIdentity parses alter_identity_column_option_list.
func (p *parser) alterIdentity(c *AlterTableCmd) {
	c.Kind = AlterSetIdentity

	for {
		pos := p.tok.pos
		switch p.tok.kind {
		case kwRestart:
			o, _ := p.seqOption()
			c.Options = append(c.Options, o)

		case kwSet:
			p.advance()

			if at := p.tok.pos; p.got(kwGenerated) {
				if c.Generated != "" {
					c.GeneratedAgain = pos
				}
				c.Generated = "by default"
				if p.generatedWhen() {
					c.Generated = "always"
				}
			} else {
				o, ok := p.seqOption()
				if !ok {
					p.unexpected()
				}
				if word := unsupportedHere[o.Kind]; word != "" {
					p.fail(syntaxError, at, `sequence option "%s" not supported here`, word)
				}
				c.Options = append(c.Options, o)
			}

		default:
			return
		}
	}
}

// alterColumnDrop parses ALTER COLUMN name DROP ….
func (p *parser) alterColumnDrop(c *AlterTableCmd) {
	p.want(kwDrop)

	switch p.tok.kind {
	case kwDefault:
		p.advance()
		c.Kind = AlterDropDefault
	case kwNot:
		p.wants(kwNot, kwNull)
		c.Kind = AlterDropNotNull
	case kwIdentity:
		p.advance()
		c.Kind = AlterDropIdentity
		c.IfExists = p.ifExists()
	case kwExpression:
		p.advance()
		c.IfExists = p.ifExists()
		c.Kind = AlterDropExpression
		c.Action = "ALTER COLUMN ... DROP EXPRESSION"
	default:
		p.unexpected()
	}
}

// alterType parses TYPE typename with its clauses.
func (p *parser) alterType(c *AlterTableCmd) {
	p.want(kwType)
	c.Kind = AlterColumnType
	c.Column = &TableColumn{Name: c.Name, Type: p.typeName()}
	if p.got(kwCollate) {
		c.Column.Collation = p.anyName()
	}
	if p.got(kwUsing) {
		c.Expr, c.Text = p.textOf(p.expr)
	}
}

// alterSet reads SET of a property of the whole table.
func (p *parser) alterSet() AlterTableCmd {
	c := AlterTableCmd{Kind: AlterIgnored, Action: "SET"}
	p.want(kwSet)

	switch p.tok.kind {
	case kwLogged:
		p.advance()
		return AlterTableCmd{Kind: AlterLogged}
	case kwUnlogged:
		p.advance()
		return AlterTableCmd{Kind: AlterUnlogged}
	case kwWithout:
		p.advance()
		c.Action = "SET WITHOUT OIDS"
		if !p.got(kwOids) {
			p.want(kwCluster)
			c.Action = "SET WITHOUT CLUSTER"
		}
	case kwTablespace:
		p.advance()
		p.colID()
		c.Action = "SET TABLESPACE"
	case kwAccess:
		p.wants(kwAccess, kwMethod)
		p.nameOrDefault()
		c.Action = "SET ACCESS METHOD"
	default:
		c.RelOptions = p.relOptions()
	}

	return c
}

// alterOther parses a subcommand about inheritance, typed tables, triggers, rules, row security or foreign tables.
func (p *parser) alterOther() AlterTableCmd {
	c := AlterTableCmd{Kind: AlterOther, Name: upper(p.tok.text), Action: upper(p.tok.text)}
	k := p.tok.kind
	switch k {
	case kwInherit, kwOf, kwNot, kwNo, kwForce, kwEnable, kwDisable, kwOptions:
		p.advance()
	default:
		p.unexpected()
	}

	switch k {
	case kwInherit:
		parent := p.qualifiedName()
		c.Parent = &parent
	case kwOf:
		p.anyName()
	case kwNot:
		p.want(kwOf)
		c.Action = "NOT OF"
	case kwNo:
		c.Action = "NO INHERIT"
		if p.got(kwInherit) {
			p.qualifiedName()
		} else {
			p.wants(kwForce, kwRow, kwLevel, kwSecurity)
			c.Kind = AlterIgnored
			c.Name = ""
			c.Action = NoForceRowSecurity
		}
	case kwForce:
		p.wants(kwRow, kwLevel, kwSecurity)
		c.Action = ForceRowSecurity
	case kwEnable, kwDisable:
		p.enabled(&c, k)
	case kwOptions:
		if p.tok.kind != '(' {
			p.unexpected()
		}
		p.skipStatement(false)
	}

	return c
}
