package parser

// ReindexStmt is REINDEX.
type ReindexStmt struct {
	Kind         string // "index", "table", "schema", "system" or "database"
	Name         RangeVar
	Concurrently bool
	Options      []ExplainOption
}

// ClusterStmt is CLUSTER.
type ClusterStmt struct {
	Relation *RangeVar // nil means all previously clustered tables.
	Index    string    // "" if not given
	Options  []ExplainOption
}

// RefreshMatViewStmt is REFRESH MATERIALIZED VIEW.
type RefreshMatViewStmt struct {
	Name         RangeVar
	Concurrently bool
	NoData       bool
}

// LoadStmt is LOAD.
type LoadStmt struct{ File string }

func (*ReindexStmt) statement()        {}
func (*ClusterStmt) statement()        {}
func (*RefreshMatViewStmt) statement() {}
func (*LoadStmt) statement()           {}

// maintenanceStmt parses REINDEX, CLUSTER, REFRESH, LOAD, VACUUM or ANALYZE.
func (p *parser) maintenanceStmt() Statement {
	switch p.tok.kind {
	case kwReindex:
		return p.reindexStmt()
	case kwCluster:
		return p.clusterStmt()
	case kwRefresh:
		return p.refreshStmt()
	case kwLoad:
		p.advance()
		return &LoadStmt{File: p.sconst()}
	}

	return p.vacuumStmt()
}

// reindexStmt parses ReindexStmt.
func (p *parser) reindexStmt() Statement {
	p.advance()
	s := &ReindexStmt{}
	if p.got('(') {
		p.list(func() { s.Options = append(s.Options, p.explainOption()) })
		p.want(')')
	}

	object := p.tok.kind
	s.Kind = map[kind]string{
		kwIndex: "index", kwTable: "table", kwSchema: "schema", kwSystem: "system", kwDatabase: "database",
	}[object]
	if s.Kind == "" {
		p.unexpected()
	}

	p.advance()
	s.Concurrently = p.got(kwConcurrently)

	if object == kwIndex || object == kwTable {
		s.Name = p.qualifiedName()
	} else if object == kwSchema || (p.tok.kind != tokEOF && p.tok.kind != ';') {
		s.Name.Name = p.colID()
	}

	return s
}

// clusterStmt parses ClusterStmt.
func (p *parser) clusterStmt() Statement {
	p.advance()
	s := &ClusterStmt{}
	if p.got('(') {
		p.list(func() { s.Options = append(s.Options, p.explainOption()) })
		p.want(')')
	} else {
		p.got(kwVerbose)
		if p.tok.kind == tokEOF || p.tok.kind == ';' {
			return s
		}
	}

	name := p.qualifiedName()
	s.Relation = &name

	switch {
	case p.got(kwUsing):
		s.Index = p.colID()
	case p.tok.kind == kwOn && name.Schema == "" && s.Options == nil: // the form of PostgreSQL 8.2
		p.advance()
		s.Index = name.Name
		name = p.qualifiedName()
	}

	return s
}

// refreshStmt parses RefreshMatViewStmt.
func (p *parser) refreshStmt() Statement {
	p.wants(kwRefresh, kwMaterialized, kwView)
	s := &RefreshMatViewStmt{Concurrently: p.got(kwConcurrently)}
	s.Name = p.qualifiedName()

	if p.gotWith() {
		s.NoData = p.got(kwNo)
		p.want(kwData)
	}

	return s
}
