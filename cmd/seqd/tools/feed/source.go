package feed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pginspect"
)

// source is a connection to seqd. For seqd feed, seqd stores three things:
//   - the counters, which are the sequences from which blocks of values are allocated
//   - the aliases of the counters
//   - a record of the latest block of each target sequence
type source struct {
	dsn  string
	conn *pginspect.Conn
}

// createTables is the SQL that creates the tables of seqd feed in seqd.
//
// The table seqd_feed.blocks records the latest block of values of each target sequence. Its column "sequence"
// names the seqd sequence that supplied the block. Its column "server" identifies the target sequence; see
// member.holder. In version 1 of the format, that column did not include the sequence's OID.
//
// The table seqd_feed.aliases maps the new name of a renamed sequence to its seqd sequence. An alias never refers
// to another alias.
//
// The table seqd_feed.shards lists the databases that were detached with seqd return --shard.
const createTables = `
CREATE SCHEMA IF NOT EXISTS seqd_feed;
CREATE TABLE IF NOT EXISTS seqd_feed.blocks (
  sequence text, server text, first bigint NOT NULL, last bigint NOT NULL, floor bigint NOT NULL,
  taken timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (sequence, server));
CREATE TABLE IF NOT EXISTS seqd_feed.aliases (name text PRIMARY KEY, sequence text NOT NULL);
CREATE TABLE IF NOT EXISTS seqd_feed.shards (
  sequence text, number bigint, shards bigint NOT NULL, database text NOT NULL, PRIMARY KEY (sequence, number))`

// record is a row of seqd_feed.blocks.
type record struct {
	counter, holder string
	block           pginspect.Block
	floor           int64 // A value, not a forward coordinate.
	aging           bool  // Whether the record must be renewed so that it does not expire.
}

// belongsTo reports whether the record is for a sequence of db. It is false for records from before the server's
// last restart.
func (r record) belongsTo(db *database) bool {
	return r.holder == db.server || strings.HasPrefix(r.holder, db.server+"/")
}

// sourceState is what one poll has read from seqd.
type sourceState struct {
	counters map[string]*pginspect.Sequence // By quoted, qualified name.
	aliases  map[string]string
	records  []record
	byHolder map[string]record // The most recent record of each target sequence.
	byBlock  map[pginspect.Block][]record
	complete bool // Whether all tables exist.
	expired  bool // Whether any record has expired.
}

func newSourceState() *sourceState {
	return &sourceState{
		counters: map[string]*pginspect.Sequence{}, aliases: map[string]string{},
		byHolder: map[string]record{}, byBlock: map[pginspect.Block][]record{},
	}
}

func (k *sourceState) add(r record) {
	k.records, k.byHolder[r.holder] = append(k.records, r), r
	k.byBlock[r.block] = append(k.byBlock[r.block], r)
}

// resolve returns the name of the seqd sequence that the given name refers to. A name that is not an alias is
// returned unchanged.
func (k *sourceState) resolve(name string) string {
	if counter, ok := k.aliases[name]; ok {
		return counter
	}
	return name
}

func (s *source) connect(ctx context.Context) (err error) {
	if s.conn == nil || s.conn.IsClosed() {
		s.conn, err = pginspect.Connect(ctx, s.dsn)
	}
	return err
}

func (s *source) close() {
	if s.conn != nil {
		s.conn.Close()
	}
}

// A PostgreSQL server gets a new identity at each restart, which makes its rows in seqd_feed.blocks obsolete. Rows
// therefore expire after 30 days. A row that is still in use is renewed after 7 days.
const (
	isAging   = "taken < now() - interval '7 days'"
	isExpired = "taken < now() - interval '30 days'"
)

// read returns the state in seqd. It creates nothing, and treats a missing table as empty.
func (s *source) read(ctx context.Context) (*sourceState, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if err := s.connect(ctx); err != nil {
		return nil, err
	}
	k := newSourceState()
	if err := s.readInto(ctx, k); err != nil {
		return nil, fmt.Errorf("%s: %s", pginspect.Where(s.conn), pginspect.Reason(err))
	}
	return k, nil
}

func (s *source) readInto(ctx context.Context, k *sourceState) error {
	var isSeqd, hasBlocks bool
	if err := s.conn.QueryRow(ctx, `SELECT version() LIKE '%(seqd%', to_regclass('seqd_feed.blocks') IS NOT NULL,
  to_regclass('seqd_feed.shards') IS NOT NULL`).Scan(&isSeqd, &hasBlocks, &k.complete); err != nil {
		return err
	}
	if !isSeqd {
		return errors.New("--from must be a seqd server, but this server is not")
	}
	each := func(exists bool, query string, into []any, row func()) error {
		if !exists {
			return nil
		}
		rows, err := s.conn.Query(ctx, query)
		if err == nil {
			_, err = pgx.ForEachRow(rows, into, func() error { row(); return nil })
		}
		return err
	}
	var r record
	var expired bool
	if err := each(hasBlocks, "SELECT sequence, server, first, last, floor, "+isAging+", "+isExpired+" FROM seqd_feed.blocks ORDER BY taken",
		[]any{&r.counter, &r.holder, &r.block.First, &r.block.Last, &r.floor, &r.aging, &expired},
		func() { k.add(r); k.expired = k.expired || expired }); err != nil {
		return err
	}
	var name, counter string
	if err := each(k.complete, "SELECT name, sequence FROM seqd_feed.aliases", []any{&name, &counter}, func() { k.aliases[name] = counter }); err != nil {
		return err
	}
	db, err := pginspect.ReadSequences(ctx, s.conn)
	if err != nil {
		return err
	}
	for _, c := range db.Sequences {
		if c.Read { // A sequence that cannot be read causes an error later, if it is used.
			k.counters[c.SQL()] = c
		}
	}
	return nil
}

// sourceTimeout limits the duration of a transaction in seqd. It is short because a target's sequence may be locked
// meanwhile, which delays inserts.
const sourceTimeout = 3 * time.Second

// prepare creates the tables if they are missing.
func (s *source) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return s.conn.Transact(ctx, readTimeout, func(tx pginspect.Tx) error {
		_, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock(hashtext('seqd_feed'));"+createTables)
		return err
	})
}

// sourceError is a failure of seqd or of the connection to it, rather than a problem with one sequence.
type sourceError struct{ reason string }

func (e *sourceError) Error() string { return "seqd is unavailable: " + e.reason }

func isSourceError(err error) bool {
	_, ok := errors.AsType[*sourceError](err)
	return ok
}

// update runs f in a transaction that excludes all other feeders. It uses a table lock rather than an advisory
// lock, because seqd grants no advisory locks for several seconds after a failover.
func (s *source) update(ctx context.Context, f func(context.Context, pginspect.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	err := s.conn.Transact(ctx, sourceTimeout*2/3, func(tx pginspect.Tx) error {
		if _, err := tx.Exec(ctx, "LOCK TABLE seqd_feed.blocks IN SHARE ROW EXCLUSIVE MODE"); err != nil {
			return err
		}
		return f(ctx, tx)
	})
	switch {
	case err == nil:
		return nil
	case s.conn.IsClosed() || pginspect.IsLockTimeout(err):
		return &sourceError{pginspect.Reason(err)}
	}
	return errors.New("in seqd: " + pginspect.Reason(err))
}

// link stores the alias l. A sequence named l.from may already exist in seqd. In that case, the sequence l.into is
// first advanced past the values of l.from.
func (s *source) link(ctx context.Context, l link) error {
	return s.update(ctx, func(ctx context.Context, tx pginspect.Tx) error {
		from, err := openCounter(ctx, tx, l.from, l.direction)
		if err != nil {
			return err
		}
		into, err := openCounter(ctx, tx, l.into, l.direction)
		if err != nil || from.name == into.name { // Another feeder has already linked them.
			return err
		}
		if from.exists {
			if err := into.advance(ctx, from.at); err != nil {
				return err
			}
		}
		if _, err := tx.Exec(ctx, "UPDATE seqd_feed.aliases SET sequence = $2 WHERE sequence = $1", from.name, into.name); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, "INSERT INTO seqd_feed.aliases VALUES ($1, $2)", from.name, into.name)
		return err
	})
}

// restore records in seqd the block of values that m already has. It also advances the seqd sequence past that
// block.
func (s *source) restore(ctx context.Context, m *member, floor int64) error {
	return s.update(ctx, func(ctx context.Context, tx pginspect.Tx) error {
		c, err := openCounter(ctx, tx, m.group.counter, m.direction())
		if err != nil {
			return err
		}
		block, recordedFloor, err := c.recorded(ctx, m.holder())
		if err != nil {
			return err
		}
		// Keep the recorded block if it ends no earlier, since another feeder may have allocated it.
		if own := bounds(m.s); block.last < own.last {
			block = own
		}
		if err := c.advance(ctx, block.last); err != nil {
			return err
		}
		return c.record(ctx, m.holder(), block, max(floor, recordedFloor))
	})
}

func (s *source) deleteExpired(ctx context.Context) error {
	return s.update(ctx, func(ctx context.Context, tx pginspect.Tx) error {
		_, err := tx.Exec(ctx, "DELETE FROM seqd_feed.blocks WHERE "+isExpired)
		return err
	})
}

// allocate returns a new block of values for each sequence of the job. It uses one transaction in seqd.
func (s *source) allocate(ctx context.Context, j job) (blocks []span, err error) {
	err = s.update(ctx, func(ctx context.Context, tx pginspect.Tx) error {
		g := j[0].group
		c, err := openCounter(ctx, tx, g.counter, g.direction)
		if err != nil {
			return err
		}
		if j[0].need == needFirst {
			if err := c.unfreeze(ctx, len(j)); err != nil {
				return err
			}
		}
		if err := c.advance(ctx, max(j.after(), g.reached)); err != nil {
			return err
		}
		for _, m := range j {
			block, err := c.blockFor(ctx, m, j.after())
			if err != nil {
				return err
			}
			blocks = append(blocks, block)
		}
		return nil
	})
	return blocks, err
}

// freeze stops the seqd sequence that supplies m from allocating any more values. It also registers the database of
// m as the given shard. It returns the last allocated value as a forward coordinate.
//
// The databases of different shards avoid each other's values only if their sequences have the same increment. The
// first call therefore stores the increment of m in the seqd sequence, and later calls compare with it.
func (s *source) freeze(ctx context.Context, m *member, shard Shard) (last int64, err error) {
	err = s.update(ctx, func(ctx context.Context, tx pginspect.Tx) error {
		c, err := openCounter(ctx, tx, m.key, m.direction())
		if err != nil {
			return err
		}
		if c.frozen() && c.stride != stride(m.s) {
			return fmt.Errorf("this sequence had INCREMENT %d in a database that was already detached with \"seqd return --shard\", "+
				"but has INCREMENT %d in this database; make the increments equal first", c.stride, m.s.Increment)
		}
		if err := c.claim(ctx, shard, m.db.server); err != nil {
			return err
		}
		if err := c.advance(ctx, m.direction().span(m.s.Note.Block).last); err != nil {
			return err
		}
		last = c.at
		return c.setEnd(ctx, c.at, m.s.Increment)
	})
	return last, err
}
