package parser

import (
	"strings"
	"sync"
)

// unsupportedPhrases lists the leading keywords of the PostgreSQL 15 statements that have no node in ast.go, each
// with its command tag if that differs from the keywords. [x] is optional, a|b is a choice, and a trailing …
// means that more tokens must follow.
const unsupportedPhrases = `
ALTER AGGREGATE|COLLATION|CONVERSION|LANGUAGE …
ALTER PROCEDURAL LANGUAGE … = ALTER LANGUAGE
ALTER EVENT TRIGGER …
ALTER FOREIGN DATA WRAPPER …
ALTER FOREIGN TABLE …
ALTER USER MAPPING …
ALTER TABLE|INDEX ALL IN TABLESPACE …
ALTER LARGE OBJECT …
ALTER MATERIALIZED VIEW …
ALTER OPERATOR …
ALTER OPERATOR CLASS|FAMILY …
ALTER POLICY|PUBLICATION|RULE|SERVER|STATISTICS|SUBSCRIPTION|SYSTEM|TABLESPACE …
ALTER TEXT SEARCH PARSER|DICTIONARY|TEMPLATE|CONFIGURATION …
CREATE ACCESS METHOD …
CREATE ASSERTION …
CREATE [OR REPLACE] AGGREGATE … = CREATE AGGREGATE
CREATE CAST|COLLATION|CONVERSION|POLICY|PUBLICATION|SERVER|STATISTICS|SUBSCRIPTION|TABLESPACE …
CREATE DEFAULT CONVERSION … = CREATE CONVERSION
CREATE EVENT TRIGGER …
CREATE FOREIGN DATA WRAPPER …
CREATE FOREIGN TABLE …
CREATE USER MAPPING …
CREATE [OR REPLACE] [TRUSTED] [PROCEDURAL] LANGUAGE … = CREATE LANGUAGE
CREATE [UNLOGGED] MATERIALIZED VIEW … = CREATE MATERIALIZED VIEW
CREATE OPERATOR …
CREATE OPERATOR CLASS|FAMILY …
CREATE [OR REPLACE] RULE … = CREATE RULE
CREATE [TEMP|TEMPORARY|UNLOGGED] TABLE … = CREATE TABLE
CREATE LOCAL|GLOBAL TEMP|TEMPORARY TABLE … = CREATE TABLE
CREATE TEXT SEARCH PARSER|DICTIONARY|TEMPLATE|CONFIGURATION …
CREATE [OR REPLACE] TRANSFORM … = CREATE TRANSFORM
CREATE [OR REPLACE] CONSTRAINT TRIGGER … = CREATE CONSTRAINT TRIGGER
DROP USER MAPPING …
IMPORT FOREIGN SCHEMA …
SECURITY LABEL …
`

// phrase is a node of the tree of leading keywords.
type phrase struct {
	next map[kind]*phrase
	tag  string // Command tag, if a phrase can end here.
	more bool   // Whether more tokens must follow.
}

// phrases is the trie of unsupportedPhrases. It is built on first use.
var phrases = sync.OnceValue(func() *phrase {
	root := &phrase{}
	for line := range strings.SplitSeq(strings.TrimSpace(unsupportedPhrases), "\n") {
		line, tag, _ := strings.Cut(line, " = ")
		words, more := strings.CutSuffix(line, " …")
		root.add(strings.Fields(words), "", tag, more)
	}
	return root
})

// add inserts all variants of a phrase below ph. soFar holds the words on the path to ph.
func (ph *phrase) add(words []string, soFar, tag string, more bool) {
	if len(words) == 0 {
		if tag == "" {
			tag = strings.TrimPrefix(soFar, " ")
		}
		ph.tag = tag
		ph.more = more
		return
	}

	choices := words[0]
	if inner, ok := strings.CutPrefix(choices, "["); ok {
		// An optional part of several words is split by Fields: find its end.
		n := 0
		for !strings.HasSuffix(words[n], "]") {
			n++
		}

		ph.add(words[n+1:], soFar, tag, more)
		if n > 0 {
			part := append([]string{inner}, words[1:n]...)
			part = append(part, strings.TrimSuffix(words[n], "]"))
			ph.add(append(part, words[n+1:]...), soFar, tag, more)
			return
		}

		choices = strings.TrimSuffix(inner, "]")
	}

	for w := range strings.SplitSeq(choices, "|") {
		k := keywordKinds[strings.ToLower(w)]
		child := ph.next[k]
		if child == nil {
			child = &phrase{}
			if ph.next == nil {
				ph.next = map[kind]*phrase{}
			}
			ph.next[k] = child
		}

		child.add(words[1:], soFar+" "+w, tag, more)
	}
}

// unsupportedWords follows the words of a statement through the trie of phrases, so that a syntax error is reported
// at the first word that matches no statement.
type unsupportedWords struct {
	at  *phrase
	pos Pos
}

// startUnsupported starts matching at the current token, which is the statement's first word.
func (p *parser) startUnsupported() *unsupportedWords {
	return &unsupportedWords{at: phrases().next[p.tok.kind], pos: p.tok.pos}
}

// step consumes the current word. The caller has ruled out all supported statements, so the word must continue a
// phrase.
func (u *unsupportedWords) step(p *parser) {
	if u.at != nil {
		u.at = u.at.next[p.tok.kind]
	}
	p.advance()
}

// finish consumes the longest matching phrase, and skips the rest of the statement.
func (u *unsupportedWords) finish(p *parser) *UnsupportedStmt {
	if u.at == nil {
		p.unexpected()
	}

	for next := u.at.next[p.tok.kind]; next != nil; next = u.at.next[p.tok.kind] {
		u.at = next
		p.advance()
	}

	if u.at.tag == "" || (u.at.more && (p.tok.kind == tokEOF || p.tok.kind == ';' || p.tok.kind == ')')) {
		p.unexpected()
	}

	s := &UnsupportedStmt{Tag: u.at.tag, Pos: u.pos}
	p.describe(s)
	p.skipStatement(u.at.tag == "CREATE RULE")
	return s
}

// unsupported parses an unsupported statement that begins at the current token.
func (p *parser) unsupported() *UnsupportedStmt {
	u := p.startUnsupported()
	if u.at == nil {
		p.unexpected()
	}
	p.advance()
	return u.finish(p)
}

// skipStatement skips to the end of a statement. The end is either the parenthesis that closes the enclosing construct,
// or a semicolon outside a rule's actions and a function's BEGIN ATOMIC … END.
func (p *parser) skipStatement(rule bool) {
	parens := 0
	blocks := 0
	for {
		switch p.tok.kind {
		case tokEOF:
			if parens > 0 || blocks > 0 {
				p.unexpected()
			}
			return
		case '(':
			parens++
		case ')':
			if parens == 0 {
				return
			}
			parens--
		case kwBegin:
			if p.peek() == kwAtomic {
				blocks++
			}
		case kwCase:
			if blocks > 0 {
				blocks++
			}
		case kwEnd:
			if blocks > 0 {
				blocks--
			}
		case ';':
			if blocks == 0 && parens == 0 {
				return
			}
			if blocks == 0 && !rule {
				p.unexpected()
			}
		default:
			if k := p.tok.kind; k < tokIdent && !isSelfChar(byte(k)) {
				p.unexpected() // a character that means nothing in SQL
			}
		}

		p.advance()
	}
}
