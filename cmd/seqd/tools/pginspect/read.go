package pginspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// reader accumulates the results of the catalog queries.
type reader struct {
	conn      *Conn
	db        *Database
	sequences map[uint32]*Sequence
	tables    map[uint32]*Table
	roots     map[uint32]uint32 // parent of each partition or inheritance child
	domains   map[uint32]uint32 // base type of each domain
}

// Read reads the sequences of a database, their positions and the columns that use them.
func Read(ctx context.Context, conn *Conn) (*Database, error) {
	r := &reader{
		conn: conn, db: &Database{Name: conn.conn.Config().Database, Server: where(conn.conn.Config())},
		sequences: map[uint32]*Sequence{}, tables: map[uint32]*Table{},
		roots: map[uint32]uint32{}, domains: map[uint32]uint32{},
	}
	if err := conn.QueryRow(ctx, "SELECT current_database(), current_setting('server_version'), pg_is_in_recovery()").
		Scan(&r.db.Name, &r.db.Version, &r.db.Standby); err != nil {
		return nil, err
	}
	if err := r.readSequences(ctx); err != nil {
		return nil, fmt.Errorf("cannot read the sequences: %w", err)
	}
	for _, read := range []func(context.Context) error{r.readRoots, r.readDomains, r.readColumns} {
		if err := read(ctx); err != nil { // These are required: a sequence cannot be checked without its columns.
			return nil, fmt.Errorf("cannot read the columns that use the sequences: %w", err)
		}
	}
	for _, part := range []struct {
		what string
		read func(context.Context) error
	}{
		{"owners", r.readOwners},
		{"indexes", r.readIndexes},
		{"insert statistics", r.readInserts},
		{"comments", r.readComments},
	} {
		if err := part.read(ctx); err != nil {
			if ctx.Err() != nil || conn.IsClosed() {
				return nil, err
			}
			r.db.Unread = append(r.db.Unread, Unread{part.what, Reason(err)})
		}
	}
	if err := r.db.ReadPositions(ctx, conn, r.db.Sequences); err != nil {
		return nil, err
	}
	return r.db, nil
}

// ReadSequences is a cheaper version of Read. It reads the sequences with their positions and comments, but not the
// columns that use them.
func ReadSequences(ctx context.Context, conn *Conn) (*Database, error) {
	r := &reader{conn: conn, db: &Database{Name: conn.conn.Config().Database, Server: Where(conn)}, sequences: map[uint32]*Sequence{}}
	if err := errors.Join(r.readSequences(ctx), r.readComments(ctx)); err != nil {
		return nil, err
	}
	return r.db, r.db.ReadPositions(ctx, conn, r.db.Sequences)
}

// Reason formats err for users. For a server error it returns the message and the SQLSTATE.
func Reason(err error) string {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return "the server closed the connection"
	}
	if pg := (*pgconn.PgError)(nil); errors.As(err, &pg) {
		return fmt.Sprintf("%s (SQLSTATE %s)", pg.Message, pg.Code)
	}
	return err.Error()
}

// IsLockTimeout reports whether err is 55P03 (lock_not_available), after which a retry may succeed.
func IsLockTimeout(err error) bool {
	pg := (*pgconn.PgError)(nil)
	return errors.As(err, &pg) && pg.Code == "55P03"
}

func (r *reader) each(ctx context.Context, sql string, into []any, row func()) error {
	rows, err := r.conn.Query(ctx, sql)
	if err != nil {
		return err
	}
	_, err = pgx.ForEachRow(rows, into, func() error { row(); return nil })
	return err
}

func (r *reader) readSequences(ctx context.Context) error {
	var s Sequence
	var kind uint32
	return r.each(ctx, `
SELECT c.oid, n.nspname, c.relname, s.seqtypid, s.seqstart, s.seqincrement, s.seqmin, s.seqmax, s.seqcache, s.seqcycle
FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid
JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relpersistence <> 't' ORDER BY n.nspname, c.relname`,
		[]any{&s.OID, &s.Schema, &s.Name, &kind, &s.Start, &s.Increment, &s.Min, &s.Max, &s.Cache, &s.Cycle}, func() {
			found := s
			found.Type = r.typeOf(kind)
			r.sequences[s.OID] = &found
			r.db.Sequences = append(r.db.Sequences, &found)
		})
}

// typeOf returns the Type for a type OID, resolving domains. The OIDs of int2, int4, int8 and numeric are the same
// in all PostgreSQL-compatible servers.
func (r *reader) typeOf(oid uint32) Type {
	for range 32 { // Domains can be nested.
		base, domain := r.domains[oid]
		if !domain {
			break
		}
		oid = base
	}
	return map[uint32]Type{21: SmallInt, 23: Integer, 20: BigInt, 1700: Numeric}[oid]
}

func (r *reader) readRoots(ctx context.Context) error {
	var child, parent uint32
	return r.each(ctx, "SELECT inhrelid, inhparent FROM pg_inherits ORDER BY inhrelid, inhseqno DESC",
		[]any{&child, &parent}, func() { r.roots[child] = parent })
}

func (r *reader) readDomains(ctx context.Context) error {
	var domain, base uint32
	return r.each(ctx, "SELECT oid, typbasetype FROM pg_type WHERE typtype = 'd'",
		[]any{&domain, &base}, func() { r.domains[domain] = base })
}

// root returns the topmost ancestor of a partition or inheritance child, or table itself if it has no parent.
// Sequence use and inserts are attributed to the root.
func (r *reader) root(table uint32) uint32 {
	for range len(r.roots) {
		parent, ok := r.roots[table]
		if !ok {
			break
		}
		table = parent
	}
	return table
}

func (r *reader) table(oid uint32) *Table {
	if r.tables[oid] == nil {
		r.tables[oid] = &Table{OID: oid}
	}
	return r.tables[oid]
}

func (r *reader) readOwners(ctx context.Context) error {
	var relation uint32
	var owner string
	var foreign bool
	var users []string
	return r.each(ctx, `
SELECT c.oid, pg_get_userbyid(c.relowner), c.relkind = 'S' AND EXISTS (
  SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e'), ARRAY(
  SELECT CASE WHEN g.grantee = 0 THEN '' ELSE pg_get_userbyid(g.grantee)::text END FROM aclexplode(c.relacl) g
  WHERE c.relkind = 'S' AND g.grantee <> c.relowner AND g.privilege_type IN ('USAGE', 'UPDATE') GROUP BY g.grantee)
FROM pg_class c WHERE c.relkind IN ('S', 'r', 'p', 'f')`, []any{&relation, &owner, &foreign, &users}, func() {
		if t := r.tables[relation]; t != nil {
			t.Owner = Identifier(owner)
		}
		if s := r.sequences[relation]; s != nil {
			s.Owner, s.InExtension = Identifier(owner), foreign
			for _, u := range users {
				if u = Identifier(u); u == Identifier("") {
					u = "PUBLIC"
				}
				s.Users = append(s.Users, u)
			}
		}
	})
}

func (r *reader) readIndexes(ctx context.Context) error {
	var table uint32
	var i Index
	return r.each(ctx, `
SELECT i.indrelid, i.indkey::int2[], i.indisunique, i.indpred IS NOT NULL, m.amname = 'btree'
FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am m ON m.oid = c.relam
WHERE i.indisvalid`,
		[]any{&table, &i.Columns, &i.Unique, &i.Partial, &i.Ordered}, func() {
			if t := r.tables[table]; t != nil && len(i.Columns) > 0 {
				index := i
				index.Columns = slices.Clone(i.Columns)
				t.Indexes = append(t.Indexes, index)
			}
		})
}

// readInserts computes the average insert rate of each table. The rates stay unknown unless the statistics have a
// reset time that is at least minStatsAge ago.
func (r *reader) readInserts(ctx context.Context) error {
	var seconds float64
	err := r.conn.QueryRow(ctx, `
SELECT coalesce(extract(epoch FROM now() - stats_reset), 0)::float8 FROM pg_stat_database
WHERE datname = current_database()`).Scan(&seconds)
	if err != nil || seconds < minStatsAge.Seconds() {
		return err
	}
	var table uint32
	var inserts int64
	return r.each(ctx, "SELECT relid, coalesce(n_tup_ins, 0) FROM pg_stat_all_tables", []any{&table, &inserts}, func() {
		if t := r.tables[r.root(table)]; t != nil {
			t.PerSecond += float64(inserts) / seconds
		}
	})
}

// readComments reads the comments of the sequences, where seqd feed stores its notes.
func (r *reader) readComments(ctx context.Context) error {
	var oid uint32
	var text string
	return r.each(ctx, `
SELECT d.objoid, d.description FROM pg_description d JOIN pg_sequence s ON s.seqrelid = d.objoid
WHERE d.classoid = 'pg_class'::regclass AND d.objsubid = 0`, []any{&oid, &text}, func() {
		if s := r.sequences[oid]; s != nil {
			s.Comment = text
			_, s.Note, _ = SplitComment(text) // seqd feed reports a damaged note
		}
	})
}

// minStatsAge is how long statistics must have been collected before an insert rate is derived from them.
const minStatsAge = time.Hour
