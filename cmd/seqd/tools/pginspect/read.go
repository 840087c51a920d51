package pginspect

import (
	"context"
	"fmt"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// reader accumulates the results of the catalog queries.
type reader struct {
	conn      *pgclient.Conn
	db        *Database
	sequences map[uint32]*Sequence
	relations map[uint32]*relation // all tables and partitions
	tables    map[uint32]*Table    // the tables with a column that belongs to a sequence
	domains   map[uint32]domain

	viewColumns []viewColumn // the columns with a default that belong to no table
}

// Read reads the sequences of a database, their positions and the columns that use them.
func Read(ctx context.Context, conn *pgclient.Conn) (*Database, error) {
	for attempt := 1; ; attempt++ {
		db, err := read(ctx, conn)
		if attempt == attempts || !pgclient.HasCode(err, concurrentDrop...) {
			return db, err
		}
	}
}

// concurrentDrop lists the SQLSTATEs with which a catalog function fails if an object is dropped while it runs:
// internal_error (for "cache lookup failed") and undefined_table.
var concurrentDrop = []string{"XX000", "42P01"}

func newReader(conn *pgclient.Conn) *reader {
	return &reader{
		conn:      conn,
		db:        &Database{Name: conn.Database(), Server: pgclient.Where(conn)},
		sequences: map[uint32]*Sequence{},
		tables:    map[uint32]*Table{},
		relations: map[uint32]*relation{},
		domains:   map[uint32]domain{},
	}
}

func read(ctx context.Context, conn *pgclient.Conn) (*Database, error) {
	r := newReader(conn)
	var product string
	err := conn.QueryRow(ctx,
		"SELECT current_database(), current_setting('server_version'), pg_is_in_recovery(), version()").
		Scan(&r.db.Name, &r.db.Version, &r.db.Standby, &product)
	if err != nil {
		return nil, err
	}

	r.db.Version, r.db.IsSeqd = pgsql.Printable(r.db.Version), pgsql.IsSeqd(product)
	if err := r.readSequences(ctx); err != nil {
		return nil, fmt.Errorf("cannot read the sequences: %w", err)
	}
	if err := r.readLabels(ctx); err != nil {
		return nil, fmt.Errorf("cannot read the labels of the sequences: %w", err)
	}

	for _, read := range []func(context.Context) error{r.readRelations, r.readDomains, r.readColumns,
		r.readViewColumns, r.readTrust, r.readReferences, r.readIndexes, r.readSizes} {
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
	} {
		if err := part.read(ctx); err != nil {
			if ctx.Err() != nil || conn.IsClosed() {
				return nil, err
			}
			r.db.Unread = append(r.db.Unread, Unread{part.what, pgclient.Reason(err)})
		}
	}

	if err := r.readAllPositions(ctx); err != nil {
		return nil, err
	}

	return r.db, nil
}

// readSequences reads the definitions and the comments of the sequences. A comment can hold a Note, which must be
// consistent with the sequence's bounds, so one query reads both.
func (r *reader) readSequences(ctx context.Context) error {
	err := r.readDefinitions(ctx, "coalesce(d.description, '')")
	if !pgclient.HasCode(err, "22P05") { // untranslatable_character
		return err
	}

	// A comment contains a character that cannot be converted to UTF-8, as can happen in WIN1252. Read the
	// sequences without comments, and then each comment separately, so that only the affected ones fail.
	r.db.Sequences = nil
	clear(r.sequences)
	if err := r.readDefinitions(ctx, "''"); err != nil {
		return err
	}

	tasks := make([]*task, len(r.db.Sequences))
	for i, s := range r.db.Sequences {
		tasks[i] = &task{
			into: []any{&s.Comment},
			sql: func() pgsql.Text {
				return pgsql.Format("SELECT coalesce(obj_description(%d::oid, 'pg_class'), '')", s.OID)
			},
		}
	}

	err = runTasks(ctx, r.conn, tasks)
	for i, s := range r.db.Sequences {
		_, s.Note, _ = SplitComment(s.Comment)
		s.commentErr = tasks[i].err
	}

	return err
}

// ValuesSQL is an expression for the option "values" of a row of pg_seclabel. It is empty if there is no such option.
// It does not return the secret of a shuffled sequence.
const ValuesSQL = `CASE WHEN label LIKE '%values=time%' THEN 'time' WHEN label LIKE '%values=shuffled%' THEN 'shuffled' ELSE '' END`

// KeyOptionsSQL is a list of two expressions like ValuesSQL, for the options "keys" and "retain".
const KeyOptionsSQL = `coalesce(substring(label, 'keys=([^ ]+)'), ''), coalesce(substring(label, 'retain=([^ ]+)'), '')`

// readLabels sets the label options of the sequences. On PostgreSQL, no label has the provider seqd.
func (r *reader) readLabels(ctx context.Context) error {
	var oid uint32
	var values, keys, retain string
	err := r.conn.Each(ctx, "SELECT objoid, "+ValuesSQL+", "+KeyOptionsSQL+
		" FROM pg_seclabel WHERE provider = 'seqd'", []any{&oid, &values, &keys, &retain}, func() {
		if s := r.sequences[oid]; s != nil {
			s.Values, s.Keys, s.Retain = values, keys, retain
		}
	})
	// insufficient_privilege: only PostgreSQL allows revoking access to a system catalog.
	if pgclient.HasCode(err, "42501") {
		return nil
	}

	return err
}

// readDefinitions reads the sequences. comment is the SQL expression for a sequence's comment.
func (r *reader) readDefinitions(ctx context.Context, comment pgsql.Text) error {
	var s Sequence
	var kind uint32
	return r.conn.Each(ctx, `
SELECT c.oid, n.nspname, c.relname, s.seqtypid, s.seqstart, s.seqincrement, s.seqmin, s.seqmax, s.seqcache, s.seqcycle,
  c.relpersistence = 'u', pg_has_role(c.relowner, 'USAGE'), `+comment+`
FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid JOIN pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_description d ON d.objoid = c.oid AND d.classoid = 'pg_class'::regclass AND d.objsubid = 0
WHERE c.relpersistence <> 't' ORDER BY n.nspname, c.relname`,
		[]any{&s.OID, &s.Schema, &s.Name, &kind, &s.Start, &s.Increment, &s.Min, &s.Max, &s.Cache, &s.Cycle,
			&s.Unlogged, &s.Alterable, &s.Comment}, func() {
			found := s
			found.Type = builtinTypes[kind]
			_, found.Note, _ = SplitComment(s.Comment) // seqd return --from can reconstruct a damaged Note.
			r.sequences[s.OID] = &found
			r.db.Sequences = append(r.db.Sequences, &found)
		})
}

func (r *reader) readOwners(ctx context.Context) error {
	var relation uint32
	var owner string
	var foreign bool
	var users []string

	return r.conn.Each(ctx, `
SELECT c.oid, pg_get_userbyid(c.relowner), c.relkind = 'S' AND c.oid IN (
  SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e'), ARRAY(
  SELECT CASE WHEN g.grantee = 0 THEN '' ELSE pg_get_userbyid(g.grantee)::text END FROM aclexplode(c.relacl) g
  WHERE c.relkind = 'S' AND g.grantee <> c.relowner AND g.privilege_type IN ('USAGE', 'UPDATE') GROUP BY g.grantee)
FROM pg_class c WHERE c.relkind IN ('S', 'r', 'p', 'f')`, []any{&relation, &owner, &foreign, &users}, func() {
		if t := r.tables[relation]; t != nil {
			t.Owner = pgsql.Identifier(owner)
		}

		if s := r.sequences[relation]; s != nil {
			s.Owner = pgsql.Identifier(owner)
			s.InExtension = foreign
			for _, u := range users {
				role := pgsql.Identifier(u)
				if u == "" {
					role = "PUBLIC"
				}
				s.Users = append(s.Users, role)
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

	const sql = "SELECT relid, coalesce(n_tup_ins, 0) FROM pg_stat_all_tables"
	var table uint32
	var inserts int64
	return r.conn.Each(ctx, sql, []any{&table, &inserts}, func() {
		for rel := r.relations[table]; rel != nil; rel = rel.parent {
			if t := r.tables[rel.oid]; t != nil {
				t.Inserts += inserts
				t.PerSecond += float64(inserts) / seconds
			}
		}
	})
}

// minStatsAge is how long statistics must have been collected before an insert rate is derived from them.
const minStatsAge = time.Hour
