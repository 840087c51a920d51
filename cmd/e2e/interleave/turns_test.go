package interleave

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"seqd/raftfsm/allocator"
)

// turnHolder returns a statement that takes a turn with its nextval, and then runs other statements.
func turnHolder(between string) string {
	return "DO $$ DECLARE v bigint := nextval('plain'); BEGIN " + between + "; PERFORM setval('plain', v); END $$"
}

// turnLocks takes the locks for which the statements of turnEnds wait.
const turnLocks = "BEGIN; SELECT pg_advisory_xact_lock(1); UPDATE items SET n = 1; ALTER SEQUENCE second RESTART"

// turnEnds lists the statements that end a turn.
var turnEnds = []string{
	"PERFORM pg_sleep(10)",
	"PERFORM pg_advisory_xact_lock(1)",
	"UPDATE items SET n = 2",
	"LOCK TABLE items",
	"PERFORM nextval('second')",
	"RETURN",
	"RAISE 'failure'",
}

// TestTurnsEndEarly checks that a plain nextval does not wait for the timer of a turn whose holder sleeps, waits for a
// lock, or has ended its statement. It does wait for a holder that is only slow.
func TestTurnsEndEarly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := &cluster{t: t}
		defer c.stop()

		c.startIdle(false /* archived */)
		other := c.connectTo(c.members[0])
		defer other.conn.Close(context.Background())

		run := func(sql string) error {
			_, err := other.query(sql)
			return err
		}
		nextval := func() error { return run("SELECT nextval('plain')") }
		c.must(run("INSERT INTO items VALUES (0, 0)"))

		for _, m := range c.members[:2] {
			holder := c.connectTo(m)
			finished := make(chan struct{})
			start := func(between string) {
				go func() {
					_, _ = holder.query(turnHolder(between)) // One of the statements fails on purpose.
					finished <- struct{}{}
				}()
				synctest.Wait()
			}

			for _, between := range turnEnds {
				c.must(run(turnLocks))
				start(between)
				c.expectNoWait("node "+m.name+": nextval during "+between, nextval)
				c.must(run("ROLLBACK"))
				<-finished
			}

			holder.gate.arm(true)
			holder.gate.allow(0)
			start("NULL")
			holder.gate.runTo(t, "the end of Turn")

			began := time.Now()
			c.must(nextval())
			if waited := time.Since(began); waited == 0 || waited > allocator.MaxTurn {
				t.Errorf("node %s: nextval waited for %v during the turn of a slow statement", m.name, waited)
			}

			holder.gate.allow(unlimited)
			<-finished
			c.must(holder.conn.Close(context.Background()))
		}
	})
}

// runTo lets a paused session continue until it reaches a call.
func (g *gate) runTo(t *testing.T, call string) {
	for at, _ := g.state(); at != call; at, _ = g.state() {
		if at == "" {
			t.Fatalf("the session has not reached %s", call)
		}
		g.allow(0)
		synctest.Wait()
	}
}
