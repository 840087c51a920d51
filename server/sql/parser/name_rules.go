package parser

import (
	"strings"

	"seqd/protocol/sqlstate"
)

// These functions report whether a token can be used as a name of a given class, according to the keyword lists of
// gram.y.

func (k kind) isColID() bool {
	return k == tokIdent || (k.isKeyword() && k.word().class <= colName)
}

func (k kind) isTypeFunctionName() bool {
	return k == tokIdent || (k.isKeyword() && (k.word().class == unreserved || k.word().class == typeFunc))
}

func (k kind) isNonReserved() bool {
	return k == tokIdent || (k.isKeyword() && k.word().class != reserved)
}

func (k kind) isReserved() bool { return k.isKeyword() && k.word().class == reserved }

func (k kind) isColLabel() bool { return k == tokIdent || k.isKeyword() }

func (k kind) isBareLabel() bool { return k == tokIdent || (k.isKeyword() && k.word().bare) }

// take consumes the current token and returns its text. It reports a syntax error unless acceptable is true.
func (p *parser) take(acceptable bool) string {
	if !acceptable {
		p.unexpected()
	}
	text := p.tok.text
	p.advance()
	return text
}

func (p *parser) colID() string    { return p.take(p.tok.kind.isColID()) }
func (p *parser) colLabel() string { return p.take(p.tok.kind.isColLabel()) }
func (p *parser) sconst() string   { return p.take(p.tok.kind == tokString) }

func (p *parser) nonReservedWordOrString() string {
	return p.take(p.tok.kind == tokString || p.tok.kind.isNonReserved())
}

// anyName reads a dotted name: ColId, then any labels.
func (p *parser) anyName() []string {
	names := []string{p.colID()}
	for p.got('.') {
		names = append(names, p.colLabel())
	}
	return names
}

// nameList parses a comma-separated list of names.
func (p *parser) nameList() (names []string) {
	p.list(func() { names = append(names, p.colID()) })
	return names
}

// parenNameList reads a name list in parentheses.
func (p *parser) parenNameList() []string {
	p.want('(')
	names := p.nameList()
	p.want(')')
	return names
}

// qualifiedName parses a relation name of up to three parts. The grammar also allows subscripts and asterisks, which
// are rejected after the whole name has been parsed.
func (p *parser) qualifiedName() RangeVar {
	pos := p.tok.pos
	rv := RangeVar{Name: p.colID(), Pos: pos}
	if p.tok.kind != '.' && p.tok.kind != '[' {
		return rv
	}

	names := []string{rv.Name}
	plain := true
	for _, step := range p.indirection() {
		if step.Field == "" {
			plain = false
		}
		names = append(names, step.Field)
	}

	if !plain {
		p.unexpected()
	}

	return p.checkedRangeVar(names, pos)
}

// checkedRangeVar converts a dotted name to a RangeVar (makeRangeVarFromQualifiedName).
func (p *parser) checkedRangeVar(names []string, pos Pos) RangeVar {
	if len(names) > 3 {
		p.fail(sqlstate.SyntaxError, pos, "improper qualified name (too many dotted names): %s",
			strings.Join(names, "."))
	}
	rv := rangeVarOf(names)
	rv.Pos = pos
	return rv
}

// MakeRangeVar converts a dotted name of one to three parts to a RangeVar
// (makeRangeVarFromNameList). A name with more parts is a syntax error.
func MakeRangeVar(names []string) (RangeVar, error) {
	if len(names) == 0 || len(names) > 3 {
		return RangeVar{}, sqlstate.Errorf(sqlstate.SyntaxError, "improper relation name (too many dotted names): %s",
			strings.Join(names, "."))
	}
	return rangeVarOf(names), nil
}

// rangeVarOf converts a name of one to three parts to a RangeVar.
func rangeVarOf(names []string) RangeVar {
	switch n := len(names); n {
	case 1:
		return RangeVar{Name: names[0]}
	case 2:
		return RangeVar{Schema: names[0], Name: names[1]}
	default:
		return RangeVar{Catalog: names[n-3], Schema: names[n-2], Name: names[n-1]}
	}
}

// anyNameRelation parses a relation name in DROP. PostgreSQL checks the number of parts only when it runs the
// statement, so that error has no position.
func (p *parser) anyNameRelation() RangeVar {
	pos := p.tok.pos
	names := p.anyName()
	if len(names) > 3 {
		p.fail(sqlstate.SyntaxError, 0, "improper relation name (too many dotted names): %s", strings.Join(names, "."))
	}

	rv := rangeVarOf(names)
	rv.Pos = pos
	return rv
}

// ifExists consumes an optional IF EXISTS. IF without EXISTS is a name.
func (p *parser) ifExists() bool {
	if p.tok.kind != kwIf || p.peek() != kwExists {
		return false
	}
	p.wants(kwIf, kwExists)
	return true
}

// roleSpec parses a role name, or a keyword that refers to a role, such as CURRENT_USER.
func (p *parser) roleSpec() RoleSpec {
	pos := p.tok.pos
	switch p.tok.kind {
	case kwCurrentRole, kwCurrentUser, kwSessionUser:
		word := p.tok.text
		p.advance()
		return RoleSpec{Keyword: word, Pos: pos}
	}

	name := p.take(p.tok.kind.isNonReserved())
	switch name {
	case "public":
		return RoleSpec{Keyword: name, Pos: pos}
	case "none":
		p.fail(sqlstate.ReservedName, pos, `role name "%s" is reserved`, name)
	}

	return RoleSpec{Name: name, Pos: pos}
}

// signedNumber parses NumericOnly: the digits with a minus sign if there is one.
func (p *parser) signedNumber() (text string, k kind) {
	minus := p.got('-')
	if !minus {
		p.got('+')
	}

	k = p.tok.kind
	text = p.take(k == tokInt || k == tokFloat)
	if minus {
		text = negate(text)
	}

	return text, k
}

// negate reverses the sign in the text of a number.
func negate(text string) string {
	if text[0] == '-' {
		return text[1:]
	}
	if text == "0" {
		return text
	}

	return "-" + text
}
