package sqlscript

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"seqd/protocol/phrase"
	"seqd/protocol/textfile"
)

// statement is a piece of a script: SQL text, a backslash command, or both.
type statement struct {
	sql  string
	line int // Line on which the SQL text starts.
	// command is a backslash command and the rest of its line. If it is set, sql holds any unterminated statement
	// before the command.
	command         string
	copyIn, copyOut bool // The statement is COPY FROM STDIN or COPY TO STDOUT.
	// warning describes the first unquoted name that has an invisible character.
	warning error
}

// scanner splits a script into statements as psql does. It holds one statement in memory at a time.
type scanner struct {
	file *textfile.Reader
	in   *bufio.Reader // Reads from file.
	text string        // The current line.
	rest string        // Unread part of text.
	line int
	// backslashes is true if ordinary string constants have backslash escapes (standard_conforming_strings = off).
	backslashes bool
	// otherEncoding is true while client_encoding is not UTF8.
	otherEncoding bool
	halves        halves
}

func newScanner(r io.Reader) *scanner {
	file := textfile.NewReader(r)
	return &scanner{file: file, in: bufio.NewReaderSize(file, 64<<10)}
}

// errConverted is returned if the server would read the converted text of a UTF-16 script in another encoding.
var errConverted = errors.New("the script is UTF-16, but client_encoding is not UTF8; remove the script's SET client_encoding, or change it to UTF8")

// readLine returns the next line with its line ending, or io.EOF.
func (s *scanner) readLine() (string, error) {
	line, err := s.in.ReadString('\n')
	if line == "" || (err != nil && err != io.EOF) {
		return "", err
	}

	s.line++
	if err := s.checkConverted(line); err != nil {
		return "", err
	}

	return line, nil
}

// checkConverted returns an error if text comes from UTF-16, and would not reach the server as it was written.
func (s *scanner) checkConverted(text string) error {
	switch {
	case !s.file.IsUTF16():
		return nil
	case s.otherEncoding && utf8.RuneCountInString(text) < len(text):
		return errConverted
	}

	return s.file.Check(text)
}

// lexer holds the state of one statement while the scanner reads it.
type lexer struct {
	statement
	text        strings.Builder
	quote       string // Delimiter that closes the open quoted text; empty outside of quotes.
	escapes     bool   // The open string constant has backslash escapes.
	comments    int    // Nesting depth of /* comments.
	parentheses int
	blocks      int    // Nesting depth of BEGIN and CASE in the body of a function.
	head, last  string // The first four words and the most recent word, in lower case.
}

var errArchive = errors.New("the file is a pg_dump archive, not SQL text; convert it with pg_restore -f")

// errLineEnds is returned if a comment or the rows of a COPY would otherwise include the rest of the script.
var errLineEnds = errors.New("the line endings of the script are not supported here; convert them to LF or CRLF")

// hiddenLine matches a character that ends a line in some editors but not in SQL, if that line is followed by one that
// is neither blank nor a comment.
var hiddenLine = regexp.MustCompile(`[\v\f\x{85}\x{2028}\x{2029}][ \t]*([^-\s\v\x{85}\x{2028}\x{2029}]|-[^-])`)

// lineLength returns the length of the first line of text. As in PostgreSQL, a line ends at LF or CR.
func lineLength(text string) int {
	if n := strings.IndexAny(text, "\r\n"); n >= 0 {
		return n
	}
	return len(text)
}

// next returns the next statement, or io.EOF. The last statement needs no semicolon.
func (s *scanner) next() (statement, error) {
	if s.otherEncoding { // The previous statement of this line may have changed client_encoding.
		if err := s.checkConverted(s.rest); err != nil {
			return statement{}, err
		}
	}

	var l lexer
	for {
		if s.rest == "" {
			var err error
			s.rest, err = s.readLine()
			s.text = s.rest
			switch {
			case err == io.EOF && l.comments > 0:
				return statement{}, errors.New("unterminated /* comment")
			case err == io.EOF && l.text.Len() > 0:
				return l.result(), nil
			case err != nil:
				return statement{}, err
			case s.line == 1 && strings.HasPrefix(s.rest, "PGDMP"):
				return statement{}, errArchive
			}
			if err := s.file.Check(s.rest); err != nil {
				return statement{}, err
			}

			continue
		}

		outside := l.quote == "" && l.comments == 0
		if outside && s.rest[0] == '\\' {
			n := lineLength(s.rest)
			l.command = strings.TrimSpace(s.rest[:n])
			s.rest = s.rest[n:]
			s.halves.statement()
			return l.result(), nil
		}

		if outside && strings.HasPrefix(s.rest, "--") {
			if !strings.ContainsAny(s.rest, "\r\n") && hiddenLine.MatchString(s.rest) {
				return statement{}, errLineEnds
			}
			start := strings.LastIndexByte(s.consumed(), '\r') + 1
			s.halves.comment(s.text[start:start+lineLength(s.text[start:])], s.line)
		}
		if outside && s.rest[0] == '#' && s.atLineStart() && hashMarker.MatchString(s.rest[:lineLength(s.rest)]) {
			s.halves.err = errHashMarker
		}

		end := outside && s.rest[0] == ';' && l.parentheses == 0 && l.blocks == 0
		n, blank := l.token(s.rest, s.backslashes)
		if l.text.Len() == 0 {
			l.line = s.line
		}
		if !blank && !end {
			s.halves.statement()
		}
		if l.text.Len() > 0 || !blank {
			l.text.WriteString(s.rest[:n])
		}

		s.rest = s.rest[n:]
		if end {
			if l.copyIn && strings.TrimSpace(s.rest[lineLength(s.rest):]) != "" {
				return statement{}, errLineEnds
			}
			return l.result(), nil
		}
	}
}

// consumed returns the part of the current line that has been read.
func (s *scanner) consumed() string { return s.text[:len(s.text)-len(s.rest)] }

func (s *scanner) atLineStart() bool {
	return s.consumed() == "" || strings.HasSuffix(s.consumed(), "\r")
}

func (l *lexer) result() statement {
	l.sql = l.text.String()
	return l.statement
}

var dollarQuote = regexp.MustCompile(`^\$([A-Za-z_[:^ascii:]][\w[:^ascii:]]*)?\$`)

// token consumes the start of rest. It returns the length of the consumed text, and reports whether that text is
// white space or a comment.
func (l *lexer) token(rest string, backslashes bool) (n int, blank bool) {
	switch c := rest[0]; {
	case l.quote != "":
		return l.quoted(rest), false
	case strings.HasPrefix(rest, "/*"):
		l.comments++
		return 2, true
	case l.comments > 0 && strings.HasPrefix(rest, "*/"):
		l.comments--
		return 2, true
	case l.comments > 0, strings.IndexByte(" \t\r\n\f", c) >= 0:
		return 1, true
	case strings.HasPrefix(rest, "--"):
		return lineLength(rest), true
	case (c == 'e' || c == 'E') && strings.HasPrefix(rest[1:], "'"):
		l.quote = "'"
		l.escapes = true
		return 2, false
	case c == '\'' || c == '"':
		l.quote = rest[:1]
		l.escapes = c == '\'' && backslashes
	case c == '$':
		l.quote = dollarQuote.FindString(rest)
		l.escapes = false
		return max(1, len(l.quote)), false
	case c == '(':
		l.parentheses++
	case c == ')':
		l.parentheses = max(0, l.parentheses-1)

	case isLetter(c):
		for n < len(rest) && (isLetter(rest[n]) || rest[n] == '$' || ('0' <= rest[n] && rest[n] <= '9')) {
			n++
		}

		if found := phrase.DescribeInvisible(rest[:n]); found != "" && l.warning == nil {
			l.warning = fmt.Errorf("the name %q %s; remove that character, or put the name in double quotes",
				shown(rest[:n], l.text.String()), found)
		}
		if l.parentheses == 0 {
			l.word(strings.ToLower(rest[:n]))
		}

		return n, false
	}

	return 1, false
}

func isLetter(c byte) bool { return c == '_' || c >= 0x80 || ('a' <= c|0x20 && c|0x20 <= 'z') }

// quoted consumes quoted text up to its closing delimiter or the end of the line, and returns its length.
func (l *lexer) quoted(rest string) int {
	for i := 0; i < len(rest); i++ {
		switch {
		case l.escapes && (rest[i] == '\\' || strings.HasPrefix(rest[i:], "''")):
			i++
		case strings.HasPrefix(rest[i:], l.quote):
			i += len(l.quote)
			l.quote = ""
			return i
		}
	}

	return len(rest)
}

var createRoutine = regexp.MustCompile(`^create (or replace )?(function|procedure) `)

// word looks for the keywords that affect how a statement is read: those of COPY, and those that delimit a function
// body in which semicolons do not end the statement (BEGIN ATOMIC).
func (l *lexer) word(w string) {
	if strings.Count(l.head, " ") < 4 {
		l.head += w + " "
	}

	switch {
	case strings.HasPrefix(l.head, "copy ") && (w == "stdin" || w == "stdout"):
		l.copyIn = l.copyIn || l.last == "from"
		l.copyOut = l.copyOut || l.last == "to"
	case w == "begin" && createRoutine.MatchString(l.head), w == "case" && l.blocks > 0:
		l.blocks++
	case w == "end" && l.blocks > 0:
		l.blocks--
	}

	l.last = w
}

// copyData reads the rows that follow COPY FROM STDIN in a script, up to the line `\.` or the end of the script.
type copyData struct {
	script *scanner
	strict bool   // The end of the script is an error.
	rest   string // Unread part of the current row.
	err    error  // io.EOF after the last row.
	// warning describes the first row that differs from the end marker only in invisible characters.
	warning error
}

var errTruncated = errors.New(`the script ends in the rows of a COPY, so it may be truncated; if it is complete, add the line \. after the last row`)

// Read implements io.Reader.
func (d *copyData) Read(p []byte) (n int, err error) {
	for n < len(p) && d.err == nil {
		if d.rest == "" {
			d.rest, d.err = d.script.readLine()
			if strings.TrimRight(d.rest, "\r\n") == `\.` {
				d.rest = ""
				d.err = io.EOF
			} else if d.err == io.EOF && d.strict {
				d.err = cmp.Or(d.warning, errTruncated)
			} else if rows, after, ok := strings.Cut(d.rest, "\r\\.\r"); strings.HasPrefix(d.rest, "\\.\r") ||
				strings.TrimSpace(after) != "" {
				d.rest, d.err = "", errLineEnds // The server would ignore everything after the marker.
			} else if ok {
				d.rest = rows + "\r"
				d.err = io.EOF
			} else if d.warning == nil && strings.TrimFunc(d.rest, phrase.IsInvisible) == `\.` {
				d.warning = fmt.Errorf(`line %d is not the end marker of the COPY, because it %s; put \. alone on that line`,
					d.script.line, phrase.DescribeInvisible(strings.TrimRight(d.rest, "\r\n")))
			}
		}

		copied := copy(p[n:], d.rest)
		n += copied
		d.rest = d.rest[copied:]
	}

	if n > 0 {
		return n, nil
	}

	return 0, d.err
}
