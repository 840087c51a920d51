package parser

import (
	"maps"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"seqd/server/sql/meter"
)

// Django sends these two forms of SQL/JSON to a server that reports version 16 or later:
//
//	JSON_OBJECT([key VALUE value, …] RETURNING JSONB)
//	JSON_ARRAY([value, … NULL ON NULL] RETURNING JSONB)
//
// ParseSQLJSON translates them in the text, and not only in the tree, because views and other objects store their text.
// They can then be used by sessions that report version 15, and in dumps. The forms are unsupported in generated
// columns, indexes and quoted function bodies.

// maxCallArgs is the maximum number of arguments of a function. The SQL/JSON forms have no such limit.
const maxCallArgs = 100

// translation holds the state of ParseSQLJSON.
type translation struct {
	edits map[int]edit       // The changes that the first pass has found, by byte offset; nil in the second pass.
	names map[*FuncCall]bool // The translated calls.
	moves []move             // The changes that the second pass undoes in positions, in ascending order.
}

// edit replaces the text up to a byte offset.
type edit struct {
	end  int
	text string
}

// move says that the text from position "from" to position "to" has replaced the text from "was" to "next".
type move struct{ from, to, was, next Pos }

// ParseSQLJSON is like ParseMetered, but also accepts the forms above. The texts in the result call jsonb_build_object
// and jsonb_build_array instead, whereas positions refer to sql.
func ParseSQLJSON(m *meter.Meter, sql string, literals Strings) (Result, error) {
	t := &translation{edits: map[int]edit{}, names: map[*FuncCall]bool{}}
	if r, err := parse(m, sql, literals, t); err != nil {
		return r, err
	}

	var out strings.Builder
	done := 0
	second := &translation{}
	last := move{to: 1, next: 1}
	length := func(s string) Pos { return Pos(utf8.RuneCountInString(s)) }
	for _, start := range slices.Sorted(maps.Keys(t.edits)) {
		e, kept := t.edits[start], length(sql[done:start])
		out.WriteString(sql[done:start])
		out.WriteString(e.text)
		from := last.to + kept
		was := last.next + kept
		done = e.end
		last = move{from, from + length(e.text), was, was + length(sql[start:e.end])}
		second.moves = append(second.moves, last)
	}

	out.WriteString(sql[done:])
	return parse(m, out.String(), literals, second)
}

// original returns the position in the client's text that corresponds to pos.
func (t *translation) original(pos Pos) Pos {
	i := sort.Search(len(t.moves), func(i int) bool { return t.moves[i].from > pos })
	if i == 0 {
		return pos
	}

	m := t.moves[i-1]
	if pos < m.to {
		return m.was
	}

	return pos - m.to + m.next
}

// startsSQLJSON reports whether the call of the name just read must be parsed by sqlJSONCall.
func (p *parser) startsSQLJSON(name []string) bool {
	if p.json == nil || p.json.edits == nil || len(name) != 1 || p.src[p.prevEnd-1] == '"' ||
		p.src[p.prevEnd-1] == '\'' {
		return false
	}
	return (name[0] == "json_object" || name[0] == "json_array") && p.peek() != kwVariadic
}

// sqlJSONCall parses the arguments of JSON_OBJECT or JSON_ARRAY, and records their translation. If they have no special
// syntax, the call is that of a function, such as json_object(text[]). Only the second pass builds the real tree.
func (p *parser) sqlJSONCall(name string, pos Pos) (f *FuncCall) {
	f = &FuncCall{Name: []string{name}, Pos: pos}
	object := name == "json_object"
	function := "pg_catalog.jsonb_build" + strings.TrimPrefix(name, "json")
	nameEnd := p.prevEnd

	require := func(ok bool) {
		if !ok {
			p.rejectSQLJSON(upper(name), pos)
		}
	}

	outer := p.down()
	p.want('(')
	require(p.tok.kind != kwSelect && p.tok.kind != kwWith && p.tok.kind != kwTable)
	edits := map[int]edit{}
	args := 0
	pairs := false
	for more := p.tok.kind != kwReturning && p.tok.kind != ')'; more; {
		args++
		if object {
			p.expr()
			if args == 1 {
				pairs = p.tok.kind == kwValue
			}

			if pairs {
				edits[p.tok.start] = edit{p.tok.end, ","}
				require(p.got(kwValue))
				args++
			}
		}

		if !object || pairs {
			p.sqlJSONValue(edits)
		}

		more = p.tok.kind == ','
		if more {
			if args%maxCallArgs == 0 {
				edits[p.tok.start] = edit{p.tok.end, ") OPERATOR(pg_catalog.||) " + function + "("}
			}
			p.advance()
		}
	}

	if tail := p.tok.start; p.tok.kind == ')' && !pairs {
		p.advance()
	} else {
		require(args == 0 || pairs || (!object && p.got(kwNull) && p.got(kwOn) && p.got(kwNull)))
		require(p.got(kwReturning) && p.tok.text == "jsonb" && p.got(tokIdent) && p.got(')'))
		begin, end := function, ")"
		if args > maxCallArgs {
			begin, end = "("+begin, "))"
		}

		edits[nameEnd-len(name)] = edit{nameEnd, begin}
		edits[tail] = edit{p.prevEnd, end}
		maps.Copy(p.json.edits, edits)
		p.json.names[f] = true
	}

	p.up(outer)
	return f
}

// sqlJSONValue parses a value of JSON_OBJECT or JSON_ARRAY. A parameter without a type is text there, as in COALESCE.
func (p *parser) sqlJSONValue(edits map[int]edit) {
	first := p.tok
	if _, ok := p.expr().(*ParamRef); ok && first.kind == tokParam {
		edits[first.start] = edit{first.end, "COALESCE(" + p.src[first.start:first.end] + ")"}
	}
}

// keepSQLJSONName gives a result column without an alias the name that it has without the translation.
func (p *parser) keepSQLJSONName(e Expr) {
	switch e := e.(type) {
	case *TypeCast:
		p.keepSQLJSONName(e.Arg)
	case *CollateClause:
		p.keepSQLJSONName(e.Arg)
	case *FuncCall:
		if p.json.names[e] {
			p.json.edits[p.prevEnd] = edit{p.prevEnd, " AS " + e.Name[0] + " "}
		}
	}
}
