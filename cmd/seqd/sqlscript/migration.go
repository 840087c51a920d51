package sqlscript

import (
	"errors"
	"fmt"
	"regexp"
)

// The "down" half of a migration undoes its "up" half. Migration tools separate the two with comments, or put them into
// two files. psql knows neither convention, and runs both.

// markerStyle describes the comments of one tool. Each pattern applies to a whole line. A nil pattern matches nothing.
type markerStyle struct {
	up, down *regexp.Regexp
	// loose matches the spellings of the down marker that could also be prose. They count only after the up marker or,
	// if anyOrder is set, before it.
	loose    *regexp.Regexp
	anyOrder bool
}

var markerStyles = [...]markerStyle{
	{ // goose and sql-migrate
		up:   regexp.MustCompile(`(?i)^\s*--[-\s]*\+(goose|migrate)\s*up\b`),
		down: regexp.MustCompile(`(?i)^\s*--[-\s]*\+(goose|migrate)\s*down\b`),
	},
	{ // dbmate
		up:   regexp.MustCompile(`(?i)^\s*--+\s*migrate:up(\s|$)`),
		down: regexp.MustCompile(`(?i)^\s*--+\s*migrate:down(\s|$)`),
	},
	{ // Play
		up:       regexp.MustCompile(`^--.*!Ups|(?i)^\s*--[-\s]*!ups\b`),
		down:     regexp.MustCompile(`(?i)^\s*--[-\s]*!downs\b`),
		loose:    regexp.MustCompile(`^--.*!Downs`),
		anyOrder: true,
	},
	{ // node-pg-migrate, which runs the whole file if it has no up marker
		up:       regexp.MustCompile(`(?i)^\s*--[-\s]*up\s+migration`),
		down:     regexp.MustCompile(`(?i)^\s*--[-\s]*down\s+migration[-\s]*$`),
		loose:    regexp.MustCompile(`(?i)^\s*--[-\s]*down\s+migration`),
		anyOrder: true,
	},
	{ // MyBatis
		down: regexp.MustCompile(`^\s*--+\s*//(.*@UNDO|\s*(?i:@undo)\b)`),
	},
	{ // tern
		down: regexp.MustCompile(`(?i)--\s*create above / drop below --`),
	},
	{ // shmig, and several small tools
		up:    regexp.MustCompile(`(?i)^\s*--[=\s]*up[=\s]*$`),
		loose: regexp.MustCompile(`(?i)^\s*--[=\s]*down[=\s]*$`),
	},
}

// hashMarker matches the other form of Play's markers, which is not a comment in SQL.
var hashMarker = regexp.MustCompile(`^#.*!(Ups|Downs)`)

// half is a part of a migration.
type half int

const (
	unmarked half = iota
	up
	down
	// undecided follows a loose down marker. It was a down half if an up marker comes later.
	undecided
)

// halves follows the markers of a script. Each style has its own state, so that one tool's markers are mere comments in
// the migrations of another.
type halves struct {
	styles [len(markerStyles)]struct {
		half half
		line int  // The line of the last down marker.
		used bool // The undecided half has a statement.
	}
	downFile bool // The name of the script is that of a down half.
	// err is set once the script is known to have a statement that its tool would not run.
	err error
}

// comment examines a line that has a comment outside of quotes.
func (h *halves) comment(text string, line int) {
	matches := func(re *regexp.Regexp) bool { return re != nil && re.MatchString(text) }
	for i, style := range markerStyles {
		switch s := &h.styles[i]; {
		case matches(style.up):
			if s.used {
				h.err = errDownHalf(s.line)
			}
			s.half = up
		case matches(style.down), s.half == up && matches(style.loose):
			s.half = down
			s.line = line
		case s.half == unmarked && style.anyOrder && matches(style.loose):
			s.half = undecided
			s.line = line
		}
	}
}

// statement records that a statement, or a part of one, follows the comments so far.
func (h *halves) statement() {
	if h.err != nil {
		return
	}
	if h.downFile {
		h.err = errDownFile
	}

	for i := range h.styles {
		switch s := &h.styles[i]; s.half {
		case down:
			h.err = errDownHalf(s.line)
		case undecided:
			s.used = true
		}
	}
}

// UseMigrationTool is the remedy for migrations that cannot run as scripts.
const UseMigrationTool = `Instead of running migrations as scripts, run their tool after the server has started, as in "seqd run -- sh -c 'MIGRATE && TEST'".`

var (
	//lint:ignore ST1005 The hint consists of sentences.
	errDownFile = errors.New("the file's name marks it as a down migration, which would undo a part of the schema" +
		"\nHINT: " + UseMigrationTool + " Or leave this file out. If it is not a down migration, rename it.")
	//lint:ignore ST1005 As above.
	errHashMarker = errors.New("the script is an evolution of Play, and its lines that begin with # are not SQL" +
		"\nHINT: " + UseMigrationTool + " Or remove those lines and the down half.")
)

func errDownHalf(line int) error {
	//lint:ignore ST1005 The hint consists of sentences.
	return fmt.Errorf("the comment on line %d begins a down migration, which would undo a part of the schema"+
		"\nHINT: %s Or remove the down half. If the comment means something else, reword it.", line, UseMigrationTool)
}
