package daemon

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"seqd/engine"
	"seqd/server/sql/parser"
)

// remedy returns advice on how to give a sequence more values, and the statements that do so, if there are any. The
// statements qualify each name with the database, so they fail in another database that has the same names.
func remedy(db *engine.Database, seq *engine.Sequence, room engine.Room) (advice, sql string) {
	const widen = "first widen any other columns that store these values, inside and outside seqd, and then extend the range"

	p := seq.Params
	bound, widest, option := p.Max, p.Type.Max(), "MAXVALUE"
	if p.Increment < 0 {
		bound, widest, option = p.Min, p.Type.Min(), "MINVALUE"
	}

	alter := "ALTER SEQUENCE " + qualified(db, seq)
	var statements []string
	if room.Column != 0 {
		statements = widenColumns(db, seq)
	}

	switch {
	case bound != room.Limit || p.Cycle: // Only a column is too narrow.
		advice = widen
	case seq.Values() == engine.TimeValues && bound == math.MaxInt64:
		return "this time-ordered sequence is close to the latest time that it can encode; replace the sequence, or remove its label to turn it into an ordinary sequence", ""
	case bound == math.MaxInt64 || bound == math.MinInt64:
		return "the sequence's limit cannot be raised any further; find out what is consuming so many values", ""

	// Such a sequence may have been restarted in the other half of its type, so its first values lie ahead of it.
	case (p.Increment > 0 && bound <= 0) || (p.Increment < 0 && bound >= 0):
		return "the values beyond its " + option + " may be in use, so follow docs/runbook.md#sequence-exhaustion", ""

	case seq.Values() == engine.ShuffledValues:
		return shuffledRemedy(db, seq, widen)
	case bound == widest: // The bound follows the type.
		advice = widen
		statements = append(statements, alter+" AS bigint;")
	default:
		advice = fmt.Sprintf("check that nothing else uses the values beyond its %s of %d, and that all columns can store them, and then extend the range",
			option, bound)
		statements = append(statements, alter+" NO "+option+";")
	}

	return advice, strings.Join(statements, "\n")
}

// shuffledRemedy restarts a shuffled sequence in a range above the present one, whose bounds determine the order of the
// values. The first ALTER fails on a second run, which would repeat values.
func shuffledRemedy(db *engine.Database, seq *engine.Sequence, widen string) (advice, sql string) {
	p := seq.Params
	size := float64(p.Max) - float64(p.Min) + 1
	if float64(p.Max)+10*size > 0.99*math.MaxInt64 {
		return "there is no room for a larger range above this shuffled sequence; replace the sequence", ""
	}

	alter := "ALTER SEQUENCE " + qualified(db, seq)
	body := strings.Join(append(widenColumns(db, seq),
		fmt.Sprintf("%s MAXVALUE %d;", alter, p.Max),
		fmt.Sprintf("%s AS bigint MINVALUE %d MAXVALUE %d START %[2]d RESTART;",
			alter, p.Max+1, p.Max+10*(p.Max-p.Min+1))), "\n")

	tag := "$$"
	for strings.Contains(body, tag) {
		tag = "$_" + tag[1:]
	}

	return fmt.Sprintf("check that nothing else uses the values above %d; %s", p.Max, widen),
		"DO " + tag + " BEGIN\n" + body + "\nEND " + tag + ";"
}

// widenColumns returns a statement for each column that a sequence fills, and that is narrower than bigint.
func widenColumns(db *engine.Database, seq *engine.Sequence) (statements []string) {
	db.FedBy(seq, func(t *engine.Table, number int) {
		c := &t.Columns[number-1]
		if _, _, narrow := c.IntegerRange(); !narrow {
			return
		}

		wider := "bigint"
		if c.Typmod > 0 { // The type is numeric, and bigint would round any fractions.
			wider = "numeric"
		}

		s := "ALTER TABLE " + qualified(db, t) + " ALTER COLUMN " + printableIdent(c.Name) + " TYPE " + wider + ";"
		if !slices.Contains(statements, s) {
			statements = append(statements, s)
		}
	})

	return statements
}

// qualified returns the name of a relation with its database and schema, as SQL.
func qualified(db *engine.Database, r engine.Relation) string {
	oid, name := r.Where()
	schema, _ := db.SchemaByOID(oid)
	return printableIdent(db.Name) + "." + printableIdent(schema.Name) + "." + printableIdent(name)
}

// printableIdent quotes an identifier. It uses Unicode escapes for characters that would not survive being displayed
// and copied.
func printableIdent(name string) string {
	quoted := parser.QuoteIdent(name)
	if !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return quoted
	}

	var b strings.Builder
	for _, r := range quoted {
		if unicode.IsPrint(r) && r != '\\' {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, `\+%06X`, r)
		}
	}

	return "U&" + b.String()
}
