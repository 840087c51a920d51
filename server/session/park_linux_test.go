package session_test

import (
	"fmt"
	"slices"
	"testing"
)

// These tests cover what the rules in nextval_test.go do not: the state of a session while its statement is parked.
// Only the event loop can park a statement, so they need Linux.

// forEachParkedForm runs a test on a warm session, for each form that parks.
func forEachParkedForm(t *testing.T, test func(*cell)) {
	for _, f := range forms {
		if f.has(parks) {
			t.Run(f.name, func(t *testing.T) {
				t.Parallel()
				c := newSeqdCell(t, f, kind{traits: plain})
				c.call(continues)
				test(c)
			})
		}
	}
}

// activity returns the state and the query that pg_stat_activity shows for the caller.
func (c *cell) activity() []string {
	c.t.Helper()
	return c.admin.exec(fmt.Sprint("SELECT state, query FROM pg_stat_activity WHERE pid = ", c.key.ProcessID))
}

func (c *cell) awaitActivity(want ...string) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("pg_stat_activity shows %q", want), func() bool {
		return slices.Equal(c.activity(), want)
	})
}

func TestParkedStatementIsActive(t *testing.T) {
	forEachParkedForm(t, func(c *cell) {
		r := c.hold()
		c.awaitActivity("active", c.form.sql)
		r.answer()
		c.receives(continues)
		c.awaitActivity("idle", c.form.sql)
	})
}

func TestCancelWakesParkedStatement(t *testing.T) {
	forEachParkedForm(t, func(c *cell) {
		c.hold()
		c.awaitActivity("active", c.form.sql)
		c.admin.exec(fmt.Sprintf("SELECT pg_cancel_backend(%d)", c.key.ProcessID))
		c.receives(canceled)
		c.call(continues)
	})
}

func TestTerminateWakesParkedStatement(t *testing.T) {
	forEachParkedForm(t, func(c *cell) {
		c.hold()
		c.awaitActivity("active", c.form.sql)
		c.admin.exec(fmt.Sprintf("SELECT pg_terminate_backend(%d)", c.key.ProcessID))
		if r := c.finish(); r.code != "57P01" || len(r.fields) > 0 {
			c.t.Errorf("got %+v, want 57P01 (admin_shutdown)", r)
		}
		c.awaitActivity()
	})
}

func TestTimeoutWakesParkedStatement(t *testing.T) {
	forEachParkedForm(t, func(c *cell) {
		if !c.form.has(keyed) { // A keyed call takes no lock.
			c.exec("SET lock_timeout = '20ms'")
			c.hold()
			c.receives("55P03") // lock_not_available
		}

		c.exec("RESET lock_timeout")
		c.exec("SET statement_timeout = '20ms'")
		c.hold()
		c.receives(canceled)
	})
}

// TestInputWaitsForParkedStatement checks that messages that arrive while a statement is parked run after it.
func TestInputWaitsForParkedStatement(t *testing.T) {
	forEachParkedForm(t, func(c *cell) {
		r := c.hold()
		c.start(query("SELECT lastval()"))
		c.awaitActivity("active", c.form.sql)
		r.answer()
		c.check("the parked request", c.finishAllBut(1), continues, string(continues))
		if got := c.finish(); !slices.Equal(got.fields, []string{string(c.lastValue())}) {
			c.t.Errorf("lastval(): got %+v, want %d", got, c.last)
		}
	})
}

// TestEarlierResponsesPrecedeParking checks that a parked statement does not delay the responses to earlier requests.
func TestEarlierResponsesPrecedeParking(t *testing.T) {
	forEachParkedForm(t, func(c *cell) {
		r := c.server.hold(c.client, append(query("SELECT 'earlier'"), c.form.request(&c.serial)...))
		if got := c.finishAllBut(1); !r.parks || !slices.Equal(got.fields, []string{"earlier"}) {
			c.t.Errorf("got %+v, parked: %v; want the earlier response while the statement is parked", got, r.parks)
		}
		r.answer()
		c.receives(continues)
	})
}

func TestParkedSessionClosesAfterDisconnect(t *testing.T) {
	forEachParkedForm(t, func(c *cell) {
		r := c.hold()
		if err := c.conn.Close(); err != nil {
			c.t.Fatal(err)
		}
		r.answer()
		c.awaitActivity()
	})
}

// TestShutdownAnswersRunningStatement checks that a shutdown delivers the values that a statement is waiting for, on
// every path.
func TestShutdownAnswersRunningStatement(t *testing.T) {
	for _, f := range forms {
		if !f.has(parks) && f.has(variant) {
			continue
		}

		t.Run(f.name, func(t *testing.T) {
			t.Parallel()

			c := newSeqdCell(t, f, kind{traits: plain})
			c.call(continues)
			idle := connect(t, c.server.Addr())
			r := c.hold()
			c.server.Drain()

			if got := idle.finalError(); got != "57P01" {
				t.Errorf("an idle session got %q, want 57P01 (admin_shutdown)", got)
			}

			r.answer()
			c.receives(continues)
			if got := c.finalError(); got != "57P01" {
				t.Errorf("after its statement, the session got %q, want 57P01 (admin_shutdown)", got)
			}
		})
	}
}

// finalError returns the SQLSTATE of the error that the server sends without a request.
func (c *client) finalError() string {
	c.t.Helper()
	c.awaited++
	return c.finish().code
}
