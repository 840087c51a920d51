package session

import (
	"slices"

	"seqd/engine"
	"seqd/server/session/stmtcache"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
	"seqd/server/sql/setvals"
)

// A session caches the plans of the texts and the shapes (see query.Shape) that its client repeats, and the analyzed
// definitions of the tables that it uses. An entry is used only with the catalog, role and search path for which it was
// made. A change of any other setting that affects analysis empties both caches (see clearTextCaches).

// The limits of a session's cache of plans.
const (
	maxPlans     = 256
	maxPlanKept  = 1 << 20 // Bytes of one plan.
	maxPlanBytes = 8 << 20 // Bytes of the plans that are kept when another is added.
)

// cachedPlan returns the statement that is cached for a text or a shape, or nil if there is none that is still valid.
func (s *Session) cachedPlan(sql string, declared []pgtypes.OID) *prepared {
	s.cachedSettings() // This can empty the cache.
	p := s.plans[sql]
	if p == nil || !s.current(p) || (p.declared == nil) != (declared == nil) || !slices.Equal(p.declared, declared) {
		return nil
	}
	return p
}

// planAndCache analyzes the only statement of a text. It caches the result if the text is likely to be sent again,
// which the shared cache of syntax trees decides.
func (s *Session) planAndCache(sql string, raw *parser.RawStmt, declared []pgtypes.OID) (*prepared, error) {
	p := &prepared{text: raw.Text, stmt: raw.Stmt, declared: declared, sharable: true}
	if declared == nil && !s.restoringDump() {
		p.shape = query.ShapeOf(raw.Stmt, sql)
	}

	s.dropPlan(sql)
	s.tx.unrepeatable = false
	if err := s.plan(p); err != nil || p.plan == nil || p.plan.Size() > maxPlanKept || s.tx.unrepeatable {
		return p, err
	}
	if p.shape != nil {
		s.cache.statements.NoteSeen(p.shape.Key)
	}
	if s.parsedWithoutNotices(sql) {
		s.keepPlan(sql, p)
	}

	return p, nil
}

// planByShape derives a statement's plan from the plan of its shape, or returns nil if that is not possible.
// It analyzes a shape only after a statement of that shape has been planned without notices, because they
// would be sent twice.
func (s *Session) planByShape(p *prepared) (*query.Plan, error) {
	e := s.evaluator()
	key := p.shape.Key
	catalog := e.Catalog()

	shared := s.cachedPlan(key, nil)
	if shared == nil {
		if !s.cache.statements.Seen(key) {
			return nil, nil
		}

		plan, err := query.AnalyzeShape(p.stmt, p.shape, e)
		if err != nil || s.tx.unrepeatable {
			return nil, err
		}

		shared = &prepared{
			text:       p.text,
			stmt:       p.stmt,
			plan:       plan,
			catalog:    catalog,
			resolution: s.cachedSettings().resolution,
		}
		if plan == nil || plan.Size() <= maxPlanKept { // An entry without a plan prevents further attempts.
			s.keepPlan(key, shared)
		}
	}

	if shared.plan == nil {
		return nil, nil
	}

	return shared.plan.Bind(p.shape, e), nil
}

// keepPlan caches a plan. It evicts random plans to make room, and all plans for other catalogs, because each of them
// keeps its catalog in memory.
func (s *Session) keepPlan(sql string, p *prepared) {
	s.dropPlan(sql)
	var bytes int64
	for text, other := range s.plans {
		if other.plan != nil {
			bytes += other.plan.Size()
		}
		if other.catalog != p.catalog || len(s.plans) >= maxPlans || bytes > maxPlanBytes {
			s.dropPlan(text)
		}
	}

	p.nameBytes = len(sql)
	s.account().retain(p, byName)
	if s.plans == nil {
		s.plans = map[string]*prepared{}
	}

	s.plans[sql] = p
}

// planSimple plans one statement of a simple query.
func (s *Session) planSimple(raw *parser.RawStmt, alone bool, sql string) (*prepared, error) {
	if !alone || !needsPlan(raw.Stmt) || len(sql) > stmtcache.MaxText {
		return s.analyzeFrom(sql, raw.Stmt, raw.Text, nil)
	}
	if p := s.cachedPlan(sql, nil); p != nil {
		return p, nil
	}

	return s.planAndCache(sql, raw, nil)
}

// planParsed plans the statement of a Parse message. The caller can modify the result.
func (s *Session) planParsed(name, sql string, raw *parser.RawStmt, declared []pgtypes.OID) (*prepared, error) {
	// Unlike a simple query, the statement cannot change its columns later, so its catalog must be up to date.
	if name != "" || !needsPlan(raw.Stmt) || len(sql) > stmtcache.MaxText || !s.isCurrent() {
		return s.analyzeFrom(sql, raw.Stmt, raw.Text, declared)
	}

	p := s.cachedPlan(sql, declared)
	if p == nil {
		var err error
		p, err = s.planAndCache(sql, raw, declared)
		if err != nil {
			return nil, err
		}
	}

	return new(*p), nil
}

func (s *Session) dropPlan(sql string) {
	if p := s.plans[sql]; p != nil {
		delete(s.plans, sql)
		s.account().release(p, byName)
	}
}

// dropPlans empties both caches.
func (s *Session) dropPlans() {
	for sql := range s.plans {
		s.dropPlan(sql)
	}
	if a := s.memory.Load(); a != nil {
		a.definitions = nil
		a.setvals = setvals.Finder{}
	}
}

// definitions is a cache of tables, with the catalog and the name resolution for which it is valid.
type definitions struct {
	query.Definitions
	catalog    *engine.Catalog
	resolution string
}

// Definitions implements query.Session.
func (e evaluator) Definitions() *query.Definitions {
	catalog, resolution, a := e.Catalog(), e.s.cachedSettings().resolution, e.s.account()
	if d := a.definitions; d == nil || d.catalog != catalog || d.resolution != resolution {
		a.definitions = &definitions{catalog: catalog, resolution: resolution}
	}
	return &a.definitions.Definitions
}
