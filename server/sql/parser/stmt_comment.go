package parser

// commentStmt parses COMMENT ON. It is unsupported for kinds of objects that seqd does not have.
func (p *parser) commentStmt() Statement {
	pos := p.tok.pos
	p.wants(kwComment, kwOn)
	s := &CommentStmt{}
	k := p.tok.kind
	switch k {
	case kwTable, kwSequence, kwView, kwIndex:
		p.advance()
		s.Object = alterObjects[k]
		s.Name = p.anyName()

	case kwColumn:
		p.advance()
		s.Object = ObjectColumn
		s.Name = p.anyName()

	case kwType, kwDomain:
		p.advance()
		s.Object = ObjectOfType
		if k == kwDomain {
			s.Object = ObjectDomain
		}
		s.Name = p.anyName()

	case kwSchema, kwDatabase, kwRole, kwTablespace, kwExtension:
		p.advance()
		s.Object = namedComments[k]
		s.Name = []string{p.colID()}

	case kwFunction, kwProcedure, kwRoutine:
		p.advance()
		name := p.functionName()
		s.Object = functionObjects[k]
		s.Function = &name

	case kwTrigger:
		p.advance()
		s.Object, s.Name = ObjectTrigger, []string{p.colID()}
		p.want(kwOn)
		s.On = p.anyName()

	case kwConstraint:
		p.advance()
		s.Object = ObjectConstraint
		s.Name = []string{p.colID()}
		p.want(kwOn)

		if p.tok.kind == kwDomain && p.peek() != kwIs && p.peek() != '.' {
			p.advance()
			s.OfDomain = true
		}

		s.On = p.anyName()

	default:
		if !otherComments[k] {
			p.unexpected()
		}
		return p.otherComment(pos)
	}

	p.want(kwIs)
	if !p.got(kwNull) {
		text := p.sconst()
		s.Comment = &text
	}

	return s
}

var namedComments = map[kind]ObjectType{
	kwSchema:     ObjectSchema,
	kwDatabase:   ObjectDatabase,
	kwRole:       ObjectRole,
	kwTablespace: ObjectTablespace,
	kwExtension:  ObjectExtension,
}

// otherComments holds the first keywords of the object kinds for which COMMENT ON is unsupported.
var otherComments = map[kind]bool{
	kwMaterialized: true, kwForeign: true, kwCollation: true, kwConversion: true, kwStatistics: true, kwText: true,
	kwAccess: true, kwEvent: true, kwProcedural: true, kwLanguage: true, kwPublication: true, kwServer: true,
	kwSubscription: true, kwAggregate: true, kwOperator: true,
	kwPolicy: true, kwRule: true, kwTransform: true,
	kwLarge: true, kwCast: true,
}

func (p *parser) otherComment(pos Pos) Statement {
	p.advance()
	if p.tok.kind == tokEOF || p.tok.kind == ';' {
		p.unexpected()
	}
	p.skipStatement(false)
	return &UnsupportedStmt{Tag: "COMMENT", Pos: pos}
}
