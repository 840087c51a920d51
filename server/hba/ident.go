package hba

import (
	"cmp"
	"fmt"
	"strings"
)

// Mapping is one line of pg_ident.conf. In the map called Name, it allows the operating system user System to log
// in as the role User.
type Mapping struct {
	Line         int
	Name         string
	System, User Token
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
	Warnings []LineError // warnings about invisible characters
	Rows     []FileMapping
}

// ParseMappings reads and parses a pg_ident.conf file.
func ParseMappings(name string, read ReadFile) *Mappings {
	f := &Mappings{}
	content, err := read.text(name)
	if err != nil {
		f.Errors = []LineError{{
			File:    name,
			Message: fmt.Sprintf("could not open usermap file %q: %s", name, reason(err)),
		}}
		return f
	}

	z := tokenizer{read: read}
	for _, l := range z.tokenize(name, string(content)) {
		f.Warnings = append(f.Warnings, l.warnings()...)
		m, message := parseMapping(l)
		if message != "" {
			f.Errors = append(f.Errors, LineError{File: l.file, Line: l.number, Message: message})
			f.Rows = append(f.Rows, FileMapping{Line: l.number, Error: message})
			continue
		}

		f.Mappings = append(f.Mappings, m)
		f.Rows = append(f.Rows, FileMapping{Line: m.Line, Name: m.Name, System: m.System.Text, User: m.User.Text})
	}

	return f
}

// parseMapping parses one line, like PostgreSQL's parse_ident_line. It ignores any fields after the third.
func parseMapping(l line) (Mapping, string) {
	if l.err != "" {
		return Mapping{}, l.err
	}

	var words [3]Token
	for i := range words {
		switch {
		case i >= len(l.fields):
			return Mapping{}, "missing entry at end of line"
		case len(l.fields[i]) > 1:
			return Mapping{}, "multiple values in ident field"
		}
		words[i] = l.fields[i][0]
	}

	m := Mapping{Line: l.number, Name: words[0].Text, System: words[1], User: words[2]}
	message := cmp.Or(m.System.compile(), m.User.compileName())
	return m, message
}

// Allows reports whether the named map permits a system user to log in as a database user, like PostgreSQL's
// check_usermap. If mapName is empty, the two user names must be equal. On failure, Allows also returns a reason
// for the log. member reports whether the database user is a member of a role.
func (f *Mappings) Allows(mapName, user, system string, member func(role string) bool) (bool, string) {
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
		ok, problem := m.allows(user, system, member)
		if ok || problem != "" {
			return ok, problem
		}
	}

	return false, fmt.Sprintf(`no match in usermap "%s" for user "%s" authenticated as "%s"`, mapName, user, system)
}

// allows checks one mapping, like PostgreSQL's check_ident_usermap. In m.User, \1 is replaced by the pattern's
// first capture group.
func (m *Mapping) allows(user, system string, member func(role string) bool) (bool, string) {
	if !m.System.matchesName(system) {
		return false, ""
	}

	before, after, substitute := strings.Cut(m.User.Text, `\1`)
	if !substitute || m.System.pattern == nil || m.User.group() || m.User.pattern != nil {
		return m.User.matchesRole(user, member), ""
	}

	groups := m.System.pattern.FindStringSubmatchIndex(system)
	if len(groups) < 4 || groups[2] < 0 {
		return false, fmt.Sprintf(`regular expression "%s" has no subexpressions as requested by backreference in "%s"`,
			m.System.Text[1:], m.User.Text)
	}

	// Compare the result literally. Otherwise a system user named "all" could log in as any role.
	return before+system[groups[2]:groups[3]]+after == user, ""
}
