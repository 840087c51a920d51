package session

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// TestQuotaIsShared checks that waiting sessions get equal shares regardless of the size of their requests, and
// that their total does not exceed the rate.
func TestQuotaIsShared(t *testing.T) { synctest.Test(t, testQuotaIsShared) }

func testQuotaIsShared(t *testing.T) {
	defer time.Sleep(time.Second) // Let the goroutine that distributes the quota exit.
	const rate = 2000
	var q quota
	if err := q.take(t.Context(), rate, rate); err != nil { // Use up the initial burst.
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	began := time.Now()
	got := make(chan int)
	for _, step := range []uint64{1, 1, 50} {
		go func() {
			n := 0
			for q.take(ctx, step, rate) == nil {
				n += int(step)
			}
			got <- n
		}()
	}
	huge := make(chan error)
	go func() { huge <- q.take(ctx, 1<<40, rate) }()
	sum := 0
	for range 3 {
		n := <-got
		sum += n
		if n < 50 {
			t.Errorf("a session got %d values", n)
		}
	}
	if err := <-huge; !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	if most := int(time.Since(began).Seconds() * rate); sum > most {
		t.Errorf("%d values were allocated, want at most %d", sum, most)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queue) > 0 || q.free < 1 {
		t.Errorf("%d waiters and %v free quota; want unused quota to be returned", len(q.queue), q.free)
	}
}

// TestMaxValuesPerSecond checks that every way of allocating values is charged in full, that the wait can be
// canceled, and that a role cannot raise its own limit.
func TestMaxValuesPerSecond(t *testing.T) {
	m := newMemory()
	play(t, m, simple("create sequence s; create sequence c cache 1000; set seqd.max_values_per_second = 0"))
	limited := []pgproto3.FrontendMessage{simple("set seqd.max_values_per_second = 100"),
		simple("set statement_timeout = 50")}
	late := "ERROR 57014 canceling statement due to statement timeout"
	for name, draw := range map[string]string{
		"one by one": "select nextval('s') from generate_series(1, 1000)", "CACHE": "select nextval('c')",
		"a range":       "select first from seqd.nextval_range('s', 1000)",
		"an expression": "select sum(nextval('s')) from generate_series(1, 1000)",
	} {
		answers := play(t, m, append(limited, simple(draw), simple("select 1"))...)
		if n := len(answers); n < 6 || !strings.HasPrefix(answers[n-6], late) {
			t.Errorf("%s: %q", name, answers)
		}
	}
	own := play(t, m, append(limited, simple("begin; alter sequence s cache 1"),
		simple("select count(nextval('s')) from generate_series(1, 1000)"), simple("rollback"))...)
	if !slices.Contains(own, late) {
		t.Errorf("a sequence that the transaction has altered: %q", own)
	}
	// If these values were charged, the statement would take 1,000 seconds.
	temporary := play(t, m, simple("set seqd.max_values_per_second = 1"), simple("set statement_timeout = '30s'"),
		simple("create temp sequence mine"), simple("select count(nextval('mine')) from generate_series(1, 1000)"))
	if !slices.Contains(temporary, `DataRow "1000"`) {
		t.Errorf("a temporary sequence: %q", temporary)
	}
	expect(t, play(t, m, limited[0], simple("set statement_timeout = '30s'"),
		simple("select count(nextval('s')) from generate_series(1, 90)"), simple("show seqd.max_values_per_second")),
		"CommandComplete SET", "ReadyForQuery I", "CommandComplete SET", "ReadyForQuery I",
		"RowDescription", `DataRow "90"`, "CommandComplete SELECT 1", "ReadyForQuery I",
		"RowDescription", `DataRow "100"`, "CommandComplete SHOW", "ReadyForQuery I")
	denied := `ERROR 42501 permission denied to set parameter "seqd.max_values_per_second"`
	expect(t, play(t, m, simple("create role joe login"), simple("alter role joe set seqd.max_values_per_second = 7"),
		simple("set session authorization joe"), simple("set seqd.max_values_per_second = 0"),
		simple("alter role joe reset seqd.max_values_per_second")),
		"CommandComplete CREATE ROLE", "ReadyForQuery I", "CommandComplete ALTER ROLE", "ReadyForQuery I",
		"CommandComplete SET", "ParameterStatus is_superuser=off", "ParameterStatus session_authorization=joe",
		"ReadyForQuery I",
		denied, "ReadyForQuery I", denied, "ReadyForQuery I")
}
