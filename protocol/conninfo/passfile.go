package conninfo

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/protocol/textfile"
)

// password returns the password for a host. It reads the password file on every call, so that a change takes effect.
func (p *Params) password(h Host) (string, error) {
	if given := p.values["password"]; given != "" {
		return given, nil
	}

	lines, err := readPassfile(p.values["passfile"])
	if err != nil {
		return "", withDetail("cannot read the password file", err)
	}

	_, rest := p.findLine(lines, h)
	return unescapePassword(rest), nil
}

// readPassfile returns the lines of a password file. A file that cannot be opened has none, because the server may need
// no password. A pipe or a device is ignored too, because reading it could block forever.
func readPassfile(path string) ([]string, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, nil
	}

	content, _ := os.ReadFile(path)
	text, err := textfile.DecodeShared(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	var lines []string
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimRight(line, "\r\n"))
	}

	return lines, nil
}

// findLine returns the number of the first line that matches a host, or 0, and the text after its fourth field.
func (p *Params) findLine(lines []string, h Host) (number int, rest string) {
	for _, name := range passfileNames(h) {
		for i, line := range lines {
			if rest, ok := cutFields(line, name, h.portText, p.Database, p.User); ok && line[0] != '#' {
				return i + 1, rest
			}
		}
	}

	return 0, ""
}

// passfileNames returns the names under which to look for a host, in order. libpq looks for its default socket
// directory as localhost. That directory is compiled in, so each candidate has both names.
func passfileNames(h Host) []string {
	switch {
	case !slices.Contains(defaultSockets, h.name):
		return []string{h.name}
	case h.name == defaultHost():
		return []string{"localhost", h.name}
	}

	return []string{h.name, "localhost"}
}

// cutFields reports whether a line starts with a field for each of the values, and returns the text after them. A field
// is an asterisk, or the value with a backslash before any of its characters. The value decides where the field ends,
// so the colons of an IPv6 address need no backslash.
func cutFields(line string, values ...string) (rest string, ok bool) {
	for _, value := range values {
		if line, ok = strings.CutPrefix(line, "*:"); ok {
			continue
		}

		for i := range len(value) {
			if line, ok = strings.CutPrefix(strings.TrimPrefix(line, `\`), value[i:i+1]); !ok {
				return "", false
			}
		}
		if line, ok = strings.CutPrefix(line, ":"); !ok {
			return "", false
		}
	}

	return line, true
}

// unescapePassword returns the text before the first unescaped colon, without its escapes. A backslash at the end of
// the line stands for itself.
func unescapePassword(text string) string {
	var password []byte
	for i := 0; i < len(text) && text[i] != ':'; i++ {
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		password = append(password, text[i])
	}

	return string(password)
}

// ExplainLogin adds what the password file has for a host to an error with which that host has rejected the password.
// It returns any other error unchanged.
func (p *Params) ExplainLogin(h Host, err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || !rejectsPassword(e) || p.values["password"] != "" {
		return err
	}

	lines, _ := readPassfile(p.values["passfile"]) // Config reports the error.
	if len(lines) == 0 {
		return err
	}

	explained := *e
	explained.Message += "; " + p.describeLookup(lines, h)
	return &explained
}

// rejectsPassword reports whether an error is about the password. PgBouncer has one code for all its errors.
func rejectsPassword(e *pgconn.PgError) bool {
	return e.Code == "28P01" || (e.Code == "08P01" && strings.Contains(e.Message, "authentication failed"))
}

// describeLookup says which line of the password file matches a host, and names a likely mistake. It quotes no line.
func (p *Params) describeLookup(lines []string, h Host) string {
	path := p.values["passfile"]
	if number, rest := p.findLine(lines, h); number > 0 {
		source := fmt.Sprintf("the password is from line %d of %s", number, path)
		password := unescapePassword(rest)
		switch {
		case strings.TrimRightFunc(password, unicode.IsSpace) != password:
			return source + ", and includes the white space at its end"
		case strings.ContainsAny(strings.NewReplacer(`\\`, "", `\:`, "").Replace(rest), `\:`):
			return source + `, where a backslash must be written as \\ and a colon as \:`
		}
		return source
	}

	for i, line := range lines {
		if number, _ := p.findLine([]string{strings.TrimSpace(line)}, h); number > 0 {
			return fmt.Sprintf("line %d of %s does not match, because it starts with white space", i+1, path)
		}
	}

	if IsSocket(h.name) && !slices.Contains(defaultSockets, h.name) {
		return "no line of " + path + " matches; for this socket, the host must be its directory, not localhost"
	}
	return "no line of " + path + " matches the host, port, database and user"
}
