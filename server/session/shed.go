package session

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/setvals"
)

// This file implements what a session does when its node is short of memory. Package budget chooses the session.

// memoryOwner implements budget.Owner.
type memoryOwner struct{ s *Session }

// Pause implements budget.Owner.
func (o memoryOwner) Pause() error {
	s := o.s
	s.aboutToWait()
	if s.interrupt.Running() {
		return s.interrupted()
	}
	if cause := s.interrupt.Terminated(); cause != nil {
		return cause
	}

	return nil
}

// DropCaches implements budget.Owner.
func (o memoryOwner) DropCaches(own bool) {
	if own {
		o.s.dropCaches()
		return
	}

	o.s.conn.Borrow(func() {
		o.s.dropCaches()
		if o.s.tx == nil {
			o.s.trimAccount()
		}
	})
}

// Shed implements budget.Owner.
func (o memoryOwner) Shed(why budget.Shortage, terminate bool) budget.Outcome {
	s := o.s
	outcome := s.interrupt.Shed(why.Error(), terminate)
	if outcome == budget.Spared {
		return outcome
	}

	message := "statement canceled to free memory"
	if outcome == budget.Terminated {
		message = "session terminated to free memory"
		s.conn.Interrupt()
	}

	s.log.Warn(message, "pid", s.pid, "user", s.identity.Login().Name, "client", s.entry.Client(),
		"session_memory", budget.Size(why.Session),
		"role_memory", budget.Size(why.Role), "limit", budget.Size(why.Limit), "heap_full", why.HeapFull)
	return outcome
}

// droppable reports whether dropCaches may discard the statement's plan. Statements that only call nextval are
// exempt, because they are small and the fast path refers to them.
func (p *prepared) droppable() bool {
	return p.fast == nil && needsPlan(p.stmt) && (p.plan == nil || !onlyNextval(p.plan))
}

// dropCaches discards the plans and syntax trees that the session can rebuild. It can be called in the middle of a
// statement, so it replaces prepared statements instead of modifying them.
func (s *Session) dropCaches() {
	a := s.memory.Load()
	if a == nil {
		return
	}

	for name, p := range s.prepared {
		u := a.statements[p]
		if name == "" || u.charged.Cached == 0 {
			continue
		}

		small := *p
		small.plan = nil
		small.catalog = nil
		if p.source != nil {
			small.stmt = nil
			small.treeBytes = 0
		}

		a.release(p, byName)
		a.recharge(&small, statementUse{references: 1})
		s.prepared[name] = &small
	}

	for sql, p := range s.plans {
		if p.droppable() {
			s.dropPlan(sql)
		}
	}

	a.definitions = nil
	a.setvals = setvals.Finder{}
	a.routines.DropCache()
	if s.indexesDroppable() {
		a.indexes.Clear()
	}
	if s.fast != nil && !s.interrupt.Running() {
		s.fast.named = namedSequences{}
	}

	a.Record(s.footprint())
}

// reparse restores the syntax tree that dropCaches has discarded.
func (s *Session) reparse(p *prepared) error {
	// Parse has sent the notices.
	statements, err := s.cache.statements.Parse(*p.source, parser.Strings{},
		s.parseMeter(*p.source), s.admitText, func(*sqlstate.Error) {})
	if err != nil {
		statements, err = s.parseLaterSyntax(*p.source, parser.Strings{}, err)
		if err != nil {
			return err
		}
	}

	p.stmt = statements[0].Stmt
	s.account().resize(p)
	s.account().message.Release(int(p.treeBytes)) // From now on, the statement pays for its tree.
	return nil
}

// canReparse reports whether the syntax tree of p would be the same if it were parsed with the default settings.
func (s *Session) canReparse(p *prepared) bool {
	return p.droppable() && s.cachedSettings().strings == (parser.Strings{}) && !s.restoringDump()
}

// committing runs an operation that commits a change. A shortage of memory does not interrupt the operation, because
// its outcome would then be unknown.
func (s *state) committing(commit func() error) error {
	if cause := s.interrupt.BeginCommit(); cause != nil {
		return cause
	}
	defer s.interrupt.EndCommit()
	return commit()
}

// Heap returns the part of the heap backstop that concerns sessions. The caller must add Limit and Live.
func (d *Directory) Heap(b Backend, statements *StatementCache) budget.Heap {
	return budget.Heap{
		Pinned: func() { d.pins.Measure(b) },
		DropCaches: func() {
			statements.purge()
			d.Sessions.ReleaseCatalogs()
		},
		ShedSuspect: func(why budget.Shortage, critical bool) budget.Outcome {
			if critical {
				return d.Sessions.ShedSuspect(why, nil)
			}
			return d.Sessions.ShedSuspect(why, b.Catalog())
		},
	}
}

// releaseCatalogs discards the caches of an idle session that refer to a version of the catalog. Such a reference
// keeps objects alive that have since been changed or dropped.
func (s *Session) releaseCatalogs() {
	s.trim()
	if len(s.prepared) > 0 {
		s.account()
	}

	s.dropCaches()
	s.databaseSeenIn = nil
	s.identity.DropCaches()
	s.sequences.ReleaseCatalogs()
	if s.tx != nil {
		s.tx.holdings.ReleaseCatalogs()
	}

	for name, p := range s.prepared {
		if p.plan == nil || (name == "" && p.droppable() && len(s.portals) == 0) {
			p.plan = nil
			p.catalog = nil
		}
	}

	if s.tx == nil {
		s.temp.Over(s.backend.Catalog()) // Replaces the version that the temporary objects have cached.
		s.trimAccount()
	}
}
