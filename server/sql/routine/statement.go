package routine

import (
	"errors"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
	"seqd/server/sql/spi"
)

// resultSize is the approximate size in bytes of a result.
const resultSize = 700

// script is a text with any number of statements. It implements spi.Statement.
type script struct {
	r          *Runner
	statements []statement
	bytes      int64 // size of the text and its syntax tree
}

// statement is one statement of a script.
type statement struct {
	r       *Runner
	raw     *parser.RawStmt
	command Command
	bytes   int64 // size of the command and of the spare result

	// plan is the latest plan of the command. The next two fields are derived from it.
	plan       *query.Plan
	columns    []spi.Field
	expression bool

	spare *result // a closed result, which the next evaluation of an expression reuses
}

// Prepare implements spi.Session.
func (r *Runner) Prepare(text string, vars spi.Variables) (spi.Statement, error) {
	return r.prepare(text, vars)
}

// prepare parses a text. It bypasses the server's statement cache, which dynamic SQL would fill with texts that are
// never repeated.
func (r *Runner) prepare(text string, vars spi.Variables) (*script, error) {
	return r.prepareWith(parser.ParseMetered, text, r.Strings(), vars)
}

func (r *Runner) prepareWith(parse func(*meter.Meter, string, parser.Strings) (parser.Result, error),
	text string, literals parser.Strings, vars spi.Variables) (_ *script, err error) {
	s := &script{r: r, bytes: r.host.TreeSize(text)}
	r.bytes += s.bytes
	var parsed parser.Result
	if err = r.host.Reserve(); err == nil {
		parsed, err = parse(r.Meter(), text, literals)
	}

	for _, n := range parsed.Notices {
		r.Notice(spi.InQuery(n, text, 0))
	}

	if err != nil {
		s.Close()
		return nil, r.host.ClientError(err)
	}
	if vars == nil {
		vars = &parameters{call: &spi.Call{Function: &engine.Function{}}}
	}

	s.statements = make([]statement, len(parsed.Stmts))
	for i := range parsed.Stmts {
		raw := &parsed.Stmts[i]
		s.statements[i] = statement{r: r, raw: raw, command: r.host.Prepare(raw, vars)}
	}

	return s, nil
}

// Close implements spi.Statement.
func (s *script) Close() {
	for i := range s.statements {
		s.r.bytes -= s.statements[i].bytes
	}
	s.r.bytes -= s.bytes
	s.statements = nil
	s.bytes = 0
}

// Run implements spi.Statement.
func (s *script) Run(args func() ([]pgtypes.Value, error), readOnly bool) (spi.Result, error) {
	for i := range s.statements {
		res, err := s.statements[i].run(args, readOnly)
		if err != nil {
			return nil, err
		}
		if i == len(s.statements)-1 {
			return res, nil
		}
		if err := res.drain(); err != nil {
			return nil, err
		}
	}

	return &result{r: s.r}, nil
}

// analyze brings the statement's plan up to date.
func (s *statement) analyze() error {
	plan, err := s.command.Analyze()
	if err != nil {
		return s.r.host.ClientError(err)
	}
	if plan == s.plan && s.bytes > 0 {
		return nil
	}

	s.setPlan(plan)
	size := s.command.Size() + resultSize
	s.r.bytes += size - s.bytes
	s.bytes = size

	return s.r.host.Reserve()
}

func (s *statement) setPlan(plan *query.Plan) {
	s.plan = plan
	if plan != nil {
		s.columns, s.expression = s.r.Fields(plan), plan.IsExpression()
	}
}

// run starts the statement.
func (s *statement) run(args func() ([]pgtypes.Value, error), readOnly bool) (_ *result, err error) {
	r := s.r
	r.running++
	defer func() { r.running-- }()
	defer pgtypes.CatchOpaque(&err)

	if err := s.checkSupported(); err != nil {
		return nil, err
	}
	if err := s.analyze(); err != nil {
		return nil, err
	}

	if readOnly && !s.expression {
		if err := s.checkReadOnly(); err != nil {
			return nil, err
		}
	}

	values, err := args()
	if err != nil {
		return nil, err
	}
	if s.expression {
		return s.evaluate(values)
	}

	out, err := s.command.Start(values)
	if err != nil {
		return nil, r.host.ClientError(err)
	}

	return s.resultOf(out), nil
}

// evaluate starts an expression. Loops consist mostly of expressions, so they bypass the session's portals.
func (s *statement) evaluate(args []pgtypes.Value) (*result, error) {
	res := s.spare
	s.spare = nil
	if res == nil {
		res = &result{r: s.r, tag: "SELECT", evaluation: new(query.Evaluation)}
	}
	if err := res.evaluation.Open(s.plan, s.command.Evaluator(), args); err != nil {
		return nil, s.r.host.ClientError(err)
	}

	res.rows = res.evaluation
	res.plan = s.plan
	res.columns = s.columns
	res.count = 0
	res.home = s
	return res, nil
}

// resultOf converts the output of the statement's command.
func (s *statement) resultOf(out Output) *result {
	res := &result{r: s.r, tag: strings.TrimSuffix(out.Tag, " 0"), plan: out.Plan, rows: out.Rows, count: out.Count}
	switch {
	case out.Plan != nil:
		if out.Plan != s.plan {
			s.setPlan(out.Plan)
		}
		res.columns = s.columns
	case out.Columns != nil:
		res.columns = make([]spi.Field, len(out.Columns))
		for i, c := range out.Columns {
			res.columns[i] = spi.Field{Name: c.Name, Type: spi.Type{OID: c.Type, Typmod: c.Typmod, Domain: c.Domain}}
		}
	}

	if n, ok := out.Rows.(interface{ Count() int }); ok { // RETURNING
		res.count = uint64(n.Count())
		res.counted = true
	}
	if res.streams() {
		s.r.open = append(s.r.open, res)
	}

	return res
}

// checkSupported rejects the statements that no function may run.
func (s *statement) checkSupported() error {
	switch stmt := s.raw.Stmt.(type) {
	case *parser.TransactionStmt:
		return spi.ErrTransaction
	case *parser.CopyStmt:
		if stmt.File == nil {
			return spi.ErrCopy
		}
	case *parser.DeclareCursorStmt, *parser.FetchStmt, *parser.CloseStmt:
		return sqlstate.New(sqlstate.FeatureNotSupported, "seqd does not support cursors inside functions").
			WithHint("Use a FOR loop over the query instead.")
	}

	return nil
}

// checkReadOnly rejects everything except a plain SELECT.
func (s *statement) checkReadOnly() error {
	var what string
	switch p := s.plan; {
	case p == nil:
		what = s.commandName()
	case p.Changes() || p.Procedure() != nil:
		what = strings.TrimSuffix(p.Tag(), " 0")
	case p.Locks() != "":
		what = p.Locks()
	default:
		return nil
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is not allowed in a non-volatile function", what)
}

// modifiers lists the words that can follow CREATE but are not part of a command tag.
var modifiers = []string{"OR", "REPLACE", "TEMP", "TEMPORARY", "UNLOGGED", "GLOBAL", "LOCAL", "UNIQUE", "RECURSIVE"}

// commandName derives the command tag of a utility statement from its first words, without running it.
func (s *statement) commandName() string {
	if _, ok := s.raw.Stmt.(*parser.CreateTableAsStmt); ok {
		return "CREATE TABLE AS"
	}

	var words []string
	complete := errors.New("complete")

	// The text has been parsed, so the only possible error is complete.
	_ = parser.Scan(nil, s.raw.Text, s.r.Strings(), func(t parser.Token) error {
		switch word := strings.ToUpper(t.Text); {
		case words == nil && (word == "CREATE" || word == "ALTER" || word == "DROP"):
			words = append(words, word)
		case words == nil && (word == "TRUNCATE" || word == "LOCK"):
			words = []string{word, "TABLE"}
			return complete
		case !slices.Contains(modifiers, word):
			words = append(words, word)
			return complete
		}

		return nil
	})

	return strings.Join(words, " ")
}

// Reads reports whether the open result of a statement in a function reads a table that matches. r may be nil.
func (r *Runner) Reads(matches func(table engine.OID) bool) bool {
	return r != nil &&
		slices.ContainsFunc(r.open, func(res *result) bool { return slices.ContainsFunc(res.plan.Tables(), matches) })
}

// result implements spi.Result.
type result struct {
	r       *Runner
	tag     string
	plan    *query.Plan
	columns []spi.Field
	rows    query.Rows // nil if there are none, and after Close
	count   uint64
	counted bool // count already includes all rows

	// These fields are set for an expression.
	evaluation *query.Evaluation
	home       *statement
}

// Tag implements spi.Result.
func (res *result) Tag() string { return res.tag }

// Columns implements spi.Result.
func (res *result) Columns() []spi.Field { return res.columns }

// Count implements spi.Result.
func (res *result) Count() uint64 { return res.count }

// Procedure implements spi.Result.
func (res *result) Procedure() *engine.Function {
	if res.plan == nil {
		return nil
	}
	return res.plan.Procedure()
}

// Next implements spi.Result.
func (res *result) Next() ([]pgtypes.Value, error) {
	if res.rows == nil {
		return nil, nil
	}

	row, err := res.rows.Next()
	if err != nil {
		return nil, res.r.host.ClientError(err)
	}
	if row == nil {
		return nil, res.r.Interrupted() // The statement may have canceled itself.
	}
	if !res.counted {
		res.count++
	}

	return row, nil
}

// streams reports whether the result reads tables while its rows are fetched.
func (res *result) streams() bool {
	return res.rows != nil && res.plan != nil && !res.plan.Changes() && len(res.plan.Tables()) > 0
}

// drain reads all rows and closes the result.
func (res *result) drain() error {
	defer res.Close()
	for {
		if row, err := res.Next(); row == nil || err != nil {
			return err
		}
	}
}

// Close implements spi.Result.
func (res *result) Close() {
	if res.rows == nil {
		return
	}
	if r := res.r; res.streams() {
		r.open = slices.DeleteFunc(r.open, func(other *result) bool { return other == res })
	}

	res.rows.Close()
	res.rows = nil
	if res.home != nil {
		res.home.spare = res
	}
}
