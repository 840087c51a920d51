package advance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/connstring"
)

const draftHead = `# This file tells "seqd advance" where the IDs of each sequence are stored.
# Keep passwords in ~/.pgpass, and each password for MySQL in a file of its own.
seqd: %s

# The PostgreSQL, MySQL and MariaDB databases that store IDs, each with a name of your choice.
databases:
  # shop: host=db1 dbname=shop user=watcher
  # legacy: mysql://watcher@db2:3306/shop?password-file=mysql.password

# For each sequence, check "keys", and write queries for all tables that store its IDs.
# If no table stores them, write "queries: none".
sequences:
`

const draftTail = `
# Counters in the rows of seqd's own tables, if there are any.
# rows:
#   TABLE.COLUMN:
#     key: KEY_COLUMN
#     queries:
#       shop: SELECT key, number FROM ...
`

// Draft returns a file with every sequence of the server, and any warnings. Parse rejects it until the user has added
// queries.
func Draft(ctx context.Context, dsn string, waits Waits) (text string, warnings []string, err error) {
	f := &File{seqd: dsn}
	if f.database, err = pgclient.DatabaseOf(dsn); err != nil {
		return "", nil, err
	}

	r := newRun(f, Options{Waits: waits})
	defer r.close()

	home, err := r.target(ctx, f.database)
	if err != nil {
		return "", nil, errors.New(strings.TrimPrefix(explain(err), "seqd: "))
	}
	if connstring.HasPassword(dsn) {
		r.report.warn("the draft hides the password. Remove it from the line \"seqd\", and put it in ~/.pgpass")
	}

	var b strings.Builder
	fmt.Fprintf(&b, draftHead, scalar(connstring.Hide(dsn)))

	err = r.eachDatabase(ctx, home, func(t *target) error {
		for _, d := range t.sequences {
			at, err := d.position(ctx)
			mayBeCalled := at.IsCalled || (err != nil && d.keys > 0)
			b.WriteString(draftEntry(f, d, mayBeCalled))
		}
		return nil
	})
	if err != nil {
		return "", nil, errors.New(explain(err))
	}

	return b.String() + draftTail, r.report.Warnings, nil
}

// draftEntry returns the entry of a sequence. It leaves a field empty unless seqd knows the answer. The flag called
// says whether the sequence may have been used without a key.
func draftEntry(f *File, d *definition, called bool) string {
	const (
		counters = "\n      # shop: SELECT key, number FROM ..."
		gapless  = "\n      # shop: SELECT key, request_id, number FROM ..."
	)
	supportsKeys := d.values == "" && d.target.keysSchema != ""

	keys := noKeys
	queries := "\n      # shop: SELECT id FROM ..."
	switch {
	case d.declared == gaplessKeys:
		keys = gaplessKeys
		queries = gapless
	case d.declared == "" && (d.requests > 0 || d.retain != ""):
		keys = "# counters or gapless"
		queries = counters + " (counters)" + gapless + " (gapless)"
	case d.declared == counterKeys || d.keys > 0:
		keys = counterKeys
		queries = counters
	case supportsKeys && (!called || d.isSuspended()): // Its first key may be still to come, or lost.
		keys = "# none, counters or gapless"
	}

	if d.Cycle {
		queries = " # Write none, because stored IDs do not show the position of a sequence with CYCLE."
	}

	if d.declared == "" && d.keys > 0 && called {
		queries += "\n    queries-without-key: # Write none if the application always passes a key."
	} else if d.declared != "" || d.keys > 0 || (d.retain != "" && !called) {
		queries += "\n    queries-without-key: none"
	}

	name := scalar(f.spell(d.objectName))
	kind := cmp.Or(d.values, "plain")
	return fmt.Sprintf("  %s: # %s\n    keys: %s\n    queries:%s\n", name, kind, keys, queries)
}

// plainScalar matches text that needs no quotes in YAML.
var plainScalar = regexp.MustCompile(`^\w([\w.,=/@?&% -]|:\S)*\w$|^\w$`)

// scalar formats text for YAML.
func scalar(text string) string {
	switch {
	case plainScalar.MatchString(text):
		return text
	case pgsql.Printable(text) == text:
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}

	return strconv.Quote(text)
}
