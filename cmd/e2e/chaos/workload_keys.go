package chaos

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	// sharedKeys is the number of keys that all clients use, with and without request IDs.
	sharedKeys = 3
	// limitExceeded is the error of a call that includes the exhausted key.
	limitExceeded = "2200H"
)

// planKeys adds the clients of counters per key and of idempotent requests.
func (r *round) planKeys() {
	r.setup = append(r.setup, "CREATE EXTENSION seqd_keys", "CREATE SEQUENCE keyed MAXVALUE 1000000",
		"CREATE SEQUENCE requested", "INSERT INTO sequence_keys VALUES ('keyed', 'exhausted', 1000000)")
	r.markerQueries = append(r.markerQueries, "SELECT 'key ' || key || ' ' || last_value FROM sequence_keys")

	for node := range nodes {
		for _, transaction := range []func(*client, func(*txn)){(*client).nextKeyed, (*client).nextRequested} {
			r.background(node, func(c *client) { transaction(c, immediately) })
			r.aimAround(node, transaction)
		}
	}
}

// nextKeyed allocates from one key or from an array of keys. A key that only this call uses is a marker, which
// shows exactly whether the call took effect.
func (c *client) nextKeyed(before func(*txn)) {
	t := c.start("keyed")
	defer t.finish()

	var keys []string
	for i := range pick(c.rand, []int{1, 1, 2, 5}) {
		if c.oneIn(2) {
			keys = append(keys, fill("shared#", c.rand.Int64N(sharedKeys)))
			t.allocations = append(t.allocations, allocation{key: keys[i]})
		} else {
			keys = append(keys, fmt.Sprintf("own%d_%d", t.id, i))
			t.allocations = append(t.allocations, allocation{key: keys[i]})
			t.creates = append(t.creates, "key "+keys[i]+" 1")
		}
	}

	if c.oneIn(10) {
		keys = append(keys, "exhausted")
		t.mustFail = limitExceeded
	}

	sql := "SELECT nextvals('keyed', '{" + strings.Join(keys, ",") + "}'::text[])"
	if len(keys) == 1 {
		sql = "SELECT nextval('keyed', '" + keys[0] + "')"
	}

	before(t)
	if t.decide(sql) {
		answer(t.allocations, strings.Split(strings.Trim(t.last, "{}"), ","))
	}
}

// answer stores the results of a call. A missing or malformed result stays 0, which the checker reports.
func answer(allocations []allocation, results []string) {
	for i := range min(len(allocations), len(results)) {
		allocations[i].n, _ = strconv.ParseInt(results[i], 10, 64)
	}
}

func request(n int64) allocation {
	return allocation{key: fill("tenant#", n%sharedKeys), request: fill("#", n)}
}

// nextRequested sends a new request, or repeats one that another client may still be waiting for.
func (c *client) nextRequested(before func(*txn)) {
	t := c.start("request")
	defer t.finish()

	n := c.r.lastRequest.Load()
	switch {
	case n == 0 || c.oneIn(2):
		n = c.r.lastRequest.Add(1)
	case c.oneIn(2):
		n = 1 + c.rand.Int64N(n)
	}

	a := request(n)
	t.allocations = []allocation{a}
	before(t)

	if t.decide(fmt.Sprintf("SELECT nextval('requested', '%s', '%s')", a.key, a.request)) {
		answer(t.allocations, []string{t.last})
	}
}

// repeatRequests repeats every request of the round. Afterward no request is unanswered, so the checker accepts no
// gap in their values.
func (r *round) repeatRequests() error {
	o := &op{
		id:       r.lastID.Add(1),
		workload: "repeat all requests",
		node:     r.number % nodes,
		start:    r.now(),
		outcome:  unknown,
	}
	defer r.add(o)

	for n := range r.lastRequest.Load() {
		o.allocations = append(o.allocations, request(n+1))
	}

	sql := fmt.Sprintf("SELECT nextval('requested', 'tenant' || n %% %d, n::text) FROM generate_series(1, %d) n",
		sharedKeys, len(o.allocations))
	results, err := r.query(o.node, r.database, sql)
	o.end = r.now()
	if err == nil {
		o.outcome, o.steps = committed, []step{{
			sql:    sql,
			start:  o.start,
			end:    o.end,
			result: strings.Join(results, " "),
		}}
		answer(o.allocations, results)
	}

	return err
}
