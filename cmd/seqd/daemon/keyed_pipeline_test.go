package daemon

import (
	"bytes"
	"testing"

	"seqd/protocol/sqlstate"
	"seqd/server/session"
)

// TestKeyedPipelineSharesCommand checks that every supported form of call takes the fast path, which sends a whole
// pipeline in one command.
func TestKeyedPipelineSharesCommand(t *testing.T) {
	commands := 0
	var outcome error
	c := connectHooked(t, func(*session.Directory, uint64) error {
		commands++
		return outcome
	})

	var pipeline []byte
	for name, first := range keyedLoads(t, 0) {
		c.ask(first, 1)
		commands = 0
		pipeline = nil
		for n := range 10 {
			pipeline = append(pipeline, keyedLoads(t, n)[name]...)
		}
		if got := c.ask(pipeline, 10); commands != 1 || bytes.Count(got, []byte("SELECT 1")) != 10 {
			t.Errorf("%s: %d commands for %q", name, commands, got)
		}
	}

	// If the outcome is unknown, the client must not conclude that only the first statement has run.
	outcome = sqlstate.UnknownOutcome(nil)
	c.in <- pipeline
	got := bytes.Clone(<-c.out)
	c.taken <- struct{}{}

	if !bytes.Contains(got, []byte("FATAL\x00C40003")) {
		t.Errorf("%q", got)
	}
}

// TestRequestBatchIsOneCommit checks that nextvals numbers many requests in one command.
func TestRequestBatchIsOneCommit(t *testing.T) {
	commands := 0
	var outcome error
	c := connectHooked(t, func(*session.Directory, uint64) error {
		commands++
		return outcome
	})

	batch := simple(t, `SELECT 'last=' || (nextvals('s', array_agg('k'::text), array_agg(g::text)))[200] FROM generate_series(1, 200) g`)
	outcome = sqlstate.UnknownOutcome(nil)
	if got := c.ask(batch, 1); commands != 1 || !bytes.Contains(got, []byte("ERROR\x00C40003")) {
		t.Errorf("%d commands for %q", commands, got)
	}

	outcome = nil
	if got := c.ask(batch, 1); commands != 2 || !bytes.Contains(got, []byte("last=200")) {
		t.Errorf("retry: %d commands in total for %q", commands, got)
	}
}

// TestBlockAboveKeyMemory checks that a block allocates nothing if only some of its request IDs fit in memory.
func TestBlockAboveKeyMemory(t *testing.T) {
	srv, _, _ := startMember(t, "--key-memory", "1MiB")
	c := connect(t, srv)
	prepareKeyed(t, c)

	const block = "SELECT nextvals('s', array_agg('block'::text), array_agg(rpad(g::text, 255))) FROM "
	for _, step := range []struct{ rows, want string }{
		{"generate_series(1, 2) g", "{1,2}"},
		{"generate_series(1, 4096) g", "--key-memory"},
		{"generate_series(101, 102) g", "{3,4}"},
	} {
		got := c.ask(simple(t, block+step.rows), 1)
		if !bytes.Contains(got, []byte(step.want)) {
			t.Fatalf("%s: got %.400q, want %s", step.rows, got, step.want)
		}
	}
}
