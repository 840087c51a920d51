package pgstore

import (
	"context"
	"errors"
	"fmt"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
)

// Append implements archive.Store. With the zero Link, it creates the table if necessary. After archive.ErrConflict,
// the row was not stored. After any other error, it may have been.
func (s *Store) Append(ctx context.Context, at archive.Place, previous archive.Link, row archive.Row) (err error) {
	if row.Number != previous.Number+1 {
		return fmt.Errorf("archive record %d cannot follow record %d", row.Number, previous.Number)
	}

	c := s.idle.takeForAppend(at.Server)
	if c == nil {
		c, err = s.source.open(ctx, at.Server)
		if err != nil {
			return err
		}
	}

	stored, err := c.append(ctx, at.Origin, previous, row)
	if err == nil && !stored {
		err = archive.ErrConflict
	}

	c.appends = true
	s.idle.put(at.Server, c, err)
	return err
}

// append inserts row, relying first on what the connection knows about the table. If that stores nothing, it locates
// the table again, creates it for a first row, and retries if the table has changed. It returns false without an error
// for a conflict: the server has another origin, or previous is not the newest row.
func (c *conn) append(
	ctx context.Context, origin attachment.Origin, previous archive.Link, row archive.Row,
) (stored bool, err error) {
	for {
		tried := c.table
		writable := tried.exists() && tried.unwritable() == nil
		if writable && !tried.origin.Differs(origin) {
			stored, err = c.insert(ctx, previous, row)
			if stored || err != nil {
				return stored, err
			}
		}

		if err := c.locate(ctx); err != nil {
			return false, err
		}
		if err := c.table.unwritable(); err != nil {
			return false, err
		}
		if c.table.origin.Differs(origin) {
			return false, nil
		}

		if !c.table.exists() && previous == (archive.Link{}) {
			if err := c.create(ctx); err != nil {
				return false, err
			}
		}

		if c.table == tried {
			return false, nil
		}
	}
}

// insert stores row if previous is the newest row and the table is still durable. Otherwise it returns false without an
// error. After an error, the row may have been stored, as when a standby has not confirmed the commit.
//
// Making a table unlogged or replacing it changes its file node, which is cheaper to check than pg_class.
func (c *conn) insert(ctx context.Context, previous archive.Link, row archive.Row) (stored bool, err error) {
	origin := `$6`
	// A pooler can switch servers at any time. On a direct connection, checking the origin would only make the insert
	// cost a tenth more.
	if c.pooled() {
		origin = c.origin
	}

	durable := `current_setting('fsync') = 'on' ` +
		`AND pg_relation_filenode($4::text::regclass)::int8 = $5 AND $6::text = ` + origin
	name := c.table.name
	if row.Data == nil {
		row.Data = []byte{}
	}

	insert := statement{
		sql: `INSERT INTO ` + name + ` (number, checksum, written, data) SELECT $1, $2, now(), $3`,
		args: [][]byte{
			encodeInt(row.Number),       // $1
			row.Checksum[:],             // $2
			row.Data,                    // $3
			[]byte(name),                // $4
			encodeInt(c.table.fileNode), // $5
			[]byte(c.table.history),     // $6
		},
		affected: &stored,
	}

	// The primary key rejects a second successor only until the first is pruned. The locks keep Prune from
	// committing between the check and the insertion.
	if previous == (archive.Link{}) {
		insert.sql += ` WHERE NOT EXISTS (SELECT FROM ` + name + `) AND ` + durable
		err = c.transact(ctx, appendSettings, statement{sql: `LOCK ` + name + ` IN SHARE ROW EXCLUSIVE MODE`}, insert)
	} else {
		insert.sql += ` FROM (SELECT number, checksum FROM ` + name + ` ORDER BY number DESC LIMIT 1 FOR KEY SHARE) tip
			WHERE number = $7 AND checksum = $8 AND ` + durable
		insert.args = append(insert.args, encodeInt(previous.Number), previous.Checksum[:])
		err = c.transact(ctx, appendSettings, insert)
	}

	code := sqlstate.CodeOf(err)
	switch {
	case code == sqlstate.UniqueViolation || code == sqlstate.UndefinedTable:
		return false, nil
	case errors.Is(err, context.DeadlineExceeded):
		return false, sqlstate.From(err).WithHint("Check the network, the server's load and its synchronous standbys.")
	case err != nil:
		return false, err
	case c.unsynced != "":
		return false, sqlstate.Errorf(sqlstate.IOError, "PostgreSQL committed with a warning: %s", c.unsynced).
			WithHint("Check the server's log and its synchronous standbys.")
	}

	return stored, nil
}
