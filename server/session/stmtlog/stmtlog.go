// Package stmtlog writes statements and their durations to the server log, as PostgreSQL does for the settings
// log_statement, log_min_duration_statement and log_duration.
//
// Passwords are hidden. A large statement is split into several lines, so that logging it can be canceled and needs
// little memory.
package stmtlog

import (
	"log/slog"
	"strconv"
	"time"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Rules holds the settings that select statements for the server log.
type Rules struct {
	kinds       Kind          // log_statement
	minDuration time.Duration // log_min_duration_statement; negative means disabled.
	durations   bool          // log_duration
}

// RulesOf returns the rules in a session's settings.
func RulesOf(s *settings.Set) Rules {
	kinds, _ := s.Get("log_statement")
	durations, _ := s.Get("log_duration")
	return Rules{
		kinds:       map[string]Kind{"ddl": DDL, "mod": Mod, "all": All}[kinds],
		minDuration: time.Duration(s.Number("log_min_duration_statement")) * time.Millisecond,
		durations:   durations == "on",
	}
}

// Enabled reports whether the rules can select any statement.
func (r Rules) Enabled() bool { return r.kinds != None || r.minDuration >= 0 || r.durations }

// Kind is a value of log_statement.
type Kind byte

// The values are ordered: each one also logs all statements that the preceding values log.
const (
	None Kind = iota
	DDL
	Mod
	All
)

// KindOf returns the lowest value of log_statement that logs stmt, like PostgreSQL's GetCommandLogLevel.
func KindOf(stmt parser.Statement) Kind {
	switch stmt := stmt.(type) {
	case *parser.SelectStmt:
		if stmt.Into == nil {
			return All
		}
	case *parser.InsertStmt, *parser.UpdateStmt, *parser.DeleteStmt, *parser.MergeStmt, *parser.TruncateStmt:
		return Mod
	case *parser.CopyStmt:
		if stmt.From {
			return Mod
		}
		return All
	case *parser.PrepareStmt:
		return KindOf(stmt.Query)
	case nil, *parser.TransactionStmt, *parser.VariableSetStmt, *parser.VariableShowStmt,
		*parser.DiscardStmt, *parser.CheckpointStmt,
		*parser.ExecuteStmt, *parser.DeallocateStmt, *parser.ExplainStmt, *parser.DeclareCursorStmt,
		*parser.FetchStmt, *parser.CloseStmt,
		*parser.LockStmt, *parser.ListenStmt, *parser.UnlistenStmt, *parser.NotifyStmt,
		*parser.ConstraintsSetStmt, *parser.VacuumStmt,
		*parser.ReindexStmt, *parser.LoadStmt, *parser.DoStmt, *parser.CallStmt:
		return All
	}

	return DDL
}

// Statement is a statement, or the script in a Query message.
type Statement struct {
	Text  string
	Kind  Kind            // For a script, the lowest Kind of its statements.
	Args  []pgtypes.Value // The values of the parameters.
	Types []pgtypes.OID   // Their types.
}

// Host provides the server log, and the resources of the statement that is logged.
type Host interface {
	// Log writes one line. The attributes are in the form of package slog.
	Log(message string, attrs []any)
	// Style returns the settings for converting parameters to text.
	Style() *pgtypes.Style
	TimeSlice() *budget.TimeSlice
	OpenAccount() *budget.Account
}

// Begin logs a statement that is about to run, if the rules require it. If the statement succeeds, the caller must
// call the returned function, which logs the duration.
func (r Rules) Begin(host Host, s Statement) (done func()) {
	start := time.Now()
	logged := s.Kind <= r.kinds
	if logged {
		write(host, "statement", nil, s)
	}

	return func() {
		took := time.Since(start)
		long := r.minDuration >= 0 && took >= r.minDuration
		if !long && !r.durations {
			return
		}

		attrs := []any{"duration", took.Round(time.Microsecond).String()}
		if long && !logged {
			write(host, "statement done", attrs, s)
		} else {
			host.Log("statement done", attrs)
		}
	}
}

// write logs a message with a statement's text and parameters.
func write(host Host, message string, attrs []any, s Statement) {
	w := writer{host: host, message: message, attrs: attrs}
	if err := w.addStatement(s); err != nil {
		w.attrs = append(w.attrs, "truncated", sqlstate.From(err).Message)
	}
	w.flush()
}

const (
	// maxLine is the number of bytes of a statement and its parameters that one line of the server log holds.
	maxLine = 256 << 10
	// copies is the memory needed to write a line, as a multiple of its text. Quoting enlarges the text.
	copies = 4
)

// writer logs a statement. Formatting a line cannot be interrupted, and copies its text, so a large statement is
// split into several lines.
type writer struct {
	host    Host
	message string // Message of the current line.
	attrs   []any  // Attributes of the current line, except for parameters.
	params  []any  // Parameters of the current line.
	bytes   int    // Size of the current line's text.
}

// addStatement adds the text and the parameters, and logs all lines except the last one. It fails if the statement
// is canceled or has no memory to convert a parameter.
func (w *writer) addStatement(s Statement) (err error) {
	m := w.host.TimeSlice().Meter()
	account := w.host.OpenAccount()
	defer account.Close()
	defer m.Finish(m.Enter(account), &err)

	text := parser.HidePasswordsMetered(m, s.Text)
	w.add(&w.attrs, "statement", text)

	secret := text != s.Text // Any parameter may then be inserted as the password.
	for i, v := range s.Args {
		shown := "NULL"
		mark := m.Mark()
		if !v.IsNull() {
			shown = w.host.Style().TextOf(s.Types[i], v)
			if len(shown) != len(v.Text()) {
				m.Grow(len(shown))
			}
		}

		if secret || parser.HoldsPassword(m, shown) {
			shown = "***"
		}

		w.add(&w.params, "$"+strconv.Itoa(i+1), shown)
		m.Release(mark)
	}

	return nil
}

// add appends an attribute to a list of the current line. Text that does not fit continues on the next lines.
func (w *writer) add(list *[]any, key, text string) {
	for {
		n := min(len(text), max(0, maxLine-w.bytes))
		for n > 0 && n < len(text) && !utf8.RuneStart(text[n]) {
			n--
		}

		*list = append(*list, key, text[:n])
		w.bytes = w.bytes + len(key) + n
		text = text[n:]
		if text == "" && w.bytes <= maxLine {
			return
		}

		w.host.TimeSlice().Enter()
		w.flush()
		if text == "" {
			return
		}

		w.host.TimeSlice().Meter().Tick(maxLine)
	}
}

// flush logs the current line, unless it is an empty continuation.
func (w *writer) flush() {
	if len(w.attrs)+len(w.params) == 0 {
		return
	}

	if w.bytes >= budget.Long {
		// The line is logged even if the session has no room for it, so that no statement runs unlogged.
		account := w.host.OpenAccount()
		defer account.Close()
		_ = account.Take(copies * w.bytes)
	}

	if len(w.params) > 0 {
		w.attrs = append(w.attrs, slog.Group("parameters", w.params...))
	}

	w.host.Log(w.message, w.attrs)
	*w = writer{host: w.host, message: "statement continued"}
}
