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

// source is a connection to seqd, which stores the counters, their aliases and the records of the blocks.
type source struct {
	dsn  string
	conn *pginspect.Conn
}

// createTables creates the tables in seqd.
//
// The table blocks has a record of the latest block of each member. The column sequence is the counter, and server
// is the member's holder (see member.holder). In version 1 of the format, server lacked the sequence's OID. The table
// aliases maps the new name of a renamed sequence to its counter. A counter is never itself an alias. The table shards
// lists the databases that seqd return has detached as shards.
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

// belongsTo reports whether the record is for a sequence of db, since the last start of its server.
func (r record) belongsTo(db *database) bool {
	return r.holder == db.server || strings.HasPrefix(r.holder, db.server+"/")
}

// sourceState is what one poll has read from seqd.
type sourceState struct {
	counters map[string]*pginspect.Sequence // By quoted, qualified name.
	aliases  map[string]string
	records  []record
	byHolder map[string]record // The most recent record of each holder.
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

// resolve returns the name of the counter for a key or a sequence name.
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

// Every restart of a PostgreSQL server leaves obsolete records, so records expire. A poll renews those that are
// still in use long before that.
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
		if c.Read { // An unreadable counter causes an error when it is used.
			k.counters[c.SQL()] = c
		}
	}
	return nil
}

// sourceTimeout limits a transaction in seqd. A target's sequence may be locked meanwhile, which delays inserts.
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

// update runs f in a transaction that excludes all other feeders. It uses a table lock, because a newly elected
// leader grants no advisory locks for several seconds.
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

// link stores an alias. If the name has a counter of its own, the shared counter continues after both.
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

// restore records the block that m already has, and moves the counter past it.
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
		if own := bounds(m.s); block.last < own.last { // Otherwise another feeder has recorded a later block.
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

// allocate returns a new block for each member of the job, in one transaction.
func (s *source) allocate(ctx context.Context, j job) (blocks []span, err error) {
	err = s.update(ctx, func(ctx context.Context, tx pginspect.Tx) error {
		g := j[0].group
		c, err := openCounter(ctx, tx, g.counter, g.direction)
		if err != nil {
			return err
		}
		if j[0].need == needFirst {
			if err := c.unfreeze(ctx); err != nil {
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

// freeze makes the member's counter allocate no more values, and registers the member's database as the given shard.
// It returns the forward coordinate of the last allocated value.
//
// Shards are disjoint only if they have the same increment. The first freeze therefore stores the member's increment
// in the counter, and later ones check it.
func (s *source) freeze(ctx context.Context, m *member, shard Shard) (last int64, err error) {
	err = s.update(ctx, func(ctx context.Context, tx pginspect.Tx) error {
		c, err := openCounter(ctx, tx, m.key, m.direction())
		if err != nil {
			return err
		}
		if c.frozen() && c.stride != stride(m.s) {
			return fmt.Errorf("this sequence had INCREMENT %d in a database that was already detached with --shard, "+
				"but has INCREMENT %d here; give it the same increment first", c.stride, m.s.Increment)
		}
		_, database, _ := strings.Cut(m.db.server, "/") // Without the start time, a retry after a restart is recognized.
		if err := c.claim(ctx, shard, database); err != nil {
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
