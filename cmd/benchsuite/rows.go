package main

import (
	"fmt"
	"slices"
	"strconv"
)

const (
	rowClients = 32
	workUnit   = "transactions/s"
)

// rowLoad is a workload of transactions that change rows.
type rowLoad struct {
	bench, row string
	tables     string // Tables that are recreated for each measurement.
	setup      string
	script     string // The pgbench script.
	// done is a query that counts the completed work in the tables, and returns NULL if they are inconsistent. The
	// number of transactions would be too high, because it includes workers that found no job.
	done string
}

var rowLoads = []rowLoad{
	{
		bench: "Queue32", row: "jobs/s of a queue of 1,000 (SKIP LOCKED; each job adds one)", tables: "jobs",
		setup: `CREATE TABLE jobs (id bigserial PRIMARY KEY, generation int);
			INSERT INTO jobs (generation) SELECT 0 FROM generate_series(1, 1000)`,
		script: `BEGIN;
			WITH job AS (DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 1) RETURNING generation)
				INSERT INTO jobs (generation) SELECT generation + 1 FROM job;
			COMMIT;`,
		done: "SELECT CASE count(*) WHEN 1000 THEN sum(generation) END FROM jobs",
	},
	{
		bench: "Gapless32", row: "numbers/s of a gapless counter (UPDATE … RETURNING, INSERT)", tables: "counter, invoices",
		setup: `CREATE TABLE counter (id int PRIMARY KEY, n bigint); INSERT INTO counter VALUES (1, 0);
			CREATE TABLE invoices (n bigint PRIMARY KEY)`,
		script: `BEGIN;
			UPDATE counter SET n = n + 1 WHERE id = 1 RETURNING n \gset
			INSERT INTO invoices VALUES (:n);
			COMMIT;`,
		done: "SELECT CASE count(*) WHEN max(n) THEN count(*) END FROM invoices",
	},
	{
		bench: "OwnRows32", row: "updates/s of different rows of one table (BEGIN, UPDATE, COMMIT)", tables: "accounts",
		setup: "CREATE TABLE accounts (id int PRIMARY KEY, n bigint); INSERT INTO accounts SELECT generate_series(0, 999), 0",
		script: `BEGIN;
			UPDATE accounts SET n = n + 1 WHERE id = :client_id;
			COMMIT;`,
		done: "SELECT sum(n) FROM accounts",
	},
}

// rowLocks measures common uses of row locks, such as a job queue.
func (s *suite) rowLocks() error {
	servers, err := s.withRowLocks()
	if err != nil {
		return err
	}
	for _, l := range rowLoads {
		m, err := s.turns(l.bench, servers, func(v *server) (map[string]float64, error) {
			return s.changeRows(v, l)
		})
		if err != nil {
			return fmt.Errorf("%s: %w", l.bench, err)
		}
		s.compare(m, fmt.Sprintf("%s, %d clients", l.row, rowClients), workUnit)
	}
	return nil
}

// withRowLocks returns the servers to compare. It omits the earlier build of seqd if that build lacks row locks.
func (s *suite) withRowLocks() ([]*server, error) {
	servers, err := s.start([]string{seqdDisk, before, postgres})
	return slices.DeleteFunc(servers, func(v *server) bool {
		const probe = "BEGIN; CREATE TABLE probe (i int); INSERT INTO probe VALUES (1); SELECT i FROM probe FOR UPDATE SKIP LOCKED; ROLLBACK"
		lacks := v.name == before && execute(v.dsn(), probe) != nil
		if lacks {
			s.notes = append(s.notes, "The build `before` does not support row locks, so it is omitted from the benchmarks that need them.")
		}
		return lacks
	}), err
}

// changeRows runs one measurement of a workload.
func (s *suite) changeRows(v *server, l rowLoad) (map[string]float64, error) {
	if err := execute(v.dsn(), l.setup); err != nil {
		return nil, err
	}
	run, err := s.runPgbench(v, rowClients, "prepared", l.script)
	if err != nil {
		return nil, err
	}
	answer, err := ask(v.dsn(), l.done)
	if err != nil {
		return nil, err
	}
	done, err := strconv.ParseFloat(answer, 64)
	if err != nil || done == 0 || done > run.transactions {
		return nil, fmt.Errorf("the tables are inconsistent after %g transactions: %s returned %q", run.transactions, l.done, answer)
	}
	return map[string]float64{workUnit: done / run.seconds}, execute(v.dsn(), "DROP TABLE "+l.tables)
}
