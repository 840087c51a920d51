package examples

import (
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// restart is a statement of the manual that starts a sequence in a new range. It is the first block of its section.
type restart struct {
	page, heading     string
	sequence, options string
}

var negativeIDs = restart{"docs/runbook.md", "Sequence exhaustion", "orders", "AS integer START 2147483000"}

var restarts = []restart{
	negativeIDs,
	{"docs/time-ordered-and-shuffled.md", "Switching an existing sequence", "tickets", ""},
	{
		"docs/time-ordered-and-shuffled.md", "Extending the range",
		"orders", "MINVALUE 100000000 MAXVALUE 999999999 WITH (values = shuffled)",
	},
	{"docs/moving.md", "Moving back to PostgreSQL", "coupons", "WITH (values = shuffled)"},
}

// rehearsal is a server on which a client takes IDs from the sequence of a restart.
type rehearsal struct {
	t         *testing.T
	dsn       string
	client    *sqltest.Conn
	sequence  string
	statement string
	ids       []int64
}

func rehearse(t *testing.T, of restart) *rehearsal {
	t.Helper()

	dsn := seqdserver.ForTest(t, seqdserver.Options{}).DSN()
	r := &rehearsal{
		t:         t,
		dsn:       dsn,
		client:    sqltest.Connect(t, dsn),
		sequence:  of.sequence,
		statement: manual.Code(t, of.page, of.heading)[0],
	}

	r.client.Exec("CREATE SEQUENCE " + of.sequence + " " + of.options)
	r.takeID()
	return r
}

// takeID calls nextval, and fails the test if the value is a duplicate.
func (r *rehearsal) takeID() {
	r.t.Helper()

	id := sqltest.Value[int64](r.client, "SELECT nextval('"+r.sequence+"')")
	if slices.Contains(r.ids, id) {
		r.t.Errorf("nextval has returned %d again", id)
	}

	r.ids = append(r.ids, id)
}

// wantRejected checks the result of a second run, and the ID that follows it.
func (r *rehearsal) wantRejected(err error) {
	r.t.Helper()

	if code := sqltest.Code(err); code != "22023" {
		r.t.Errorf("the second run has returned %v, want 22023 (invalid_parameter_value)", err)
	}

	r.takeID()
}

// TestRestartTwice runs each statement twice, and takes an ID in between.
func TestRestartTwice(t *testing.T) {
	for _, statement := range restarts {
		t.Run(statement.heading, func(t *testing.T) {
			r := rehearse(t, statement)
			r.client.Exec(r.statement)
			r.takeID()
			r.wantRejected(r.client.TryExec(r.statement))
		})
	}
}

// TestRestartConcurrently starts the second run before the first has committed. Its snapshot then shows the old range,
// so a check that queried the catalog would pass.
func TestRestartConcurrently(t *testing.T) {
	for _, statement := range restarts {
		t.Run(statement.heading, func(t *testing.T) {
			r := rehearse(t, statement)
			second := sqltest.Connect(t, r.dsn)
			second.Exec("SET default_transaction_isolation = 'repeatable read'")

			r.client.Exec("BEGIN")
			r.client.Exec(r.statement)
			r.takeID()

			result := make(chan error, 1)
			go func() { result <- second.TryExec(r.statement) }()

			observer := sqltest.Connect(t, r.dsn)
			sqltest.Eventually(t, "the second run waits for the first", func() bool {
				return sqltest.Value[bool](observer, "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event_type = 'Lock'")
			})

			r.client.Exec("COMMIT")
			r.wantRejected(<-result)
		})
	}
}

// TestNegativeIDsAfterEarlierStatement runs the runbook's statement after the one in the runbook of 1.0.0, and again
// after the sequence has become a bigint.
func TestNegativeIDsAfterEarlierStatement(t *testing.T) {
	r := rehearse(t, negativeIDs)
	r.client.Exec("ALTER SEQUENCE orders MINVALUE -2147483648 MAXVALUE -1 START -2147483648 RESTART")
	r.takeID()
	r.wantRejected(r.client.TryExec(r.statement))

	toBigint := manual.Code(t, negativeIDs.page, negativeIDs.heading)[1]
	for want := int64(1 << 31); want < 1<<31+2; want++ { // A second run changes nothing.
		r.client.Exec(toBigint)
		if got := sqltest.Value[int64](r.client, "SELECT nextval('orders')"); got != want {
			t.Errorf("the bigint sequence has returned %d, want %d", got, want)
		}
	}

	r.wantRejected(r.client.TryExec(r.statement))
}

// TestDescendingToBigint adapts the runbook's last statement as its table says for a descending sequence.
func TestDescendingToBigint(t *testing.T) {
	descending := negativeIDs
	descending.options = "AS integer INCREMENT -1 MINVALUE 1 MAXVALUE 9"
	r := rehearse(t, descending)
	r.takeID()

	toBigint := manual.Code(t, negativeIDs.page, negativeIDs.heading)[1]
	r.client.Exec(strings.NewReplacer("MAXVALUE", "MINVALUE", "2147483647", "-2147483648").Replace(toBigint))
	if got := sqltest.Value[int64](r.client, "SELECT nextval('orders')"); got != -1<<31-1 {
		t.Errorf("the sequence has returned %d, want the first value below the range of integer", got)
	}
}
