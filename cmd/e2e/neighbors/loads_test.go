package neighbors

import (
	"fmt"
	"strings"
	"sync"

	"seqd/cmd/e2e/harness/sqltest"
)

// load is the work of the role "careless", which owns the sequence c.
type load struct {
	name    string
	flags   []string
	prepare func(*neighbor) // Runs before the other role's calls begin. It can be nil.
	step    func(*neighbor) // Runs beside the calls.
	steps   int
}

var loads = []load{
	{
		name:    "imports and deletes 200,000 keys",
		prepare: (*neighbor).callOwnKey,
		step: func(n *neighbor) {
			n.conn.Exec("INSERT INTO sequence_keys SELECT 'c', '2025/' || i, 5 FROM generate_series(1, 200000) i")
			n.conn.Exec("DELETE FROM sequence_keys WHERE sequence = 'c'::regclass AND key LIKE '2025/%'")
		},
		steps: 1,
	},
	{
		name: "imports request IDs in random order",
		prepare: func(n *neighbor) {
			n.conn.Exec(`INSERT INTO sequence_requests
				SELECT 'c', 'k', 'old' || i, 1000000000 + i FROM generate_series(1, 200000) i`)
			n.callOwnKey()
		},
		step:  (*neighbor).importRequests,
		steps: 20,
	},
	{
		name:  "fills the key memory",
		flags: []string{"--key-memory", "32MiB"},
		step:  (*neighbor).fillKeys,
		steps: 20,
	},
	{
		name:  "fills the audit",
		flags: []string{"--catalog-memory", "1MiB"},
		prepare: func(n *neighbor) {
			for i := range audited {
				n.conn.Exec(fmt.Sprintf("CREATE SEQUENCE a%d WITH (audit = blocks)", i))
			}
		},
		step:  (*neighbor).callAudited,
		steps: 500,
	},
	{
		name: "leaves a dump's setval uncommitted",
		prepare: func(n *neighbor) {
			n.conn.Exec("BEGIN")
			n.conn.Exec("SELECT pg_catalog.setval('careless.c', 5, true);")
		},
	},
	{
		name:    "has 9,000 leases",
		prepare: (*neighbor).leakLeases,
		step: func(n *neighbor) {
			n.conn.Exec("SELECT seqd.release('leaked', number, token) FROM seqd.lease('leaked', '1 day')")
		},
		steps: 20,
	},
	{
		name:  "leaks connections",
		flags: []string{"--max-connections", "100"},
		step:  (*neighbor).leakConnections,
		steps: 20,
	},
}

func (n *neighbor) leakConnections() {
	n.repeatUntil("53300", func() error {
		_, err := sqltest.TryConnect(n.t, n.dsn)
		return err
	})
}

// callOwnKey starts the role's own application, whose calls share log entries with those of the other role.
func (n *neighbor) callOwnKey() {
	conn := sqltest.Connect(n.t, n.dsn)
	n.background.Go(func() {
		for pause(n.ctx) {
			_ = conn.TryExec("SELECT nextval('c', '2026')") // Only the other role's calls must succeed.
		}
	})
}

func (n *neighbor) importRequests() {
	n.count++
	first := n.count * 7919 % 100003 * 100
	n.conn.Exec(fmt.Sprintf("INSERT INTO sequence_requests SELECT 'c', 'k', 'new' || i, i FROM generate_series(%d, %d) i",
		first, first+99))
}

// fillKeys creates keys until they are rejected.
func (n *neighbor) fillKeys() {
	for _, size := range []int{2000, 10, 1} {
		sql := fmt.Sprintf(`SELECT cardinality(nextvals('c',
			ARRAY(SELECT repeat('x', 150) || gen_random_uuid() FROM generate_series(1, %d))))`, size)
		n.repeatUntil("53200", func() error { return n.conn.TryExec(sql) })
	}
}

const audited = 16

// callAudited alternates between two sessions, so that their records cannot be merged.
func (n *neighbor) callAudited() {
	if n.second == nil {
		n.second = sqltest.Connect(n.t, n.dsn+"&application_name=second")
	}

	var calls []string
	for i := range audited {
		calls = append(calls, fmt.Sprintf("nextval('a%d')", i))
	}

	n.conn.Exec("SELECT " + strings.Join(calls, ", "))
	n.conn, n.second = n.second, n.conn
}

func (n *neighbor) leakLeases() {
	var sessions sync.WaitGroup
	for range 90 {
		conn := sqltest.Connect(n.t, n.dsn)
		sessions.Go(func() {
			conn.WantCode(`SELECT count(l)
				FROM generate_series(1, 100) i, seqd.lease('leaked' || left('', i), '1 day') l`, "")
		})
	}

	sessions.Wait()
}
