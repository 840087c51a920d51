package session_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine/sequence/shuffle"
)

// This file has the types of the table in nextval_test.go.

// traits is a set of properties of a form or of a kind of sequence.
type traits uint32

const (
	// These traits say how a form is sent. By default, it executes a prepared statement in the unnamed portal.
	simple      traits = 1 << iota // It is a Query message.
	inBlock                        // BEGIN and COMMIT surround each request.
	inBinary                       // The results are in binary format.
	namedPortal                    // It uses a named portal, which keeps it off the fast paths.
	noReplay                       // The session has a statement_timeout, which keeps it off the replay path.
	shortBlocks                    // The backend returns fewer values than a pipeline requests.
	parks                          // Each allocation has to wait, and so does another session.

	// These traits say what a form does.
	fast      // It uses a cached response.
	replayed  // It uses the cached response to a whole request.
	byName    // It looks up the name of the sequence without planning the statement.
	textName  // It passes the name of the sequence as text instead of regclass.
	inserts   // It inserts into the table t.
	column    // It is the default of a column.
	identity  // It fills an identity column.
	ranged    // It returns the first and the last value of a range.
	keyed     // It uses the counter of a key.
	requestID // It passes a request ID.

	// These are the traits of the kinds of sequences.
	plain
	cached
	shuffled
	timed
	temporary
	uncommitted // The caller's open transaction has created the sequence.

	variant // The form or the kind is a variation of another one. See rulesFor.

	all traits = 0 // Stands for every form or every kind in a difference.
)

// path is a way through the session's code.
type path struct {
	through, avoids string // Parts of function names, separated by spaces.
	traits          traits // The traits of all forms that take the path.
}

// isIn reports whether a request that called the given functions took the path.
func (p path) isIn(trace []string) bool {
	called := func(part string) bool {
		return slices.ContainsFunc(trace, func(name string) bool { return strings.Contains(name, part) })
	}
	skipped := func(part string) bool { return !called(part) }
	return !slices.ContainsFunc(strings.Fields(p.through), skipped) &&
		!slices.ContainsFunc(strings.Fields(p.avoids), called)
}

// form is a way for a client to allocate values.
type form struct {
	name     string
	path     path
	sql      string
	args     string // The parameters, separated by spaces.
	create   string // SQL that creates the sequence s together with a table t; "" if the form needs no table.
	each     int    // Number of values per statement; 0 means 1.
	pipeline int    // Number of statements per request; 0 means 1.
	traits   traits
}

// has reports whether the form has any of the traits.
func (f form) has(t traits) bool { return (f.traits|f.path.traits)&t != 0 }

// statementName is the name of the form's prepared statement.
const statementName = "call"

// request returns the messages of one request. It increments serial for each statement.
func (f form) request(serial *int) (in messages) {
	for range max(f.pipeline, 1) {
		*serial++
		numbered := strings.NewReplacer("#", strconv.Itoa(*serial))
		if f.has(simple) {
			return query(numbered.Replace(f.sql))
		}
		in = append(in, f.bind(*serial, strings.Fields(numbered.Replace(f.args)))...)
	}

	return append(in, &pgproto3.Sync{})
}

// bind returns the messages that execute the form's prepared statement.
func (f form) bind(serial int, args []string) messages {
	bind := &pgproto3.Bind{PreparedStatement: statementName}
	for _, a := range args {
		bind.Parameters = append(bind.Parameters, []byte(a))
	}

	if f.has(inBinary) {
		bind.ResultFormatCodes = []int16{pgproto3.BinaryFormat}
	}
	if f.has(namedPortal) {
		bind.DestinationPortal = fmt.Sprint("portal", serial)
		return messages{bind, &pgproto3.Execute{Portal: bind.DestinationPortal}}
	}

	return messages{bind, &pgproto3.Execute{}}
}

// values decodes the response to one request. It also returns an error if the number of values is wrong.
func (f form) values(fields []string) (values []int64, err error) {
	for _, field := range fields {
		var v int64
		if f.has(inBinary) {
			_, err = binary.Decode([]byte(field), binary.BigEndian, &v)
		} else {
			v, err = strconv.ParseInt(field, 10, 64)
		}

		if err != nil {
			return nil, err
		}

		values = append(values, v)
	}

	if f.has(ranged) && len(values) == 2 {
		for v := values[1] - 1; v > values[0] && len(values) <= f.each; v-- {
			values = slices.Insert(values, 1, v)
		}
	}

	if want := max(f.each, 1) * max(f.pipeline, 1); len(values) != want {
		return values, fmt.Errorf("got %q instead of %d values", fields, want)
	}

	return values, nil
}

// kind is a kind of sequence.
type kind struct {
	name   string
	traits traits
}

// has reports whether the kind has any of the traits.
func (k kind) has(t traits) bool { return k.traits&t != 0 }

// cacheSize is the CACHE of a cached sequence. It is not a multiple of the size of any request, so that rules apply
// while values are cached.
const cacheSize = 5

// timeEpoch and timeShift are the default layout of a time-ordered value, according to the manual.
var timeEpoch = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

const timeShift = 22

// shuffledLabel has the secret of the example in docs/time-ordered-and-shuffled.md.
const shuffledLabel = "values=shuffled secret=000102030405060708090a0b0c0d0e0f"

// labelSQL returns the statement that gives the sequence s the label of its kind, with one more option.
func (k kind) labelSQL(option string) string {
	switch {
	case k.has(shuffled):
		option += " " + shuffledLabel
	case k.has(timed):
		option += " values=time"
	}

	return "SECURITY LABEL FOR seqd ON SEQUENCE s IS '" + strings.TrimSpace(option) + "'"
}

// shuffledRange is the range of a sequence that has shuffledLabel.
type shuffledRange struct{ min, max int64 }

var nineDigits = shuffledRange{100_000_000, 999_999_999}

// options returns the options of ALTER SEQUENCE that restart a sequence in the range.
func (r shuffledRange) options() string {
	return fmt.Sprintf("MINVALUE %d MAXVALUE %d START %[1]d RESTART", r.min, r.max)
}

// position returns the position of a shuffled value, or 0 if the value is outside the range.
func (r shuffledRange) position(value int64) int64 {
	if value < r.min || value > r.max {
		return 0
	}
	secret := [16]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}
	return shuffle.For(shuffle.Key{Secret: secret, Min: r.min, Max: r.max}).Position(value)
}

// outcome is an expected result: a SQLSTATE, a value or one of the descriptions below.
type outcome string

const (
	continues        outcome = "the next values"
	restarts         outcome = "the values from the start"
	takesAnotherPath outcome = "the next values, on another path"
	unlimited        outcome = "more values than the quota"
	recorded         outcome = "a record for each value"
	unrecorded       outcome = "no records"

	exhausted outcome = "2200H"  // sequence_generator_limit_exceeded
	readOnly  outcome = "25006"  // read_only_sql_transaction
	denied    outcome = "42501"  // insufficient_privilege
	missing   outcome = "42P01"  // undefined_table
	undefined outcome = "55000"  // object_not_in_prerequisite_state
	canceled  outcome = "57014"  // query_canceled
	limited           = canceled // The statement waits for the quota until its timeout.
)

// isError reports whether the outcome of a call is a SQLSTATE.
func (o outcome) isError() bool { return len(o) == len(denied) }

// difference replaces the expected outcome for the cells whose form and kind each have one of the given traits.
type difference struct {
	forms, kinds traits
	want         outcome
	because      string
}

func (d difference) appliesTo(f form, k kind) bool {
	return (d.forms == all || f.has(d.forms)) && (d.kinds == all || k.has(d.kinds))
}

// rule is a script that every form must pass.
type rule struct {
	name       string
	only       traits // If set, the rule applies only to the kinds that have one of these traits.
	except     traits // The rule does not apply to the kinds that have one of these traits.
	notFor     traits // The rule does not apply to the forms that have one of these traits.
	seqdOnly   bool   // PostgreSQL lacks the feature, or differs as documented.
	everywhere bool   // The rule applies to variants too. See rulesFor.
	run        func(*cell)
}

// rulesFor returns the cells of a form and a kind.
//
// Every form runs every rule on a plain sequence, and every main form runs every rule on every main kind. All other
// pairs run the rules that are marked "everywhere". The short form of the test has one step less: it runs every rule
// for the main forms on a plain sequence, and the marked rules where either the form is a main one or the
// kind is plain.
func rulesFor(f form, k kind, short bool) []rule {
	complete := k.has(plain) || (!f.has(variant) && !k.has(variant))
	if short {
		complete = k.has(plain) && !f.has(variant)
		if !k.has(plain) && f.has(variant) {
			return nil
		}
	}

	for _, d := range incompatible {
		if d.appliesTo(f, k) {
			return []rule{{name: "incompatible", run: func(c *cell) { c.call(continues, d) }}}
		}
	}

	return slices.DeleteFunc(slices.Clone(rules), func(r rule) bool {
		return (r.only != all && !k.has(r.only)) || k.has(r.except) || f.has(r.notFor) || (!complete && !r.everywhere)
	})
}
