package operator

import (
	"fmt"
	"regexp"
	"strings"
)

// script records what happened in a world as shell commands.
type script struct {
	lines   []line
	heading string // Title of the current step.
}

// line is a command with its subject. A command that concerns the whole cluster has no database, and one that
// concerns a whole database has no kind.
type line struct {
	heading, text string
	about         subject
}

type subject struct {
	db   *database
	kind *kind
}

func (s *script) add(about subject, format string, args ...any) {
	s.lines = append(s.lines, line{s.heading, fmt.Sprintf(format, args...), about})
}

// excerpt returns the commands that can have affected a subject: those about the cluster, about its database and that
// database's sources, and about its kind of sequence in these databases.
func (s *script) excerpt(about subject) string {
	var b strings.Builder
	heading := ""
	for _, l := range s.lines {
		otherDatabase := l.about.db != nil && about.db != nil && !about.db.descendsFrom(l.about.db)
		if otherDatabase || (l.about.kind != nil && l.about.kind != about.kind) {
			continue
		}
		if l.heading != heading {
			heading = l.heading
			fmt.Fprintf(&b, "# %s\n", heading)
		}

		b.WriteString(l.text + "\n")
	}

	return b.String()
}

var (
	needsNoQuotes = regexp.MustCompile(`^[\w./:=,-]+$`)
	escapeQuoted  = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`")
)

// shellWords returns a command line that a shell splits into the given words.
func shellWords(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = word
		if !needsNoQuotes.MatchString(word) {
			quoted[i] = `"` + escapeQuoted.Replace(word) + `"`
		}
	}

	return strings.Join(quoted, " ")
}
