package interleave

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/forward"
	leases "seqd/raftfsm/lease"
	"seqd/raftfsm/peer"
	"seqd/server/audit"
)

const timersSchema = `
	CREATE EXTENSION seqd_keys;
	CREATE SEQUENCE plain;
	CREATE SEQUENCE second;
	CREATE SEQUENCE third;
	CREATE SEQUENCE keyed;
	CREATE SEQUENCE cached CACHE 10;
	CREATE SEQUENCE on_node;
	SECURITY LABEL FOR seqd ON SEQUENCE on_node IS 'order=node';
	CREATE SEQUENCE audited;
	SECURITY LABEL FOR seqd ON SEQUENCE audited IS 'audit=blocks';
	CREATE SEQUENCE timed;
	SECURITY LABEL FOR seqd ON SEQUENCE timed IS 'values=time';
	CREATE SEQUENCE shuffled MAXVALUE 999999999999;
	SECURITY LABEL FOR seqd ON SEQUENCE shuffled IS 'values=shuffled';
	CREATE TABLE items (id serial PRIMARY KEY, n int);
	CREATE DATABASE origin`

// timedCalls are the requests of TestNoCallWaitsForATimer, in the order in which they run.
var timedCalls = []string{
	"SELECT nextval('plain')",
	"SELECT nextval('plain') FROM generate_series(1, 100000)",
	"SELECT nextval('plain'), nextval('second'), nextval('third')",
	"SELECT nextval('cached')",
	"SELECT nextval('on_node') FROM generate_series(1, 1000)",
	"SELECT nextval('audited')",
	"SELECT nextval('timed')",
	"SELECT nextval('shuffled')",
	"SELECT seqd.nextval_range('plain', 1000)",
	"SELECT last_value FROM plain",
	"SELECT last_value FROM pg_sequences",
	"SELECT setval('plain', 5)",
	"SELECT setval('cached', 5)",
	"SELECT setval('on_node', 5)",
	"SELECT setval('audited', 5)",
	"SELECT setval('plain', nextval('plain') + 99)",
	"SELECT setval('plain', (SELECT nextval('plain')) + 99)",
	"SELECT setval('cached', nextval('cached') + 99)",
	"SELECT setval('on_node', GREATEST(last_value, 5)) FROM on_node",
	"SELECT setval('plain', v) FROM nextval('plain') v WHERE v < 0", // The turn ends without a setval.
	"SELECT seqd.advance('plain', nextval('plain') + 1000)",

	"SELECT nextval('keyed', 'a')",
	"SELECT nextval('keyed', 'a', 'request')",
	"SELECT * FROM sequence_keys",
	"DELETE FROM sequence_keys",

	"SELECT seqd.lease('pool', '1 hour')",
	"SELECT seqd.renew(pool, number, token) FROM seqd.leases()",
	"SELECT seqd.release(pool, number, token) FROM seqd.leases()",

	"SELECT pg_advisory_xact_lock(1)",
	"SELECT pg_try_advisory_lock(1)",
	"SELECT pg_advisory_unlock_all()",
	"LISTEN news",
	"NOTIFY news",

	"INSERT INTO items (n) VALUES (1)",
	"SELECT * FROM items",
	"SELECT * FROM items FOR UPDATE",
	"UPDATE items SET n = n + 1",
	"BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE items SET n = n + 1; COMMIT",
	"BEGIN; LOCK TABLE items; ROLLBACK",
	"DELETE FROM items",

	"CREATE SEQUENCE brief",
	"ALTER SEQUENCE brief RESTART",
	"BEGIN; ALTER SEQUENCE cached CACHE 20; ROLLBACK",
	"SECURITY LABEL FOR seqd ON SEQUENCE brief IS 'offline=60s order=node'",
	"SELECT nextval('brief')",
	"SELECT setval('brief', 1)",
	"DROP SEQUENCE brief",
	"SELECT to_regclass('missing')",
	"CREATE DATABASE copy TEMPLATE origin",
	"DROP DATABASE copy",
	"CHECKPOINT",

	"SELECT * FROM seqd.stat_sequences()",
	"SELECT * FROM seqd.who('audited', 1)",
}

// blockedCalls are calls that wait for a lock. The holder's transaction commits on the leader.
var blockedCalls = []struct{ holder, waiter string }{
	{"ALTER SEQUENCE plain RESTART", "SELECT nextval('plain')"},
	{"ALTER SEQUENCE plain RESTART", "SELECT setval('plain', 5)"},
	{"ALTER SEQUENCE cached RESTART", "ALTER SEQUENCE cached RESTART"},
	{"SELECT pg_advisory_xact_lock(1), setval('plain', 5)", "SELECT pg_advisory_xact_lock(1)"},
	{"INSERT INTO items VALUES (0, 0)", "INSERT INTO items VALUES (0, 0) ON CONFLICT DO NOTHING"},
	{"DELETE FROM items", "DELETE FROM items"},
}

// precondition is what happens before each timed call.
type precondition struct {
	name   string
	idle   time.Duration
	leader string // A statement that another session then runs on the leader. A follower learns of its commit late.
}

var preconditions = []precondition{
	{name: "back to back"},
	{name: "after a keyed call", idle: time.Millisecond, leader: "SELECT nextval('keyed', 'b')"},
	{name: "after setval", idle: time.Millisecond, leader: "SELECT setval('plain', 1000000)"},
}

// longIdle is slow to simulate, so only a follower runs it. Its calls also find the leader without a lease.
var longIdle = precondition{name: "after the leases have expired", idle: leases.WarmFor + 2*leases.Duration}

// TestNoCallWaitsForATimer runs every kind of request through the leader and through a follower of an idle cluster.
// The network, the logs and the archive take no time, so the virtual clock advances only if a call waits for a timer.
//
// Two deliberate timers are not on the path of such calls: the pause between the batches of three or more clients
// (gather.Group), and the retries of keyed calls during a large transaction (keyed.PostponeFor).
func TestNoCallWaitsForATimer(t *testing.T) {
	sent := map[forward.Kind]bool{}
	for _, archived := range testskip.Cases(t, []bool{true}, []bool{false, true}) {
		t.Run(fmt.Sprintf("archive=%t", archived), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := &cluster{t: t}
				defer c.stop()

				c.startIdle(archived)

				for _, m := range c.members[:2] {
					for _, before := range preconditions {
						c.timeCalls(m, before)
					}
					c.timeBlockedCalls(m)
					c.timeSessionRequests(m)
				}

				if !testskip.Shortened(t, testskip.MoreCases) {
					c.timeCalls(c.members[1], longIdle)
				}

				for kind := range c.sent.Range {
					sent[kind.(forward.Kind)] = true
				}
			})
		})
	}

	for kind, rule := range forward.Requests {
		background := rule.Name == "return" || rule.Name == "renew tags" // No call waits for these.
		if kind.Stream == peer.StreamRPC && !sent[kind] && !background {
			t.Errorf("no call sends the request %q; add one to timedCalls", rule.Name)
		}
	}
}

// startIdle starts three nodes with timersSchema, and waits until a new leader has nothing left to wait for.
func (c *cluster) startIdle(archived bool) {
	// Time-ordered values need a date after their epoch.
	time.Sleep(time.Until(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)))
	if archived {
		c.archive = memstore.New("archive")
	}

	c.start(3, false)
	time.Sleep(time.Minute)

	for _, m := range c.members {
		m.shared.Audit = audit.Log{Logger: slog.New(slog.DiscardHandler)} // The audit of setval needs another request.
	}

	leader := c.members[0]
	if status := leader.node.ArchiveStatus(); archived && status.State != peer.ArchiveAttached {
		c.t.Fatalf("the cluster has not attached: %+v", status)
	}

	owner := c.connectTo(leader)
	defer owner.conn.Close(context.Background())

	for statement := range strings.SplitSeq(timersSchema, ";") {
		_, err := owner.query(statement)
		c.must(err)
	}
}

func (c *cluster) connectTo(m *member) *client {
	x := &client{member: m, database: "postgres"}
	c.must(x.connect())
	return x
}

// timeCalls logs in to a node and runs timedCalls.
func (c *cluster) timeCalls(m *member, before precondition) {
	neighbor := c.connectTo(c.members[0])
	defer neighbor.conn.Close(context.Background())

	timed := func(what string, call func() error) {
		time.Sleep(before.idle)
		if before.leader != "" {
			_, err := neighbor.query(before.leader)
			c.must(err)
		}
		c.expectNoWait(fmt.Sprintf("node %s, %s: %s", m.name, before.name, what), call)
	}

	caller := &client{member: m, database: "postgres"}
	timed("login", caller.connect)
	defer caller.conn.Close(context.Background())

	for _, sql := range timedCalls {
		timed(sql, func() error {
			_, err := caller.query(sql)
			return err
		})
	}
}

// timeBlockedCalls runs blockedCalls, and times each from the commit of the lock's holder.
func (c *cluster) timeBlockedCalls(m *member) {
	holder := c.connectTo(c.members[0])
	waiter := c.connectTo(m)
	defer holder.conn.Close(context.Background())
	defer waiter.conn.Close(context.Background())

	for _, call := range blockedCalls {
		_, err := holder.query("BEGIN; " + call.holder)
		c.must(err)

		finished := make(chan error, 1)
		go func() {
			_, err := waiter.query(call.waiter)
			finished <- err
		}()

		synctest.Wait()
		if len(finished) > 0 {
			c.t.Fatalf("node %s: %s does not wait for %s: %v", m.name, call.waiter, call.holder, <-finished)
		}

		c.expectNoWait(fmt.Sprintf("node %s, after %s: %s", m.name, call.holder, call.waiter), func() error {
			_, err := holder.query("COMMIT")
			return errors.Join(err, <-finished)
		})
	}
}

// timeSessionRequests sends the requests behind pg_stat_activity, pg_locks and pg_cancel_backend to the third node.
func (c *cluster) timeSessionRequests(m *member) {
	share := func(m *member) *forward.Sessions {
		return m.forward.ShareSessions(func() (list []forward.Member) {
			m.node.EachMember(func(id, addr string) { list = append(list, forward.Member{ID: id, Addr: addr}) })
			return list
		}, fakeSessions{has: m == c.members[2]})
	}

	share(c.members[0])
	share(c.members[1])
	pid := share(c.members[2]).PID(1)
	sessions := share(m)

	c.expectNoWait("node "+m.name+": the sessions of another node", func() error {
		ctx := context.Background()
		if _, listed := sessions.LeaderLocks(ctx); !listed && !m.node.Serving() {
			return errors.New("the leader has not listed its locks")
		}
		if warnings, err := sessions.Activity(ctx, func([]byte) error { return nil }); err != nil || len(warnings) > 0 {
			return fmt.Errorf("the activity is incomplete: %v, %v", warnings, err)
		}

		target, err := sessions.Find(ctx, pid)
		if target == nil {
			return fmt.Errorf("the session was not found: %v", err)
		}

		_, err = target.Signal(false)
		return err
	})
}

// fakeSessions is a node that has either every session or none.
type fakeSessions struct{ has bool }

func (f fakeSessions) Activity() ([]byte, error)               { return nil, nil }
func (f fakeSessions) Find(uint32) (forward.SessionInfo, bool) { return forward.SessionInfo{}, f.has }
func (f fakeSessions) HasKey(uint32, []byte) bool              { return f.has }
func (f fakeSessions) Signal(uint32, int64, bool) bool         { return f.has }

func (c *cluster) expectNoWait(what string, call func() error) {
	began := time.Now()
	if err := call(); err != nil {
		c.t.Errorf("%s: %v", what, err)
	}
	if waited := time.Since(began); waited > 0 {
		c.t.Errorf("%s waited for %v", what, waited)
	}
}
