package parser

import "seqd/protocol/sqlstate"

// createExtension parses CREATE EXTENSION.
func (p *parser) createExtension() Statement {
	p.advance()
	s := &CreateExtensionStmt{}
	s.IfNotExists = p.tok.kind == kwIf && p.peek() == kwNot
	if s.IfNotExists {
		p.wants(kwIf, kwNot, kwExists)
	}

	s.Name = p.colID()
	p.gotWith()

	for {
		o := ExtensionOption{Pos: p.tok.pos}
		switch p.tok.kind {
		case kwSchema:
			p.advance()
			o.Name = "schema"
			o.Value = p.colID()
		case kwVersion:
			p.advance()
			o.Name = "new_version"
			o.Value = p.nonReservedWordOrString()
		case kwFrom:
			p.advance()
			p.nonReservedWordOrString()
			p.fail(sqlstate.FeatureNotSupported, o.Pos, "CREATE EXTENSION ... FROM is no longer supported")
		case kwCascade:
			p.advance()
			o.Name = "cascade"
		default:
			return s
		}

		s.Options = append(s.Options, o)
	}
}

// alterExtension parses ALTER EXTENSION … UPDATE and SET SCHEMA. ADD and DROP are unsupported.
func (p *parser) alterExtension() Statement {
	pos := p.tok.pos
	p.advance()
	name := p.colID()
	switch p.tok.kind {
	case kwSet:
		p.wants(kwSet, kwSchema)
		return &AlterExtensionStmt{Name: name, NewSchema: p.colID()}
	case kwAdd, kwDrop:
		p.advance()
		if p.tok.kind == tokEOF || p.tok.kind == ';' {
			p.unexpected()
		}
		p.skipStatement(false)
		return &UnsupportedStmt{Tag: "ALTER EXTENSION", Pos: pos}
	}

	p.want(kwUpdate)
	s := &AlterExtensionStmt{Name: name}
	for p.tok.kind == kwTo {
		o := ExtensionOption{Name: "new_version", Pos: p.tok.pos}
		p.advance()
		o.Value = p.nonReservedWordOrString()
		s.Options = append(s.Options, o)
	}

	return s
}
