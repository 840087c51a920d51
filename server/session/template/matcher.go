package template

import "bytes"

// Entry is a pointer to the caller's data for a template, such as a cached response. The zero value means none.
type Entry interface {
	comparable
	Template() *Template
}

// Statements looks up the entries that the caller stores with its statements. Such an entry disappears together with
// its statement, so a Matcher does not need to know when a statement is dropped or replaced, except for
// [Matcher.Reset].
type Statements[E Entry] interface {
	// Prepared returns the entry for a Bind of the prepared statement with the given name.
	Prepared(name []byte) E
	// Planned returns the entry for a Query with the given text.
	Planned(sql []byte) E
	// UnnamedParse returns the Parse message that created the unnamed statement, if repeating it would change nothing.
	UnnamedParse() []byte
}

// Match is a group of messages that executes one statement. It is either a Query, or these messages in order:
//   - Parse of the unnamed statement (optional)
//   - Bind
//   - Describe of the unnamed portal (optional)
//   - Execute of the unnamed portal, without a row limit
//   - Sync (optional)
type Match[E Entry] struct {
	Entry  E
	Filled     // The Bind or Query, or the Parse if Replaces is set.
	Size   int // Total size of the messages, in bytes.

	Query     bool // The statement is a Query message.
	Parsed    bool // The first message is Parse.
	Replaces  bool // That Parse matches the template of LearnParse, and is not Statements.UnnamedParse.
	Described bool // The client expects a description of the rows.
	Synced    bool // The client expects ReadyForQuery.
	// Final is true if no later message can use the statement's portal in the same implicit transaction. The message
	// after Execute must have started to arrive, and must be Sync or Bind.
	Final bool
}

// maxOrder is the length of the longest pipeline that a Matcher can predict.
const maxOrder = 256

// Matcher matches the statements of one client. The zero value is ready to use.
type Matcher[E Entry] struct {
	// queries holds the latest Query template for each number of holes. These cannot be looked up by their text.
	queries [MaxHoles]known[E]
	// parse is the latest Parse template, with the entry for the Bind that must follow it.
	parse known[E]

	// Clients send the same pipeline repeatedly, so the next statement is usually the one that followed last time, or
	// else the first one of the pipeline. Trying these two candidates is faster than a lookup.
	order []known[E]
	next  int // Index in order of the statement that is expected next.
}

// known is an entry with its template, or the zero value.
type known[E Entry] struct {
	template *Template
	entry    E
}

func knownOf[E Entry](e E) (k known[E]) {
	if e == k.entry {
		return k
	}
	return known[E]{e.Template(), e}
}

// Learn makes the Matcher recognize the entry's template if it is a Query with holes. It replaces the previous such
// template with as many holes. All other templates are found through Statements.
func (x *Matcher[E]) Learn(e E) {
	if t := e.Template(); t.IsQuery() && t.count > 0 {
		x.queries[t.count-1] = known[E]{t, e}
	}
}

// LearnParse makes the Matcher recognize a Parse of the unnamed statement, whatever that statement currently is, if the
// entry's Bind follows without any change. It replaces the previous such template.
func (x *Matcher[E]) LearnParse(parse Template, e E) { x.parse = known[E]{&parse, e} }

// Reset forgets the order of the client's statements. The caller must call it whenever Statements may stop returning
// an entry, because a predicted entry is not looked up.
func (x *Matcher[E]) Reset() {
	clear(x.order)
	x.order = x.order[:0]
	x.next = 0
}

// Match reports whether the input starts with a complete statement that has a template. If so, it stores the
// statement in m.
func (x *Matcher[E]) Match(in []byte, statements Statements[E], m *Match[E]) bool {
	rest := in
	m.Parsed = len(in) > 0 && in[0] == 'P'
	if m.Parsed {
		rest, _ = bytes.CutPrefix(in, statements.UnnamedParse())
	}

	m.Replaces = m.Parsed && len(rest) == len(in)
	if m.Replaces {
		return x.matchParse(in, m)
	}

	if len(rest) == 0 || (rest[0] != 'B' && (rest[0] != 'Q' || m.Parsed)) {
		return false
	}
	if !x.predict(rest, m) && !x.lookUp(rest, statements, m) {
		return false
	}

	m.Query = rest[0] == 'Q'
	if m.Query {
		m.Size = len(m.Message)
		m.Described = true
		m.Synced = true
		m.Final = true
		return true
	}

	return m.matchExecute(in, rest[len(m.Message):])
}

// matchParse is the part of Match for a Parse that replaces the unnamed statement.
func (x *Matcher[E]) matchParse(in []byte, m *Match[E]) bool {
	if x.parse.template == nil || !x.parse.template.match(in, &m.Filled) {
		return false
	}

	m.Entry = x.parse.entry
	m.Query = false
	rest, bound := bytes.CutPrefix(in[len(m.Message):], m.Entry.Template().message)
	return bound && m.matchExecute(in, rest)
}

// matchExecute matches the messages after Bind, with which rest starts. The statement starts where the input does.
func (m *Match[E]) matchExecute(in, rest []byte) bool {
	rest, m.Described = cut(rest, describeUnnamed)
	rest, executed := cut(rest, executeUnnamed)
	m.Final = len(rest) > 0 && (rest[0] == 'S' || rest[0] == 'B')
	rest, m.Synced = cut(rest, syncMessage)
	m.Size = len(in) - len(rest)

	return executed
}

// predict tries the template that is expected next, and the first one of the pipeline.
func (x *Matcher[E]) predict(in []byte, m *Match[E]) bool {
	for _, at := range [...]int{x.next, 0} {
		if at < len(x.order) && x.order[at].template.match(in, &m.Filled) {
			m.Entry = x.order[at].entry
			x.next = at + 1
			return true
		}
	}

	return false
}

// lookUp finds the template for a message that was not predicted.
func (x *Matcher[E]) lookUp(in []byte, statements Statements[E], m *Match[E]) bool {
	message := First(in)
	switch {
	case message == nil:
		return false
	case message.Kind() == 'B':
		return x.try(knownOf(statements.Prepared(message.Statement())), in, m)
	case x.try(knownOf(statements.Planned(message.SQL())), in, m):
		return true
	}

	for _, k := range x.queries {
		if x.try(k, in, m) {
			return true
		}
	}

	return false
}

// try matches one template. If it succeeds, the template replaces the rest of the predicted pipeline.
func (x *Matcher[E]) try(k known[E], in []byte, m *Match[E]) bool {
	if k.template == nil || !k.template.match(in, &m.Filled) {
		return false
	}
	if x.next >= maxOrder {
		x.next = 0
	}

	x.order = append(x.order[:x.next], k)
	m.Entry = k.entry
	x.next++
	return true
}
