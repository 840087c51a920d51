package session

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/server/session/stmtcache"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
	"seqd/server/sql/routine"
	"seqd/server/sql/spi"
)

// routineHost implements routine.Host; see that interface for the documentation of the methods.
type routineHost struct{ s *Session }

func (h routineHost) Evaluator() query.Session { return h.s.evaluator() }

func (h routineHost) TreeSize(text string) int64 { return stmtcache.TreeSize(text) }

func (h routineHost) Reserve() error { return h.s.reserve() }

func (h routineHost) ClientError(err error) *sqlstate.Error { return h.s.clientError(err) }

func (h routineHost) Strings() parser.Strings { return h.s.cachedSettings().strings }

func (h routineHost) QueryText() string { return h.s.entry.Text() }

func (h routineHost) Interrupted() error {
	s := h.s
	if t := s.timeSlice(); t.Tick() {
		t.Step()
		if s.conn.Err() != nil {
			return errClientGone()
		}
		return cmp.Or(s.noticeErr, s.evaluator().Interrupted())
	}

	return s.interrupted()
}

// The levels of messages in ascending order, for client_min_messages and for log_min_messages.
var (
	clientLevels = []string{"debug", "log", "notice", "warning", "error", "info"}
	serverLevels = []string{"debug", "info", "notice", "warning", "error", "log", "fatal", "panic"}
)

// reaches reports whether a message is at or above the level that a setting selects.
func (s *state) reaches(n *sqlstate.Error, setting string, levels []string) bool {
	rank := func(level string) int {
		return slices.IndexFunc(levels, func(l string) bool {
			return strings.EqualFold(l, strings.TrimRight(level, "12345"))
		})
	}

	least, _ := s.settings.Get(setting)
	if setting == "client_min_messages" && least == "info" {
		least = "notice" // The client receives INFO at every level.
	}

	return rank(string(n.Severity)) >= rank(least)
}

func (h routineHost) Notice(n *sqlstate.Error) {
	s := h.s
	if s.settings.Isolated() {
		return
	}
	if s.reaches(n, "log_min_messages", serverLevels) {
		s.logLine("message from a function", []any{"severity", n.Severity, "text", s.loggable(n.Message)})
	}
	if s.reaches(n, "client_min_messages", clientLevels) {
		s.sendNotice(n)
		_ = s.flush() // Long loops report their progress this way. Interrupted reports a broken connection.
	}
}

// withCallStack adds the running functions to the CONTEXT of a notice that has none.
func (s *Session) withCallStack(n *sqlstate.Error) *sqlstate.Error {
	if s.tx.frame == nil || n.Where != "" {
		return n
	}
	return spi.WithContext(n, s.routines().Stack().Context(0))
}

// Subtransaction uses a savepoint without a name.
func (h routineHost) Subtransaction(run func() error) (failure *sqlstate.Error, catchable bool) {
	s := h.s
	i := len(s.tx.savepoints)
	if err := s.pushSavepoint(""); err != nil {
		return s.clientError(err), false
	}
	defer s.dropSavepoints(i)

	err := run()
	if err == nil {
		return sqlstate.From(s.releaseSavepoint(i)), false
	}

	failure = s.withTypeNames(s.clientError(err))
	s.rollbackToSavepoint(i)
	s.loadOfFunction().NoteHandled(failure)

	if failure.Severity != sqlstate.SeverityError || sqlstate.OutcomeOf(err) == sqlstate.Unknown ||
		s.conn.Err() != nil {
		return failure, false
	}

	// A handler must not hide that the key of an old row depends on a custom setting (see function.Session.Isolated).
	if s.settings.Isolated() && failure.Code == sqlstate.UndefinedObject {
		return failure, false
	}

	// An interrupt keeps the handlers from running, so it replaces the error. The client would otherwise receive an
	// error that the function handles.
	stop := cmp.Or(s.noticeErr, s.interrupted())
	if stop == nil {
		return failure, true
	}
	if cause := s.clientError(stop); cause.Code != failure.Code {
		failure = spi.WithContext(cause, failure.Where)
	}

	return failure, failure.Code == sqlstate.QueryCanceled && s.clearFirstCancel()
}

// clearFirstCancel lets a handler for query_canceled run. It does so only once in each statement of the client,
// because a loop could otherwise ignore cancel requests forever. An expired statement_timeout starts again.
// It reports whether it cleared the request.
func (s *Session) clearFirstCancel() bool {
	root := s.tx.frame.caller.root
	first := !root.canceled && s.interrupt.ClearCancel()
	if first {
		root.canceled = true
	}
	if first && !s.deadline.IsZero() && !time.Now().Before(s.deadline) {
		s.deadline = time.Time{}
		s.timeStatement()
	}

	return first
}

func (h routineHost) Prepare(raw *parser.RawStmt, vars spi.Variables) routine.Command {
	return &nestedStatement{
		s:           h.s,
		text:        raw.Text,
		stmt:        raw.Stmt,
		variables:   &vars,
		undescribed: true,
	}
}

// nestedStatement is a statement in a function. It implements routine.Command.
type nestedStatement struct {
	s *Session
	prepared
	expression bool // The plan is valid, and is an expression.
}

func (n *nestedStatement) Analyze() (*query.Plan, error) {
	s := n.s
	if n.expression && s.current(&n.prepared) {
		return n.plan, nil
	}

	// Each statement of a volatile function sees everything that was committed before that statement started.
	if f := s.tx.frame; f != nil && !f.readOnly {
		s.caughtUp = false
		if s.freshness == confirmed {
			s.freshness = unchecked
		}
	}

	if err := s.refreshFor(&n.prepared); err != nil {
		return nil, err
	}
	if n.plan != nil && s.current(&n.prepared) {
		return n.plan, nil
	}

	next := prepared{text: n.text, stmt: n.stmt, variables: n.variables, undescribed: true}
	if err := s.plan(&next); err != nil {
		return nil, err
	}

	n.prepared, n.expression = next, next.plan != nil && next.plan.IsExpression()
	return n.plan, nil
}

func (n *nestedStatement) Start(args []pgtypes.Value) (routine.Output, error) {
	n.s.sequences.DiscardPositions()
	stmt := n.prepared // A recursive call can analyze the statement again while it runs.
	if err := n.s.checkRestricted(&stmt); err != nil {
		return routine.Output{}, err
	}
	if err := n.s.guardRestart(&stmt); err != nil {
		return routine.Output{}, err
	}

	switch stmt.stmt.(type) {
	case *parser.CallStmt, *parser.DoStmt, *parser.VariableSetStmt, *parser.VariableShowStmt:
	default:
		if !stmt.streams() {
			if err := n.s.requireCurrentCode(); err != nil {
				return routine.Output{}, err
			}
		}
	}

	p := &portal{stmt: &stmt, args: args}
	err := n.s.startPortal(p)
	return routine.Output{Tag: p.tag, Plan: stmt.plan, Columns: stmt.columns, Rows: p.rows, Count: p.moved}, err
}

func (n *nestedStatement) Evaluator() query.Session {
	n.s.sequences.DiscardPositions()
	return n.s.evaluatorFor(&n.prepared)
}

func (n *nestedStatement) Size() int64 {
	n.treeBytes = 1 // The Runner pays for the syntax tree.
	fixed, cached := n.size()
	return fixed + cached
}
