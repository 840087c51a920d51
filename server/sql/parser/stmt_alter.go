package parser

import "strings"

// alterObjects lists the kinds of relations whose common ALTER forms are supported.
var alterObjects = map[kind]ObjectType{
	kwSequence: ObjectSequence, kwTable: ObjectTable, kwView: ObjectView, kwIndex: ObjectIndex,
}

// alterStmt parses ALTER of a relation, or of an object that alterNamed handles. All other forms of ALTER are
// unsupported.
func (p *parser) alterStmt() Statement {
	u := p.startUnsupported()
	p.advance()

	object, ok := alterObjects[p.tok.kind]
	if !ok {
		if p.tok.kind == kwType {
			return p.alterDefinedType(u)
		}
		if s := p.alterNamed(); s != nil {
			return s
		}
		return u.finish(p)
	}

	if object == ObjectTable || object == ObjectIndex {
		if p.peek() == kwAll { // ALL IN TABLESPACE
			return u.finish(p)
		}
	}

	tag := "ALTER " + strings.ToUpper(string(object))
	u.step(p)
	ifExists := p.ifExists()
	var name RangeVar
	if object == ObjectTable {
		name = p.relationExpr()
	} else {
		name = p.qualifiedName()
	}

	if s := p.alterRelation(object, ifExists, name); s != nil {
		return s
	}

	if object == ObjectSequence {
		if s := p.alterSequence(ifExists, name); s != nil {
			return s
		}
	}

	switch k := p.tok.kind; {
	case k == kwAttach && object == ObjectTable:
		p.wants(kwAttach, kwPartition)
		link := &Inheritance{Child: p.qualifiedName(), Parents: []RangeVar{name}, Partition: true}
		p.skipStatement(false)
		return &UnsupportedStmt{Tag: tag, Inherits: link, Pos: u.pos}
	case (k == kwAttach || k == kwDetach) && (object == ObjectTable || object == ObjectIndex),
		(k == kwDepends || (k == kwNo && p.peek() == kwDepends)) && object == ObjectIndex:
		return p.alterRest(tag, u.pos)
	}

	return p.alterTable(object, ifExists, name)
}

// alterSequence parses the options of ALTER SEQUENCE. It returns nil if no option follows.
func (p *parser) alterSequence(ifExists bool, name RangeVar) Statement {
	s := &AlterSequenceStmt{IfExists: ifExists, Name: name}
	if p.startsSeqParameters() {
		p.list(func() {
			if !p.startsSeqParameters() {
				p.unexpected()
			}
			s.Parameters = append(s.Parameters, p.seqParameters()...)
		})
		return s
	}

	for {
		opt, ok := p.seqOption()
		if !ok {
			break
		}
		s.Options = append(s.Options, opt)
	}

	if s.Options == nil {
		return nil
	}

	return s
}

// alterNamed parses ALTER of an object that is not a relation. It returns nil if the statement is unsupported.
func (p *parser) alterNamed() Statement {
	switch p.tok.kind {
	case kwSchema:
		return p.alterSchema()
	case kwFunction, kwProcedure, kwRoutine:
		return p.alterFunction()
	case kwTrigger:
		return p.alterTrigger()
	case kwDomain:
		return p.alterDomain()
	case kwDatabase:
		return p.alterDatabase()
	case kwExtension:
		return p.alterExtension()
	case kwRole:
		return p.alterRole()
	case kwUser:
		if p.peek() != kwMapping {
			return p.alterRole()
		}
	case kwGroup:
		return p.alterGroup()
	case kwDefault:
		return p.alterDefaultPrivileges()
	}

	return nil
}

// alterRelation parses the forms of ALTER that all relations share. It returns nil for any other form.
func (p *parser) alterRelation(object ObjectType, ifExists bool, name RangeVar) Statement {
	switch {
	case p.tok.kind == kwRename && (p.peek() == kwTo || object == ObjectSequence || object == ObjectIndex):
		p.advance()
		p.want(kwTo)
		return &RenameStmt{Object: object, IfExists: ifExists, Name: name, NewName: p.colID()}

	case p.tok.kind == kwOwner:
		p.advance()
		p.want(kwTo)
		owner := p.roleSpec()
		if p.tok.kind != ',' {
			return &AlterOwnerStmt{Object: object, IfExists: ifExists, Name: name, Owner: owner}
		}
		return p.alterFurther(object, ifExists, name, AlterTableCmd{Kind: AlterOwner, Owner: owner})

	case p.tok.kind == kwSet && p.peek() == kwSchema && object != ObjectIndex:
		p.advance()
		p.advance()
		return &AlterObjectSchemaStmt{Object: object, IfExists: ifExists, Name: name, NewSchema: p.colID()}

	case p.tok.kind == kwSet && (p.peek() == kwLogged || p.peek() == kwUnlogged):
		p.advance()
		s := &AlterPersistenceStmt{Object: object, IfExists: ifExists, Name: name, Persistence: Permanent}
		first := AlterTableCmd{Kind: AlterLogged}
		if p.tok.kind == kwUnlogged {
			s.Persistence = Unlogged
			first.Kind = AlterUnlogged
		}

		p.advance()
		if p.tok.kind != ',' {
			return s
		}

		return p.alterFurther(object, ifExists, name, first)

	case p.tok.kind == kwRename:
		return p.renamePart(object, ifExists, name)
	}

	return nil
}

// alterRest skips an unsupported ALTER of a partition or an extension.
func (p *parser) alterRest(tag string, pos Pos) Statement {
	want := kwPartition
	if p.got(kwNo) || p.tok.kind == kwDepends {
		want = kwOn
	}

	p.advance()
	p.want(want)
	if p.tok.kind == tokEOF || p.tok.kind == ';' {
		p.unexpected()
	}

	p.skipStatement(false)
	return &UnsupportedStmt{Tag: tag, Pos: pos}
}
