package parser

import "seqd/protocol/sqlstate"

// createSchema parses CREATE SCHEMA, starting at SCHEMA.
func (p *parser) createSchema() Statement {
	p.want(kwSchema)
	s := &CreateSchemaStmt{}
	s.IfNotExists = p.tok.kind == kwIf && p.peek() == kwNot
	if s.IfNotExists {
		p.wants(kwIf, kwNot, kwExists)
	}
	if p.tok.kind != kwAuthorization {
		s.Name = p.colID()
	}
	if p.got(kwAuthorization) {
		role := p.roleSpec()
		s.Authorization = &role
	}

	first := p.tok.pos
	s.Elements = p.schemaElements()
	if s.IfNotExists && s.Elements != nil {
		p.fail(sqlstate.FeatureNotSupported, first, "CREATE SCHEMA IF NOT EXISTS cannot include schema elements")
	}

	return s
}

// schemaElements parses the statements inside CREATE SCHEMA. They have no separators, so each is parsed by its own
// grammar up to the next CREATE or GRANT.
func (p *parser) schemaElements() (list []RawStmt) {
	for p.tok.kind == kwCreate || p.tok.kind == kwGrant {
		if p.tok.kind == kwCreate && !schemaElements[p.peek()] {
			p.advance()
			p.unexpected()
		}
		start := p.tok.start
		pos := p.tok.pos
		stmt := p.stmt()
		list = append(list, RawStmt{Stmt: stmt, Text: p.src[start:p.prevEnd], Pos: pos})
	}

	return list
}

// schemaElements holds the keywords that can follow CREATE in schema_stmt.
var schemaElements = map[kind]bool{
	kwTable: true, kwTemp: true, kwTemporary: true, kwLocal: true, kwGlobal: true, kwUnlogged: true, kwIndex: true,
	kwUnique: true, kwSequence: true, kwTrigger: true, kwConstraint: true, kwView: true, kwRecursive: true, kwOr: true,
}

// alterSchema parses ALTER SCHEMA, starting at SCHEMA.
func (p *parser) alterSchema() Statement {
	p.want(kwSchema)
	name := RangeVar{Name: p.colID()}
	if p.gotWords(kwRename, kwTo) {
		return &RenameStmt{Object: ObjectSchema, Name: name, NewName: p.colID()}
	}

	p.wants(kwOwner, kwTo)
	return &AlterOwnerStmt{Object: ObjectSchema, Name: name, Owner: p.roleSpec()}
}
