package main

import (
	"fmt"
	"strconv"
	"time"

	"seqd/cmd/benchsuite/load"
)

const rowClients = 32

// rowLoad is a workload of transactions that change rows.
type rowLoad struct {
	bench, row string
	tables     string // Tables that setup creates.
	setup      string
	calls      workload
	// done is a query that counts the completed work in the tables, and returns NULL if they are inconsistent. The
	// number of transactions would be too high, because it includes workers that found no job.
	done string
}

var rowLoads = []rowLoad{
	{
		bench: "Queue32", row: "jobs/s of a queue of 1,000 (SKIP LOCKED; each job adds one)", tables: "jobs",
		setup: `CREATE TABLE jobs (id bigserial PRIMARY KEY, generation int);
			INSERT INTO jobs (generation) SELECT 0 FROM generate_series(1, 1000)`,
		calls: transaction(load.Statement{
			SQL: `WITH job AS (DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 1) RETURNING generation)
				INSERT INTO jobs (generation) SELECT generation + 1 FROM job`,
		}),
		done: "SELECT CASE count(*) WHEN 1000 THEN sum(generation) END FROM jobs",
	},
	{
		bench: "Gapless32", row: "numbers/s of a gapless counter (UPDATE … RETURNING, INSERT)",
		tables: "counter, invoices",
		setup: `CREATE TABLE counter (id int PRIMARY KEY, n bigint); INSERT INTO counter VALUES (1, 0);
			CREATE TABLE invoices (n bigint PRIMARY KEY)`,
		calls: transaction(load.Statement{SQL: "UPDATE counter SET n = n + 1 WHERE id = 1 RETURNING n"}, load.Statement{
			SQL:      "INSERT INTO invoices VALUES ($1)",
			Argument: func(b []byte, c load.Call) []byte { return append(b, c.Previous...) },
		}),
		done: "SELECT CASE count(*) WHEN max(n) THEN count(*) END FROM invoices",
	},
	{
		bench: "OwnRows32", row: "updates/s of different rows of one table (BEGIN, UPDATE, COMMIT)", tables: "accounts",
		setup: "CREATE TABLE accounts (id int PRIMARY KEY, n bigint); INSERT INTO accounts SELECT generate_series(0, 999), 0",
		calls: transaction(load.Statement{
			SQL:      "UPDATE accounts SET n = n + 1 WHERE id = $1",
			Argument: func(b []byte, c load.Call) []byte { return strconv.AppendInt(b, int64(c.Client), 10) },
		}),
		done: "SELECT sum(n) FROM accounts",
	},
}

// rowLocks measures common uses of row locks, such as a job queue.
func (s *suite) rowLocks() error {
	servers, err := s.start([]string{seqdDisk, before, postgres})
	if err != nil {
		return err
	}

	for _, l := range rowLoads {
		if s.skips(l.bench) {
			continue
		}
		m, err := s.alternateEvery(longSlice, l.bench, servers, l.open)
		if err != nil {
			return err
		}
		s.compare(m, fmt.Sprintf("%s, %d clients", l.row, rowClients), rateUnit)
	}

	return nil
}

// rowClient runs a rowLoad, and counts the work that the tables show.
type rowClient struct {
	rowLoad
	workers client
	server  *server
	counted int64 // Result of the query done after the previous slice.
}

func (l rowLoad) open(v *server) (client, error) {
	if err := execute(v.dsn(), l.setup); err != nil {
		return nil, err
	}
	workers, err := l.calls.from(rowClients)(v)
	return &rowClient{rowLoad: l, workers: workers, server: v}, err
}

func (c *rowClient) Close() {
	c.workers.Close()
	_ = execute(c.server.dsn(), "DROP TABLE "+c.tables) // No later workload uses these names.
}

func (c *rowClient) Run(d time.Duration, total *load.Tally) error {
	var t load.Tally
	if err := c.workers.Run(d, &t); err != nil {
		return err
	}

	answer, err := ask(c.server.dsn(), c.done)
	if err != nil {
		return err
	}

	done, err := strconv.ParseInt(answer, 10, 64)
	if err != nil || done <= c.counted || done > c.counted+t.Values {
		return fmt.Errorf("the tables are inconsistent after %d more transactions: %s returned %d, and then %q",
			t.Values, c.done, c.counted, answer)
	}

	t.Values = done - c.counted
	c.counted = done
	total.Add(&t)
	if c.server.name == postgres { // Dead rows would otherwise make each slice slower than the one before.
		return execute(c.server.dsn(), "VACUUM "+c.tables)
	}

	return nil
}
