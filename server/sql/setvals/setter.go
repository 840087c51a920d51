package setvals

import (
	"regexp"
	"slices"

	"seqd/engine"
	"seqd/server/sql/parser"
)

// setterReader decides Code.SetsPosition from the tokens of all bodies, because one function can build the SQL that
// another executes.
type setterReader struct {
	previous [3]string // The latest tokens, newest first. A string is recorded as "'".
	isDDL    bool      // The current statement has the word CREATE or ALTER.

	sets     bool
	executes bool
	quotes   bool // A string has a word that sets a position.
}

// positionOptions lists the options of a sequence that determine its position.
var positionOptions = []string{"restart", "start", "minvalue"}

var settingWord = regexp.MustCompile(`(?i)\b(setval|advance|restart|start|minvalue|alter\s+sequence)\b`)

func (r *setterReader) beginBody() { r.previous, r.isDDL = [3]string{}, false }

func (r *setterReader) result() bool { return r.sets || (r.executes && r.quotes) }

func (r *setterReader) read(db *engine.Database, t parser.Token) {
	text := t.Text
	if t.Class == parser.TokenString {
		r.quotes = r.quotes || settingWord.MatchString(text)
		text = "'"
	}

	switch last := r.previous[0]; {
	case text == "(" && last == "setval":
		r.sets = true
	case text == "(" && last == "advance":
		r.sets = r.sets || r.previous[2] == "seqd" || len(db.FunctionsNamed(engine.InvalidOID, last)) == 0
	case r.isDDL && slices.Contains(positionOptions, text):
		r.sets = true

	// Dynamic SQL can be anything, unless it begins with a string of this body.
	case last == "execute" && !slices.Contains([]string{"on", "function", "procedure"}, text):
		r.executes = true
		r.sets = r.sets || (text != "'" && text != "format")
	case r.previous == [3]string{"(", "format", "execute"}:
		r.sets = r.sets || text != "'"
	}

	r.isDDL = text == "create" || text == "alter" || (r.isDDL && text != ";")
	r.previous = [3]string{text, r.previous[0], r.previous[1]}
}
