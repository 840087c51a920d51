package interleave

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"
)

// This file copies a database while sessions insert rows into it. The race is inside the leader, where no gate can
// pause a session, so the entries take random times to reach the Raft log instead.

// jitter delays proposals. The zero value delays nothing.
type jitter struct {
	mu     sync.Mutex
	random *rand.Rand
}

const maxJitter = 4 * time.Millisecond

// use sets the source of the delays, or ends them if it is nil.
func (j *jitter) use(random *rand.Rand) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.random = random
}

func (j *jitter) delay() {
	var d time.Duration

	j.mu.Lock()
	if j.random != nil {
		d = time.Duration(j.random.Int64N(int64(maxJitter)))
	}
	j.mu.Unlock()

	time.Sleep(d)
}

// insertions lists ways to store IDs of the sequence s in the table t.
var insertions = []string{
	"INSERT INTO t DEFAULT VALUES",
	"INSERT INTO t DEFAULT VALUES",
	"INSERT INTO t SELECT FROM generate_series(1, 50)",
	"INSERT INTO t VALUES (setval('s', nextval('s') + 1000))",
	"ALTER SEQUENCE s NO CYCLE; INSERT INTO t DEFAULT VALUES",
}

// copyTemplate checks that the sequence of each copy continues after the rows of that copy.
//
// It must run before any sequence is audited. Audit records are proposed under a mutex, and virtual time stands still
// while a goroutine waits for one, so a delay would never end.
func (r *run) copyTemplate() {
	if r.profile.hold {
		return // The sequence of each copy would be held.
	}

	r.queryOnce("postgres", "CREATE DATABASE live")
	r.queryOnce("live", "CREATE SEQUENCE s "+pick(r, "", "", "CACHE 5", "WITH (order = node)")+
		"; CREATE TABLE t (id bigint DEFAULT nextval('s'))")
	r.queryOnce("live", insertions[0])

	r.jitter.use(rand.New(rand.NewPCG(r.random.Uint64(), 0)))
	defer r.jitter.use(nil)

	for i := range 3 {
		name := fmt.Sprint("copy", i)
		if !r.copyBesideWriter(name) {
			continue
		}

		row := r.queryOnce(name, "SELECT max(id), nextval('s') FROM t")[0]
		stored, _ := strconv.ParseInt(row[0], 10, 64)

		next, _ := strconv.ParseInt(row[1], 10, 64)
		if next <= stored {
			r.violate(nil, "copy behind its rows", "%s has rows up to ID %d, but its sequence returned %d",
				name, stored, next)
		}

		r.succeeded["copy of a template"]++
	}
}

// copyBesideWriter reports whether the copy was made. The writer connects after the statement has checked for sessions.
func (r *run) copyBesideWriter(name string) (copied bool) {
	var sessions sync.WaitGroup
	send := func(c *client, sql string, result *error) {
		r.note(c, nil, "in %s: %s", c.database, sql)
		sessions.Go(func() {
			_, *result = c.query(sql)
			_ = c.conn.Close(context.Background()) // Closing a pipe cannot fail.
		})
	}

	var copyErr, insertErr error
	send(r.visit("postgres"), "CREATE DATABASE "+name+" TEMPLATE live", &copyErr)
	time.Sleep(time.Duration(r.random.Int64N(int64(maxJitter / 4))))
	send(r.visit("live"), pick(r, insertions...), &insertErr)
	sessions.Wait()

	r.must(insertErr)
	if (&request{err: copyErr}).code() != "55006" {
		r.must(copyErr)
	}

	return copyErr == nil
}

// visit opens a session that the scheduler does not control, on a random node.
func (r *run) visit(database string) *client {
	c := &client{member: pick(r, r.members...), database: database}
	r.must(c.connect())
	return c
}

// queryOnce runs SQL in a session of its own, and returns the rows of the last statement.
func (r *run) queryOnce(database, sql string) [][]string {
	c := r.visit(database)
	r.note(c, nil, "in %s: %s", database, sql)

	results, err := c.query(sql)
	r.must(err)
	r.must(c.conn.Close(context.Background()))
	return results[len(results)-1]
}
