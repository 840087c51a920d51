package parser

// VacuumStmt is VACUUM and ANALYZE.
type VacuumStmt struct {
	Analyze   bool            // Whether the statement is ANALYZE rather than VACUUM.
	Options   []ExplainOption // Options in the legacy syntax are converted to the parenthesized form.
	Relations []VacuumRelation
}

// VacuumRelation is a relation that VACUUM or ANALYZE names.
type VacuumRelation struct {
	Name    RangeVar
	Columns []string // nil means all columns.
}

func (*VacuumStmt) statement() {}

// vacuumStmt parses VacuumStmt and AnalyzeStmt.
func (p *parser) vacuumStmt() Statement {
	s := &VacuumStmt{Analyze: p.tok.kind != kwVacuum}
	p.advance()

	if p.got('(') {
		p.list(func() { s.Options = append(s.Options, p.explainOption()) })
		p.want(')')
	} else {
		words := []kind{kwFull, kwFreeze, kwVerbose, kwAnalyze, kwAnalyse}
		if s.Analyze {
			words = []kind{kwVerbose}
		}

		for _, k := range words {
			if o := (ExplainOption{Name: p.tok.text, Pos: p.tok.pos}); p.got(k) {
				if k == kwAnalyse {
					o.Name = "analyze"
				}
				s.Options = append(s.Options, o)
			}
		}
	}

	if p.tok.kind == tokEOF || p.tok.kind == ';' {
		return s
	}

	p.list(func() {
		r := VacuumRelation{Name: p.relationExpr()}
		if p.got('(') {
			r.Columns = p.nameList()
			p.want(')')
		}
		s.Relations = append(s.Relations, r)
	})

	return s
}
