package daemon

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/sql/parser"
)

// remedy returns advice on how to give a sequence more values, and the statement that does so, if there is one. The
// statement qualifies each name with the database, so it fails in another database that has the same names.
func remedy(db *engine.Database, seq *engine.Sequence, room engine.Room) (advice, sql string) {
	p := seq.Params
	bound, widest, option := p.Max, p.Type.Max(), "MAXVALUE"
	if p.Increment < 0 {
		bound, widest, option = p.Min, p.Type.Min(), "MINVALUE"
	}

	alter := "ALTER SEQUENCE " + qualified(db, seq)
	switch {
	case bound != room.Limit || p.Cycle: // Only a column is too narrow.
		return widen(db, seq, "")
	case seq.Values() == engine.TimeValues && bound == math.MaxInt64:
		return timeOrderedRemedy(alter, p, room.Left)
	case bound == math.MaxInt64 || bound == math.MinInt64:
		return "The sequence's limit cannot be extended any further. Find out what is consuming so many values", ""

	// Such a sequence may have been restarted in the other half of its type, so its first values lie ahead of it.
	case (p.Increment > 0 && bound <= 0) || (p.Increment < 0 && bound >= 0):
		return "The values beyond its " + option + " may be in use, so follow docs/runbook.md#sequence-exhaustion", ""

	case seq.Values() == engine.ShuffledValues:
		return shuffledRemedy(db, seq, alter)
	case bound == widest: // The bound follows the type.
		return widen(db, seq, "", alter+" AS bigint;")
	}

	return widen(db, seq, fmt.Sprintf("Check that nothing else uses the values beyond its %s of %d. ", option, bound),
		alter+" AS bigint NO "+option+";")
}

// timeOrderedRemedy turns a time-ordered sequence into a plain one, which does not skip values as time passes. The used
// fraction of a sequence is measured from START, so moving that ends the warning.
func timeOrderedRemedy(alter string, p sequence.Params, left uint64) (advice, sql string) {
	const problem = "This time-ordered sequence is close to the latest time that it can encode. "
	const plenty = 1e15 // Also rounds START, so that the statement does not change with each refresh.
	if left < 10*plenty {
		return problem + "Too few values are left, so replace the sequence", ""
	}

	start := (math.MaxInt64 - int64(left)*p.Increment) / plenty * plenty
	return problem +
			"As a plain sequence, it lasts much longer, but its values encode no time. Remove the option values",
		atomically(alter+" RESET (values);", fmt.Sprintf("%s START %d;", alter, max(p.Start, start)))
}

// shuffledRemedy restarts a shuffled sequence in a range above the present one, whose bounds determine the order of the
// values. The first ALTER fails on a second run, which would repeat values.
func shuffledRemedy(db *engine.Database, seq *engine.Sequence, alter string) (advice, sql string) {
	p := seq.Params
	size := float64(p.Max) - float64(p.Min) + 1
	if float64(p.Max)+10*size > 0.99*math.MaxInt64 {
		return "There is no room for a larger range above this shuffled sequence, so replace the sequence", ""
	}

	return widen(db, seq, fmt.Sprintf("Check that nothing else uses the values above %d. ", p.Max),
		fmt.Sprintf("%s MAXVALUE %d;", alter, p.Max),
		fmt.Sprintf("%s AS bigint MINVALUE %d MAXVALUE %d START %[2]d RESTART;",
			alter, p.Max+1, p.Max+10*(p.Max-p.Min+1)))
}

// widen returns a remedy that widens the narrow columns of a sequence, and then runs the given statements. The advice
// starts with check.
func widen(db *engine.Database, seq *engine.Sequence, check string, statements ...string) (advice, sql string) {
	columns, views := narrowColumns(db, seq)
	advice = check + "Widen all columns that store these values, inside and outside seqd. "
	if len(columns) > 0 {
		advice = check + "Widen all columns that store these values and that the statement does not name. "
	}
	if len(views) > 0 {
		advice += "A column's type cannot change while a view uses it. Drop these views first, and create them again afterward: " +
			strings.Join(views, ", ") + ". "
	}

	return advice + "Then extend the range", atomically(append(columns, statements...)...)
}

// atomically returns one statement that has the effect of all the given ones, or none. A client such as psql would
// otherwise continue after an error.
func atomically(statements ...string) string {
	body := strings.Join(statements, "\n")
	if len(statements) <= 1 {
		return body
	}

	tag := "$$"
	for strings.Contains(body, tag) {
		tag = "$_" + tag[1:]
	}

	return "DO " + tag + " BEGIN\n" + body + "\nEND " + tag + ";"
}

// narrowColumns returns a statement for each column that is narrower than bigint, and that a sequence fills, directly
// or through foreign keys. It also returns the names of the views that use those columns.
func narrowColumns(db *engine.Database, seq *engine.Sequence) (statements, views []string) {
	seen := map[engine.Ref]bool{}
	var visit func(t *engine.Table, number int)
	visit = func(t *engine.Table, number int) {
		c, ref := &t.Columns[number-1], engine.TableRef(t.OID, int16(number))
		if seen[ref] {
			return
		}
		seen[ref] = true

		if _, _, narrow := c.IntegerRange(); narrow {
			wider := "bigint"
			if c.Typmod > 0 { // The type is numeric, and bigint would round any fractions.
				wider = "numeric"
			}

			statements = append(statements,
				"ALTER TABLE "+qualified(db, t)+" ALTER COLUMN "+printableIdent(c.Name)+" TYPE "+wider+";")
			db.ViewsOn(t.OID, func(v *engine.Table) bool {
				if name := qualified(db, v); v.View.Needs(ref) && !slices.Contains(views, name) {
					views = append(views, name)
				}
				return true
			})
		}

		db.Referencing(t.OID, func(other *engine.Table) bool {
			for _, k := range other.Constraints {
				if i := slices.Index(k.ReferencedColumns, int16(number)); k.References == t.OID && i >= 0 {
					visit(other, int(k.Columns[i]))
				}
			}
			return true
		})
	}

	db.FedBy(seq, visit)
	return statements, views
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
