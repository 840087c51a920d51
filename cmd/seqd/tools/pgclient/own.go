package pgclient

import (
	"context"
	"fmt"
	"time"

	"seqd/cmd/seqd/tools/pgsql"
)

// These are the lock modes for UseOwnTables. The modes for writing exclude CREATE TRIGGER.
const (
	toRead       pgsql.Text = "ACCESS SHARE"
	ToWrite      pgsql.Text = "ROW EXCLUSIVE"
	ToWriteAlone pgsql.Text = "SHARE ROW EXCLUSIVE"
)

// addedCodeSQL is a condition that is true if the table c in seqd has anything that can run a user's code. The
// parameter $1 lists the tables that belong together. seqd has no rules, policies or inheritance.
const addedCodeSQL = `EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal)
  OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND (indexprs IS NOT NULL OR indpred IS NOT NULL))
  OR EXISTS (SELECT FROM pg_attrdef WHERE adrelid = c.oid AND pg_get_expr(adbin, adrelid) <> 'now()')
  OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND atttypid::int8 >= 16384)
  OR EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'c'
    OR confrelid = c.oid AND conrelid <> ALL ($1::text[]::regclass[]::oid[]) AND (confdeltype <> 'a' OR confupdtype <> 'a'))`

// UseOwnTables locks tables that seqd feed or the extension seqd_keys has created, and permits statements on them until
// tx ends. Their names are known, so a user may have created them first or changed them. UseOwnTables therefore
// returns an error, whatever the role is, if they can run a user's code. In PostgreSQL, they must also belong to a
// superuser, so their policies are trusted, and row-level security applies for the rest of tx.
func (tx Tx) UseOwnTables(ctx context.Context, mode pgsql.Text, schema string, tables ...string) error {
	var names []pgsql.Text
	var quoted []string
	for _, table := range tables {
		names = append(names, pgsql.Name(schema, table))
		quoted = append(quoted, pgsql.Name(schema, table).String())
	}

	isSeqd, err := tx.conn.serverIsSeqd(ctx, tx)
	if err != nil {
		return err
	}

	lock := pgsql.Format("LOCK TABLE %s IN %s MODE; SET LOCAL row_security = on", pgsql.Join(names, ", "), mode)
	if err := tx.exec(ctx, lock); err != nil {
		return err
	}

	untrusted := "NOT " + isPrivileged("c.relowner")
	why := "is not a table that belongs to a superuser"
	if isSeqd {
		untrusted = addedCodeSQL
		why = "is not a plain table, or has a trigger, constraint, default, domain or index that could run a user's code. Remove that object"
	}

	var oids []uint32
	var oid uint32
	var name, culprit string
	var rejected bool
	if err := tx.Each(ctx, "SELECT c.oid, c.relname, c.relkind <> 'r' OR "+untrusted+
		" FROM pg_class c WHERE c.oid = ANY ($1::text[]::regclass[]::oid[])",
		[]any{&oid, &name, &rejected}, func() {
			oids = append(oids, oid)
			if rejected {
				culprit = name
			}
		}, quoted); err != nil {
		return err
	}

	if culprit != "" {
		return fmt.Errorf("%s %s", pgsql.Name(schema, culprit), why)
	}

	if !isSeqd && mode != toRead { // The privilege TRIGGER is enough to add code that a write runs.
		if culprit, err = userCode(ctx, tx, Write, oids); err != nil {
			return err
		} else if culprit != "" {
			return fmt.Errorf("writing to %s could run %s. Remove the trigger or constraint that uses it",
				pgsql.Join(names, " or "), culprit)
		}
	}

	*tx.guarded = append(*tx.guarded, quoted...)
	return nil
}

// ReadOwnTables runs f in a READ ONLY transaction that can use the tables; see UseOwnTables.
func (c *Conn) ReadOwnTables(
	ctx context.Context, lockTimeout time.Duration, schema string, tables []string, f func(Tx) error,
) error {
	return c.Transact(ctx, lockTimeout, func(tx Tx) error {
		if err := tx.exec(ctx, "SET TRANSACTION READ ONLY"); err != nil {
			return err
		}
		if err := tx.UseOwnTables(ctx, toRead, schema, tables...); err != nil {
			return err
		}
		return f(tx)
	})
}

// UseSequence permits statements on a sequence until tx ends. It fails if the name refers to a view or a table. It
// takes the same lock as nextval, so no other session can alter or replace the sequence.
func (tx Tx) UseSequence(ctx context.Context, schema, name string) error {
	err := tx.exec(ctx, pgsql.Format("SELECT pg_sequence_last_value(%s)", pgsql.Regclass(schema, name)))
	if err != nil {
		return err
	}

	*tx.guarded = append(*tx.guarded, pgsql.Name(schema, name).String())
	return nil
}
