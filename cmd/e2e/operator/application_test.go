package operator

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
)

// smallBatch is the most IDs that the application takes at once, except from a shuffled sequence.
const smallBatch = 30

// statement returns SQL with which the application gets IDs. Each row has a value, and then any key and request ID.
func (w *world) statement(about subject) string {
	k := about.kind
	n := 2 + w.rand.IntN(smallBatch-1)
	shuffled := n
	if !about.db.lineages[k].sampled {
		shuffled = shuffledBatch
	}

	nextval := func(n int) string {
		return fmt.Sprintf("SELECT nextval('%s') FROM generate_series(1, %d)", k.sequence(), n)
	}

	// Only a few rows stay in the table, so that dumps remain small.
	insert := fmt.Sprintf("INSERT INTO %s (n) SELECT generate_series(1, %d) RETURNING id; DELETE FROM %[1]s WHERE n > 1",
		k.relation(), n)

	// A new key comes into use every ten steps.
	keys := fmt.Sprintf("FROM generate_series(2025, %d) k", 2026+w.number/10)
	switch {
	case k.requests:
		return fmt.Sprintf("SELECT nextval('%s', k::text, '%s'), k, '%[2]s' %s", k.sequence(), w.newName("doc"), keys)
	case k.keyed:
		return fmt.Sprintf("SELECT nextval('%s', k::text), k %s", k.sequence(), keys)
	case k.ranges:
		return fmt.Sprintf("SELECT generate_series(first, last, (last - first) / %d) FROM seqd.nextval_range('%s', %d)",
			n-1, k.sequence(), n)
	case k.shuffled() && k.identity:
		return nextval(shuffled) + "; " + insert
	case k.shuffled():
		return nextval(shuffled)
	case k.identity:
		return insert
	}

	return nextval(n)
}

// use lets the application get IDs from every sequence of the databases.
func (w *world) use(databases ...*database) {
	for _, db := range databases {
		for _, k := range db.kinds() {
			w.useSequence(subject{db, k})
		}
	}
}

// useSequence gets IDs from one sequence, and judges an error.
func (w *world) useSequence(about subject) {
	k := about.kind
	l := about.db.lineages[about.kind]
	w.repeatRequest(about)
	sql := w.statement(about)

	ids, err := w.call(about, sql)
	if sqlState(err) == "2200H" && k.shuffled() { // Restores and lost caches use up the small range.
		w.moveToNewRange(about)
		ids, err = w.call(about, w.statement(about))
	}

	switch {
	case l.held && len(ids) > 0 && !l.spoiled:
		w.violation(about, "serves during the hold", fmt.Sprint("it returned ", ids[0]))
	case err == nil:
		l.mustServe = true
		l.sampled = true
		if k.requests {
			l.lastRequest = sql
			l.lastAnswer = ids
		}
	case l.spoiled:
	case l.mustServe:
		w.violation(about, "does not serve", fmt.Sprintf("%v; %s", err, hint(err)))
	case sqlState(err) != "55000" || hint(err) == "":
		w.violation(about, "fails without 55000 and a hint", err.Error())
	case !w.listedAsSuspended(about):
		w.violation(about, "is missing from seqd.suspended_sequences", err.Error())
	default:
		w.tally.of(k).refused++
	}
}

func hint(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Hint
	}
	return ""
}

func (w *world) listedAsSuspended(about subject) bool {
	rows, err := w.retry(w.runningNode(), about.db.name,
		fmt.Sprintf("SELECT 1 FROM seqd.suspended_sequences WHERE sequence = '%s'::regclass", about.kind.sequence()))
	must.OK(w.t, err)
	return len(rows) > 0
}

// repeatRequest sends the last request ID again, which asks for the same answer. Any other answer must be new.
func (w *world) repeatRequest(about subject) {
	l := about.db.lineages[about.kind]
	if l.lastRequest == "" || l.held {
		return
	}

	n := w.runningNode()
	rows, _ := w.retry(n, about.db.name, l.lastRequest) // The caller judges the error of its own statement.
	others := slices.DeleteFunc(w.parse(rows), func(i id) bool { return slices.Contains(l.lastAnswer, i) })
	if len(others) > 0 {
		w.record(about, n, l.lastRequest, others)
		if l.mustRemember {
			w.violation(about, "has forgotten a request", fmt.Sprintf("it returned %v instead of %v",
				others, l.lastAnswer))
		}
	}

	l.lastRequest = ""
	l.mustRemember = false
}

// call runs statements of the application on a random node, and checks the IDs that they return.
func (w *world) call(about subject, sql string) ([]id, error) {
	n := w.runningNode()
	rows, err := w.retry(n, about.db.name, sql)
	ids := w.parse(rows)
	w.record(about, n, sql, ids)

	if strings.HasPrefix(sqlState(err), "XX") {
		w.giveUp(about, "%s: %v", sql, err)
	}

	return ids, err
}

func (w *world) parse(rows [][][]byte) []id {
	ids := make([]id, len(rows))
	for i, row := range rows {
		var err error
		ids[i].value, err = strconv.ParseInt(string(row[0]), 10, 64)
		must.OK(w.t, err)
		if len(row) > 1 {
			key, err := strconv.ParseInt(string(row[1]), 10, 32)
			must.OK(w.t, err)
			ids[i].key = int32(key)
		}
	}

	return ids
}

var requestID = regexp.MustCompile(`doc\d+`)

// record adds the IDs that a statement returned to their lineage, and reports those that are not new.
func (w *world) record(about subject, n *node, sql string, ids []id) {
	l := about.db.lineages[about.kind]
	w.script.add(about, "%s >>%s", shellWords(psql(n, about.db.name, "-c", sql)...), l.file)
	w.check(about, ids)

	if about.kind.requests {
		for _, i := range ids {
			l.requests[i] = requestID.FindString(sql)
		}
	}
}

// check is record for IDs whose statements are not in the script.
func (w *world) check(about subject, ids []id) {
	l := about.db.lineages[about.kind]
	if l.spoiled {
		return
	}

	w.tally.of(about.kind).ids += len(ids)
	if repeated := l.receive(ids, w.number); len(repeated) > 0 {
		w.script.add(about, "cut -d'|' -f1,2 %s | sort | uniq -d    # prints the duplicates", l.file)
		w.violation(about, "repeats IDs", fmt.Sprintf("%d of %d, such as %v, which was first received in step %d",
			len(repeated), len(ids), repeated[0], l.received[repeated[0]]))
	}
}
