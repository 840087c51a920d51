package session

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
	"seqd/server/sql/spi"
)

// RunAsOwner implements query.Session.
func (e evaluator) RunAsOwner(owner engine.OID, mode query.OwnerMode) (leave func(), err error) {
	s := e.s
	role, ok := s.catalog().RoleByOID(owner)
	if !ok {
		return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "role with OID %d does not exist", owner)
	}

	restore := func() {}
	switch mode {
	case query.Restricted:
		before := s.settings.Savepoint()
		restore = func() { s.settings.RollbackTo(before) }
	case query.Isolated:
		restore = s.isolate(owner)
	}

	running := e.Running()
	outerMode, outerRole := running.Mode, s.actAs(role)
	running.Mode = max(outerMode, mode)
	return func() {
		restore()
		s.actAs(outerRole)
		running.Mode = outerMode
	}, nil
}

// isolate gives the session the settings that a role gets at login. It also sets aside the compiled functions, whose
// names and literals were resolved with the session's own settings and temporary objects.
func (s *Session) isolate(role engine.OID) (restore func()) {
	restoreSettings := s.identity.Isolate(role)
	a := s.account()
	routines := a.routines
	a.routines = nil

	return func() {
		restoreSettings()
		a.routines = routines
	}
}

// ownerMode returns the strictest mode of the calls of RunAsOwner that are in effect, or 0 if there are none.
func (s *state) ownerMode() query.OwnerMode { return s.session.evaluator().Running().Mode }

// checkRestricted rejects a statement of a function that the current mode does not allow.
func (s *Session) checkRestricted(p *prepared) error {
	mode := s.ownerMode()
	if mode < query.Restricted || p.streams() {
		return nil
	}
	if mode == query.Isolated {
		return sqlstate.New(sqlstate.InsufficientPrivilege,
			"only SELECT is allowed within security-restricted operation")
	}

	switch p.stmt.(type) {
	case *parser.InsertStmt, *parser.UpdateStmt, *parser.DeleteStmt, *parser.MergeStmt, *parser.SelectStmt,
		*parser.CallStmt, *parser.DoStmt, *parser.VariableSetStmt, *parser.VariableShowStmt:
		return nil
	}

	return sqlstate.New(sqlstate.InsufficientPrivilege,
		"cannot run this statement within security-restricted operation").
		WithHint("While an index is built, its functions can only read rows, change rows and change settings.")
}

// imposesIndexPath reports whether the functions of an index ignore the session's search path.
func (s *Session) imposesIndexPath() bool {
	return s.settings.Isolated() || s.account().running.IndexPath
}

// checkTrusted rejects a call that would lend the current role's privileges to a third role, if the session has not
// chosen the search path. Any role that can create a function in the path could otherwise capture a call with a
// better overload.
func (s *Session) checkTrusted(c *spi.Call) error {
	fn := c.Function
	caller := s.tx.frame
	if !s.imposesIndexPath() || c.IndexKey || fn.SecurityDefiner || (caller != nil && caller.owner == fn.Owner) ||
		s.identity.Authority().Owns(fn.Owner, s.identity.CurrentRole().OID) {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InsufficientPrivilege,
		"cannot call function %s of another role within security-restricted operation", fn.Name)
}

// checkCommitted rejects a read of uncommitted rows in the mode Isolated, because all sessions share the results.
func (s *Session) checkCommitted(tables map[engine.OID]query.Seen) error {
	if !s.settings.Isolated() {
		return nil
	}

	for _, seen := range tables {
		if seen.Rows != seen.Committed {
			return sqlstate.New(sqlstate.InsufficientPrivilege,
				"cannot read a table with uncommitted changes within security-restricted operation")
		}
	}

	return nil
}

// withIndexPath returns the function of a call, with a search path if it computes an index key and the session has
// none to offer. That is the case if imposesIndexPath says so, and in a dump, which clears the search path. The rows
// of a dump need a path for their generated columns and checks too, unless the load may skip those.
func (s *Session) withIndexPath(c *spi.Call) *engine.Function {
	fn := c.Function
	forRow := c.Trigger == nil && s.restoringDump() && !s.skipsUnsupported() && s.restorer().LoadsWholeRows()
	if (!c.IndexKey && !forRow) ||
		slices.ContainsFunc(fn.Settings, func(p engine.Parameter) bool { return p.Name == "search_path" }) {
		return fn
	}
	if path := s.cachedSettings().searchPath; !(c.IndexKey && s.imposesIndexPath()) &&
		!(s.restoringDump() && (path == "" || path == `""`)) {
		return fn
	}

	path := "public, pg_temp"
	if schema, ok := s.db().SchemaByOID(fn.Schema); ok && !engine.IsTemporary(fn.Schema) {
		path = parser.QuoteIdent(schema.Name) + ", " + path
	}

	with := *fn
	with.Settings = append(slices.Clip(fn.Settings), engine.Parameter{Name: "search_path", Value: path})
	return &with
}
