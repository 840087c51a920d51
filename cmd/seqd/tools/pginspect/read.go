package pginspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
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
	relations map[uint32]*relation // all tables and partitions
	tables    map[uint32]*Table    // the tables with a column that belongs to a sequence
	domains   map[uint32]domain
}

// Read reads the sequences of a database, their positions and the columns that use them.
func Read(ctx context.Context, conn *Conn) (*Database, error) {
	r := &reader{
		conn: conn, db: &Database{Name: conn.conn.Config().Database, Server: where(conn.conn.Config())},
		sequences: map[uint32]*Sequence{}, tables: map[uint32]*Table{},
		relations: map[uint32]*relation{}, domains: map[uint32]domain{},
	}
	if err := conn.QueryRow(ctx, "SELECT current_database(), current_setting('server_version'), pg_is_in_recovery()").
		Scan(&r.db.Name, &r.db.Version, &r.db.Standby); err != nil {
		return nil, err
	}
	if err := r.readSequences(ctx); err != nil {
		return nil, fmt.Errorf("cannot read the sequences: %w", err)
	}
	for _, read := range []func(context.Context) error{r.readRelations, r.readDomains, r.readColumns, r.readReferences, r.readIndexes, r.readSizes} {
		if err := read(ctx); err != nil { // These are required: a sequence cannot be checked without its columns.
			return nil, fmt.Errorf("cannot read the columns that use the sequences: %w", err)
		}
	}
	for _, part := range []struct {
		what string
		read func(context.Context) error
	}{
		{"owners", r.readOwners},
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

// Reason formats err as printable text for users. For a server error it returns the message and the SQLSTATE.
func Reason(err error) string {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return "the server closed the connection"
	}
	if pg := (*pgconn.PgError)(nil); errors.As(err, &pg) {
		return fmt.Sprintf("%s (SQLSTATE %s)", Printable(pg.Message), Printable(pg.Code))
	}
	return Printable(err.Error())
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
SELECT c.oid, n.nspname, c.relname, s.seqtypid, s.seqstart, s.seqincrement, s.seqmin, s.seqmax, s.seqcache, s.seqcycle,
  c.relpersistence = 'u', pg_has_role(c.relowner, 'USAGE')
FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid
JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relpersistence <> 't' ORDER BY n.nspname, c.relname`,
		[]any{&s.OID, &s.Schema, &s.Name, &kind, &s.Start, &s.Increment, &s.Min, &s.Max, &s.Cache, &s.Cycle, &s.Unlogged, &s.Alterable}, func() {
			found := s
			found.Type = builtinTypes[kind]
			r.sequences[s.OID] = &found
			r.db.Sequences = append(r.db.Sequences, &found)
		})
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
		for rel := r.relations[table]; rel != nil; rel = rel.parent {
			if t := r.tables[rel.oid]; t != nil {
				t.PerSecond += float64(inserts) / seconds
			}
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
