package neighbors

import (
	"fmt"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// load is the work of the role "careless", which owns the sequence c.
type load struct {
	name  string
	flags []string
	// prepare runs before the measurement, and step is repeated during it. Either can be nil.
	prepare, step func(*neighbor)
}

var loads = []load{
	{name: "nothing"},
	{name: "imports and deletes a million keys", prepare: (*neighbor).callOwnKey, step: func(n *neighbor) {
		n.must("INSERT INTO sequence_keys SELECT 'c', '2025/' || i, 5 FROM generate_series(1, 1000000) i")
		n.must("DELETE FROM sequence_keys WHERE sequence = 'c'::regclass AND key LIKE '2025/%'")
	}},
	{name: "imports request IDs in random order", step: (*neighbor).importRequests, prepare: func(n *neighbor) {
		n.must("INSERT INTO sequence_requests SELECT 'c', 'k', 'old' || i, 1000000000 + i FROM generate_series(1, 200000) i")
		n.callOwnKey()
	}},
	{name: "fills the key memory", flags: []string{"--key-memory", "32MiB"}, prepare: (*neighbor).fillKeys, step: (*neighbor).fillKeys},
	{name: "fills the audit", flags: []string{"--catalog-memory", "1MiB"}, step: (*neighbor).callAudited, prepare: func(n *neighbor) {
		for i := range audited {
			n.must(fmt.Sprintf("CREATE SEQUENCE a%d WITH (audit = blocks)", i))
		}
	}},
	{name: "leaves a dump's setval uncommitted", prepare: func(n *neighbor) {
		n.must("BEGIN")
		n.must("SELECT pg_catalog.setval('careless.c', 5, true);")
	}},
	{name: "has 9,000 leases", prepare: (*neighbor).leakLeases, step: func(n *neighbor) {
		n.must("SELECT seqd.release('leaked', number, token) FROM seqd.lease('leaked', '1 day')")
	}},
	{name: "leaks connections", flags: []string{"--max-connections", "100"}, step: func(n *neighbor) {
		if conn, err := pgconn.Connect(n.ctx, n.dsn); err == nil {
			n.b.Cleanup(func() { _ = conn.Close(n.ctx) })
		} else {
			n.expect(err, "53300")
		}
	}},
}

// callOwnKey starts the role's own application, whose calls share log entries with those of the other role.
func (n *neighbor) callOwnKey() {
	conn := connect(n.b, n.dsn)
	n.background.Go(func() {
		for pause(n.ctx) {
			_ = exec(conn, "SELECT nextval('c', '2026')") // Only the other role's calls are measured.
		}
	})
}

func (n *neighbor) importRequests() {
	n.count++
	first := n.count * 7919 % 100003 * 100
	n.must(fmt.Sprintf("INSERT INTO sequence_requests SELECT 'c', 'k', 'new' || i, i FROM generate_series(%d, %d) i", first, first+99))
}

// fillKeys creates keys until they are rejected.
func (n *neighbor) fillKeys() {
	for _, size := range []int{2000, 10, 1} {
		var err error
		for err == nil {
			err = exec(n.conn, fmt.Sprintf("SELECT cardinality(nextvals('c', ARRAY(SELECT repeat('x', 150) || gen_random_uuid() FROM generate_series(1, %d))))", size))
		}
		n.expect(err, "53200")
	}
}

const audited = 16

// callAudited alternates between two sessions, so that their records cannot be merged.
func (n *neighbor) callAudited() {
	if n.second == nil {
		n.second = connect(n.b, n.dsn+"&application_name=second")
	}

	var calls []string
	for i := range audited {
		calls = append(calls, fmt.Sprintf("nextval('a%d')", i))
	}

	n.must("SELECT " + strings.Join(calls, ", "))
	n.conn, n.second = n.second, n.conn
}

func (n *neighbor) leakLeases() {
	var sessions sync.WaitGroup
	for range 90 {
		conn := connect(n.b, n.dsn)
		sessions.Go(func() {
			if err := exec(conn, "SELECT count(l) FROM generate_series(1, 100) i, seqd.lease('leaked' || left('', i), '1 day') l"); err != nil {
				n.b.Error(err)
			}
		})
	}

	sessions.Wait()
}
