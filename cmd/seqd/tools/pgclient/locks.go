package pgclient

import (
	"context"
	"fmt"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgsql"
)

// Blocker is a transaction for which ALTER SEQUENCE would have to wait.
type Blocker struct {
	PID         int    // server process; 0 for a prepared transaction
	Transaction string // virtual transaction ID, which tells one transaction of a session from the next
	Role        string
	Application string        // application_name
	Age         time.Duration // time since the transaction began or was prepared; 0 if the current role cannot see it
	Prepared    string        // identifier of a prepared transaction, as given to PREPARE TRANSACTION
}

// String describes b in one printable line, such as `process 4711 (role app, application "psql", transaction
// open for 5m0s)`.
func (b Blocker) String() string {
	name := fmt.Sprintf("process %d", b.PID)
	if b.PID == 0 {
		name = "a prepared transaction"
		if b.Prepared != "" {
			name = "prepared transaction " + pgsql.Literal(b.Prepared).String()
		}
	}

	var details []string
	if b.Role != "" {
		details = append(details, "role "+pgsql.Identifier(b.Role).String())
	}
	if b.Application != "" {
		details = append(details, `application "`+pgsql.Printable(b.Application)+`"`)
	}
	if b.Age >= time.Second {
		details = append(details, "transaction open for "+b.Age.Round(time.Second).String())
	}
	if len(details) == 0 {
		return name
	}

	return name + " (" + strings.Join(details, ", ") + ")"
}

// Blockers returns, by sequence OID, the other transactions that hold a lock that conflicts with ALTER SEQUENCE.
// The oldest comes first. Every open transaction that has called nextval holds such a lock.
func (c *Conn) Blockers(ctx context.Context) (map[uint32][]Blocker, error) {
	return c.holders(ctx,
		"l.relation IN (SELECT seqrelid FROM pg_sequence) AND l.mode NOT IN ('AccessShareLock', 'RowShareLock')")
}

// LockHolders returns the other transactions that hold any lock on one of the relations. A statement that needs an
// ACCESS EXCLUSIVE lock, such as ALTER TABLE, has to wait for all of them.
func (c *Conn) LockHolders(ctx context.Context, relations []uint32) (all []Blocker, err error) {
	byRelation, err := c.holders(ctx, pgsql.Format("l.relation = ANY (%s)", relations))
	for _, oid := range relations {
		all = append(all, byRelation[oid]...)
	}
	return all, err
}

// holders returns, by relation OID, the other transactions that hold a matching lock. The argument condition is an
// SQL expression, in which "l" is a row of pg_locks.
func (c *Conn) holders(ctx context.Context, condition pgsql.Text) (map[uint32][]Blocker, error) {
	blockers := map[uint32][]Blocker{}
	var relation uint32
	var b Blocker
	var seconds float64

	err := c.Each(ctx, `
WITH locks AS MATERIALIZED (SELECT * FROM pg_locks WHERE granted),
prepared AS (
  SELECT l.virtualtransaction, p.gid, p.owner, p.prepared
  FROM locks l JOIN pg_prepared_xacts p ON p.transaction = l.transactionid WHERE l.pid IS NULL)
SELECT DISTINCT l.relation, coalesce(l.pid, 0), coalesce(l.virtualtransaction, ''), coalesce(a.usename::text, p.owner::text, ''),
  coalesce(a.application_name, ''), coalesce(p.gid, ''),
  coalesce(extract(epoch FROM now() - coalesce(a.xact_start, p.prepared)), 0)::float8 AS age
FROM locks l
LEFT JOIN pg_stat_activity a ON a.pid = l.pid
LEFT JOIN prepared p ON l.pid IS NULL AND p.virtualtransaction = l.virtualtransaction
WHERE l.locktype = 'relation' AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
AND `+condition+` AND l.mode <> 'SIReadLock' AND l.pid IS DISTINCT FROM pg_backend_pid()
ORDER BY age DESC, 2`,
		[]any{&relation, &b.PID, &b.Transaction, &b.Role, &b.Application, &b.Prepared, &seconds}, func() {
			b.Age = max(time.Duration(seconds*float64(time.Second)), 0)
			blockers[relation] = append(blockers[relation], b)
		})

	return blockers, err
}
