package query

import (
	"bytes"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// BodyText implements function.Session.
func (r *execution) BodyText(f *engine.Function) (string, error) {
	if !r.Database().HasAll(f.Standard) { // Such a function is temporary, so no dump contains it.
		return f.Standard.Query, nil
	}

	text, err := bodyText(r.Session, f, true)
	if err != nil { // A collation marker is not valid in every position.
		text, err = bodyText(r.Session, f, false)
	}

	return text, err
}

func bodyText(s Session, f *engine.Function, collations bool) (string, error) {
	parsed, err := parser.ParseStandardBody(s.TimeSlice().Meter(), f.Standard.Query,
		parser.Strings{Escapes: f.Standard.Escapes})
	if err != nil {
		return "", sqlstate.CopyAt(err, 0)
	}

	bound := namespace.NewBindings(f.Standard)
	single := parser.IsReturn(f.Standard.Query)
	var b strings.Builder
	for _, raw := range parsed.Stmts {
		w := newViewWriter(bodySession(s, f, raw.Stmt, bound), false, 0)
		w.indent = 1
		if single {
			w.flat = true
			w.width = -1
		}
		if collations {
			w.markCollations()
		}
		if _, err := w.bodyStatement(raw); err != nil {
			return "", sqlstate.CopyAt(err, 0)
		}
		if single {
			return namespace.NameTypes(s, w.b.String()), nil
		}

		b.WriteString(w.b.String() + ";\n")
		if b.Len() > longestText {
			return "", errBodyTooLong()
		}
	}

	return "BEGIN ATOMIC\n" + namespace.NameTypes(s, b.String()) + "END", nil
}

func errBodyTooLong() error {
	return sqlstate.New(sqlstate.ProgramLimitExceeded, "function body is too long")
}

// bodyStatement analyzes and writes one statement of a SQL-standard body. It returns the relations that it reads.
func (w *viewWriter) bodyStatement(raw parser.RawStmt) (reads []readRelation, err error) {
	w.v.items = map[*parser.RangeVar]*namespaceItem{}
	w.a = w.v.bodyAnalyzer()
	defer w.a.memory.Close()
	defer catchAbandoned(&err)

	write := func() { w.change(raw.Stmt, nil, heading{unseen: true}) }
	if sel, ok := raw.Stmt.(*parser.SelectStmt); ok {
		q, err := w.a.query(sel, nil)
		if err != nil {
			return nil, err
		}
		write = func() { w.query(sel, q, heading{unseen: true}) }
		if parser.IsReturn(raw.Text) {
			write = func() { w.returnStatement(sel, q) }
		}
	}

	write()
	if w.early && w.err == nil {
		w.b.Reset()
		w.early = false
		write()
	}

	switch {
	case w.err != nil:
		return nil, w.err
	case w.b.Len() > longestText:
		return nil, errBodyTooLong()
	case w.unknown || w.early:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"seqd does not support this statement in an unquoted SQL function body").
			WithHint("Write the body as a string: AS $$ ... $$.")
	}

	return w.a.reads, nil
}

func (w *viewWriter) returnStatement(stmt *parser.SelectStmt, q *query) {
	if len(q.cols) != 1 { // RETURN row.*
		w.unknown = true
		return
	}
	defer w.enter(&writtenLevel{stmt: stmt, q: q})()

	w.indent += queryIndent
	w.keyword("RETURN ")
	w.single(q.targets[0], true)
}

// enter makes l the current level until the returned function is called.
func (w *viewWriter) enter(l *writtenLevel) (leave func()) {
	l.columns = map[int]*writtenColumn{}
	l.windows = map[string]*windowSpec{}
	w.levels = append(w.levels, l)
	indent := w.indent
	return func() {
		w.levels = w.levels[:len(w.levels)-1]
		w.indent = indent
	}
}

// keyword writes the first word of a statement.
func (w *viewWriter) keyword(word string) {
	if w.flat {
		w.line(word)
	} else {
		w.put(" ", word)
	}
}

// continueLine replaces deparser.line in a text that has only one line.
func (d *deparser) continueLine(word string) {
	word = strings.TrimLeft(word, " ")
	if n := d.b.Len(); n > 0 && !bytes.ContainsAny(d.b.Bytes()[n-1:], " ([\x00") && word != ")" {
		d.put(" ")
	}
	d.put(word)
}

// parameter writes a reference to a parameter. Its name is qualified wherever it could be mistaken for a column.
func (w *viewWriter) parameter(n *paramExpr) {
	f := w.v.function
	name := inputNames(f)[n.n]

	// PostgreSQL does not find a parameter by name if an OUT parameter precedes it.
	if name == "" || f.Params[n.n].Name != name || w.relationNamed(f.Name) {
		w.put("$", itoa(n.n+1))
		return
	}

	w.putIf(slices.ContainsFunc(w.levels, func(l *writtenLevel) bool {
		return len(l.relations) > 0 || l.stmt.Values != nil || l.stmt.Op != parser.SetOpNone
	}), parser.QuoteIdent(f.Name), ".")

	w.put(parser.QuoteIdent(name))
}
