// Package routine runs user-defined functions, procedures and DO blocks for one session. It implements spi.Session
// on top of a Host, selects the language, caches compiled bodies, and contains the language SQL.
//
// The Host owns everything that concerns the transaction: roles, settings, snapshots and subtransactions.
package routine

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/plpgsql"
	"seqd/server/sql/query"
	"seqd/server/sql/spi"
)

// Host is the session in which a Runner runs.
type Host interface {
	// Evaluator returns the session as package query sees it.
	Evaluator() query.Session
	// Prepare returns a Command for a statement, without analyzing it. vars is not nil.
	Prepare(raw *parser.RawStmt, vars spi.Variables) Command
	// TreeSize estimates the size in bytes of a text and its syntax tree.
	TreeSize(text string) int64
	// Reserve returns an error if the session has no room for Runner.Bytes.
	Reserve() error
	// ClientError converts an error to the form that a client would receive.
	ClientError(err error) *sqlstate.Error

	// The remaining methods are documented in spi.Session.
	Subtransaction(run func() error) (err *sqlstate.Error, catchable bool)
	Notice(n *sqlstate.Error)
	Interrupted() error
	Strings() parser.Strings
	QueryText() string
}

// Command is one statement that a Host has prepared.
type Command interface {
	// Analyze analyzes the statement unless its plan is still valid. The plan is nil for a utility statement.
	Analyze() (*query.Plan, error)
	// Start starts the analyzed statement.
	Start(args []pgtypes.Value) (Output, error)
	// Evaluator returns the query.Session for one execution of the plan.
	Evaluator() query.Session
	// Size returns the size in bytes of the statement without its syntax tree.
	Size() int64
}

// Output describes a Command that has started.
type Output struct {
	Tag     string
	Plan    *query.Plan    // nil for a utility statement
	Columns []query.Column // nil if the statement returns no rows
	Rows    query.Rows     // nil if the statement returns no rows
	Count   uint64         // number of rows that the statement has changed, if it returns none
}

// Runner runs the user-defined code of one session. It implements spi.Session.
type Runner struct {
	*query.Types
	host    Host
	session query.Session
	stack   spi.Stack
	cache   cache
	bytes   int64     // size of all statements and compiled bodies
	open    []*result // results that can still read tables
	running int       // number of calls of Statement.Run in progress
}

var _ spi.Session = (*Runner)(nil)

// New returns the Runner for a session.
func New(host Host) *Runner {
	s := host.Evaluator()
	return &Runner{Types: query.NewTypes(s), host: host, session: s}
}

// Call runs the body of a function or procedure.
func (r *Runner) Call(call *spi.Call) (pgtypes.Value, error) {
	if c := call.Cursor; c != nil && c.Fetch != nil {
		return pgtypes.Null(), c.Fetch()
	}

	e, err := r.compiled(call)
	if err != nil {
		return pgtypes.Null(), err
	}
	defer r.release(e)

	return e.body.Run(r, call)
}

// compile compiles a function for the types of a call.
func (r *Runner) compile(call *spi.Call) (body, error) {
	switch fn := call.Function; fn.Language {
	case engine.LanguagePLpgSQL:
		return plpgsql.Compile(r, call)
	case engine.LanguageSQL:
		return r.compileSQL(call)
	default:
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"seqd cannot run %s %s, because it is written in language %s",
			fn.Noun(), r.Signature(fn), fn.Language).WithHint("Rewrite it in SQL or PL/pgSQL.")
	}
}

// Validate checks the body of a function, as CREATE FUNCTION does.
func (r *Runner) Validate(fn *engine.Function) error {
	switch fn.Language {
	case engine.LanguagePLpgSQL:
		return plpgsql.Validate(r, fn)
	case engine.LanguageSQL:
		return r.validateSQL(fn)
	}

	return nil
}

// Do executes a DO statement. superuser describes the current role. All roles have USAGE on the trusted languages,
// because that privilege cannot be revoked in seqd.
func (r *Runner) Do(stmt *parser.DoStmt, superuser bool) error {
	switch name := stmt.Language; {
	case stmt.Err != "":
		return sqlstate.New(sqlstate.SyntaxError, stmt.Err).At(int(stmt.ErrPos))
	case name == engine.LanguagePLpgSQL:
		return plpgsql.RunBlock(r, stmt.Body)
	case !query.Recorded("pg_language", name):
		return sqlstate.Errorf(sqlstate.UndefinedObject, "language \"%s\" does not exist", name)
	case name != engine.LanguageSQL && !superuser:
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied for language %s", name)
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "language \"%s\" does not support inline code execution",
		stmt.Language)
}

// Bytes returns the size of the compiled bodies and prepared statements. r may be nil.
func (r *Runner) Bytes() int64 {
	if r == nil {
		return 0
	}
	return r.bytes
}

// Subtransaction implements spi.Session.
func (r *Runner) Subtransaction(run func() error) (*sqlstate.Error, bool) {
	return r.host.Subtransaction(run)
}

// Notice implements spi.Session.
func (r *Runner) Notice(n *sqlstate.Error) { r.host.Notice(n) }

// Setting implements spi.Session.
func (r *Runner) Setting(name string) (string, error) { return r.session.Setting(name) }

// Interrupted implements spi.Session.
func (r *Runner) Interrupted() error { return r.host.Interrupted() }

// Budget implements spi.Session.
func (r *Runner) Budget() *budget.SessionAccount { return r.session.Budget() }

// Meter implements spi.Session.
func (r *Runner) Meter() *meter.Meter { return r.session.TimeSlice().Meter() }

// Strings implements spi.Session.
func (r *Runner) Strings() parser.Strings { return r.host.Strings() }

// QueryText implements spi.Session.
func (r *Runner) QueryText() string {
	if r.running > 0 {
		return ""
	}
	return r.host.QueryText()
}

// Stack implements spi.Session.
func (r *Runner) Stack() *spi.Stack { return &r.stack }
