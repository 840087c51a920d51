package hba

import (
	"fmt"
	"regexp"
	"strings"

	"seqd/server/textfile"
)

// Mapping is one line of pg_ident.conf. In the map called Name, it allows the operating system user System to log
// in as the role User.
type Mapping struct {
	Line               int
	Name, System, User string
	pattern            *regexp.Regexp // compiled regular expression if System starts with a slash; otherwise nil
}

// FileMapping is a row of pg_ident_file_mappings. Empty strings represent NULL.
type FileMapping struct {
	Line                      int
	Name, System, User, Error string
}

// Mappings holds the contents of a pg_ident.conf file.
type Mappings struct {
	Mappings []Mapping
	Errors   []LineError // if non-empty, the mappings must not be used
	Rows     []FileMapping
}

// ParseMappings reads and parses a pg_ident.conf file.
func ParseMappings(name string, read ReadFile) *Mappings {
	f := &Mappings{}
	content, err := read(name)
	if err != nil {
		f.Errors = []LineError{{File: name, Message: fmt.Sprintf("could not open usermap file %q: %s", name, reason(err))}}
		return f
	}
	z := tokenizer{read: read}
	for _, l := range z.tokenize(name, string(textfile.Decode(content))) {
		m, message := parseMapping(l)
		if message != "" {
			f.Errors = append(f.Errors, LineError{File: name, Line: l.number, Message: message})
			f.Rows = append(f.Rows, FileMapping{Line: l.number, Error: message})
			continue
		}
		f.Mappings = append(f.Mappings, m)
		f.Rows = append(f.Rows, FileMapping{Line: m.Line, Name: m.Name, System: m.System, User: m.User})
	}
	return f
}

// parseMapping parses one line, like PostgreSQL's parse_ident_line. It ignores any fields after the third.
func parseMapping(l line) (Mapping, string) {
	if l.err != "" {
		return Mapping{}, l.err
	}
	var words [3]string
	for i := range words {
		switch {
		case i >= len(l.fields):
			return Mapping{}, "missing entry at end of line"
		case len(l.fields[i]) > 1:
			return Mapping{}, "multiple values in ident field"
		}
		words[i] = l.fields[i][0].Text
	}
	m := Mapping{Line: l.number, Name: words[0], System: words[1], User: words[2]}
	if text, ok := strings.CutPrefix(m.System, "/"); ok {
		// Match PostgreSQL's behavior: "." also matches a newline, and "^" and "$" match only at the ends of the
		// string.
		pattern, err := regexp.Compile("(?s)" + text)
		if err != nil {
			return Mapping{}, fmt.Sprintf(`invalid regular expression "%s": %s`, text, describeRegexp(err))
		}
		m.pattern = pattern
	}
	return m, ""
}

func describeRegexp(err error) string {
	return strings.TrimPrefix(err.Error(), "error parsing regexp: ")
}

// Allows reports whether the named map permits a system user to log in as a database user, like PostgreSQL's
// check_usermap. If mapName is empty, the two user names must be equal. On failure, Allows also returns a reason
// for the log.
func (f *Mappings) Allows(mapName, user, system string) (bool, string) {
	if mapName == "" {
		if user == system {
			return true, ""
		}
		return false, fmt.Sprintf("provided user name (%s) and authenticated user name (%s) do not match", user, system)
	}
	for i := range f.Mappings {
		m := &f.Mappings[i]
		if m.Name != mapName {
			continue
		}
		ok, problem := m.allows(user, system)
		if ok || problem != "" {
			return ok, problem
		}
	}
	return false, fmt.Sprintf(`no match in usermap "%s" for user "%s" authenticated as "%s"`, mapName, user, system)
}

// allows checks one mapping, like PostgreSQL's check_ident_usermap. In m.User, \1 is replaced by the pattern's
// first capture group.
func (m *Mapping) allows(user, system string) (bool, string) {
	if m.pattern == nil {
		return m.System == system && m.User == user, ""
	}
	groups := m.pattern.FindStringSubmatchIndex(system)
	if groups == nil {
		return false, ""
	}
	before, after, substitute := strings.Cut(m.User, `\1`)
	if !substitute {
		return m.User == user, ""
	}
	if len(groups) < 4 || groups[2] < 0 {
		return false, fmt.Sprintf(`regular expression "%s" has no subexpressions as requested by backreference in "%s"`, m.System[1:], m.User)
	}
	return before+system[groups[2]:groups[3]]+after == user, ""
}
