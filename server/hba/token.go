package hba

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"syscall"

	"seqd/protocol/phrase"
	"seqd/protocol/textfile"
)

// Limits on the contents of a configuration file.
const (
	maxToken      = 10239 // maximum token length in bytes: MAX_TOKEN in PostgreSQL's hba.c, minus the NUL
	maxInclusions = 10    // maximum nesting depth of included files: PostgreSQL's CONF_FILE_MAX_DEPTH
)

// ReadFile is a function that returns the contents of a file, such as os.ReadFile.
type ReadFile func(name string) ([]byte, error)

// text returns the text of a file in UTF-8.
func (read ReadFile) text(name string) ([]byte, error) {
	content, err := read(name)
	if err != nil {
		return nil, err
	}
	return textfile.Decode(content)
}

// Token is one word in a configuration file. A quoted token is never a keyword.
type Token struct {
	Text   string
	Quoted bool

	pattern *regexp.Regexp // compiled regular expression, or nil; see compile
}

func (t Token) keyword(word string) bool { return !t.Quoted && t.Text == word }

// field is a comma-separated list of tokens.
type field []Token

// line is a tokenized line that has at least one field or an error.
type line struct {
	file   string
	number int
	text   string
	fields []field
	err    string
}

// warnings returns a warning for the line's first token that has an invisible character. Spaces within quotes are
// visible.
func (l line) warnings() []LineError {
	for _, f := range l.fields {
		for _, t := range f {
			if found := phrase.DescribeInvisible(strings.Trim(t.Text, " ")); found != "" {
				return []LineError{{
					File:    l.file,
					Line:    l.number,
					Message: "authentication file contains an invisible character",
					Hint:    fmt.Sprintf("%q %s, so it does not match a name without that character.", t.Text, found),
				}}
			}
		}
	}

	return nil
}

// tokenizer reads a file and the files that it includes.
type tokenizer struct {
	read  ReadFile
	depth int
	// tooDeep is set once the nesting limit has been reported. Further include directives are then skipped, because
	// files that include each other would otherwise take exponential time.
	tooDeep bool
}

// tokenize splits a file into lines, fields and tokens, like PostgreSQL's tokenize_auth_file. A trailing backslash
// continues a line, and the combined line keeps the first line's number.
func (z *tokenizer) tokenize(file, content string) []line {
	var lines []line
	rest := content
	for number := 1; rest != ""; {
		var text strings.Builder
		count := 0
		for more := true; more && rest != ""; count++ {
			var part string
			part, rest, _ = strings.Cut(rest, "\n")
			part = strings.TrimRight(part, "\r")
			part, more = strings.CutSuffix(part, `\`)
			text.WriteString(part)
		}

		l := line{file: file, number: number, text: text.String()}
		z.split(file, &l)
		if len(l.fields) > 0 || l.err != "" {
			lines = append(lines, z.expand(l)...)
		}

		number += count
	}

	return lines
}

func (z *tokenizer) split(file string, l *line) {
	s := scanner{rest: l.text}
	for s.rest != "" && l.err == "" {
		var f field
		for more := true; more && l.err == ""; {
			var t Token
			var ok bool
			t, ok, more = s.next()

			if s.err != "" {
				l.err = s.err
			}
			if !ok {
				break
			}

			if !t.Quoted && len(t.Text) > 1 && t.Text[0] == '@' {
				var included []Token
				included, l.err = z.include(file, t.Text[1:])
				f = append(f, included...)
				continue
			}

			f = append(f, t)
		}

		if len(f) > 0 {
			l.fields = append(l.fields, f)
		}
	}
}

// include returns all tokens of an @file as one list, ignoring line boundaries. It corresponds to PostgreSQL's
// tokenize_inc_file.
func (z *tokenizer) include(from, name string) ([]Token, string) {
	path := resolve(from, name)
	if z.depth >= maxInclusions {
		return nil, fmt.Sprintf("could not open file %q: maximum nesting depth exceeded", path)
	}

	content, err := z.read.text(path)
	if err != nil {
		return nil, fmt.Sprintf(`could not open secondary authentication file "@%s" as "%s": %s`,
			name, path, reason(err))
	}

	z.depth++
	defer func() { z.depth-- }()

	var tokens []Token
	for _, l := range z.tokenize(path, string(content)) {
		if l.err != "" {
			return nil, l.err
		}
		for _, f := range l.fields {
			tokens = append(tokens, f...)
		}
	}

	return tokens, ""
}

// reason formats err like the %m placeholder (strerror) in PostgreSQL's messages.
func reason(err error) string {
	var errno syscall.Errno
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "No such file or directory"
	case errors.Is(err, fs.ErrPermission):
		return "Permission denied"
	case errors.As(err, &errno):
		return errno.Error()
	}

	return err.Error()
}

// scanner splits a line into tokens, like next_token in PostgreSQL's hba.c.
type scanner struct {
	rest string
	err  string
}

// next returns the next token, and reports whether there was one. The last result is true if a comma follows the
// token. An unquoted # starts a comment. Quotes may appear inside a token, but the token counts as quoted only if
// it starts with a quote.
func (s *scanner) next() (t Token, ok, comma bool) {
	s.rest = strings.TrimLeft(s.rest, " \t\r,")
	var b strings.Builder
	inQuote := false
	wasQuote := false
	sawQuote := false
	i := 0
	for ; i < len(s.rest); i++ {
		c := s.rest[i]
		if !inQuote && isBlank(c) {
			break
		}
		if c == '#' && !inQuote {
			i = len(s.rest)
			break
		}
		if b.Len() >= maxToken {
			s.rest = ""
			s.err = "authentication file token too long"
			return Token{}, false, false
		}

		if c == ',' && !inQuote {
			comma = true
			i++
			break
		}

		if c != '"' || wasQuote {
			b.WriteByte(c)
		}

		wasQuote = inQuote && c == '"' && !wasQuote
		if c == '"' {
			inQuote = !inQuote
			sawQuote = true
			if b.Len() == 0 {
				t.Quoted = true
			}
		}
	}

	s.rest = s.rest[i:]
	t.Text = b.String()
	return t, sawQuote || t.Text != "", comma
}

func isBlank(c byte) bool { return c == ' ' || c == '\t' || c == '\r' }
