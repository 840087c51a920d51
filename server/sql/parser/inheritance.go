package parser

// Inheritance records that a statement makes a table a partition or a child of other tables.
type Inheritance struct {
	Child     RangeVar
	Parents   []RangeVar
	Partition bool
}

// describe fills in the details of an unsupported statement that a restore needs before it skips the statement. It
// starts after the statement's leading keywords, and does not consume any tokens.
func (p *parser) describe(s *UnsupportedStmt) {
	if s.Tag != "CREATE FOREIGN TABLE" && s.Tag != "CREATE MATERIALIZED VIEW" && s.Tag != "CREATE POLICY" {
		return
	}

	saved := *p
	defer func() { *p = saved }()

	if s.Tag == "CREATE POLICY" {
		p.colID()
		p.want(kwOn)
		s.PolicyOn = new(p.qualifiedName())
		return
	}

	if p.tok.kind == kwIf && p.peek() == kwNot {
		p.wants(kwIf, kwNot, kwExists)
	}

	link := Inheritance{Child: p.qualifiedName()}
	s.Creates = link.Child.Name
	s.RunsQuery = s.Tag == "CREATE MATERIALIZED VIEW"
	for depth := 0; p.tok.kind != tokEOF && p.tok.kind != ';' && depth >= 0; {
		switch k := p.tok.kind; {
		case k == '(':
			depth++
		case k == ')':
			depth--
		case depth > 0:
		case k == kwNo && p.peek() == kwData:
			s.RunsQuery = false
		case k == kwPartition && p.peek() == kwOf:
			p.wants(kwPartition, kwOf)
			link.Parents = []RangeVar{p.qualifiedName()}
			link.Partition = true
			s.Inherits = &link
			return
		case k == kwInherits && p.peek() == '(' && !s.RunsQuery:
			p.wants(kwInherits, '(')
			p.list(func() { link.Parents = append(link.Parents, p.qualifiedName()) })
			s.Inherits = &link
			return
		}

		p.advance()
	}
}
