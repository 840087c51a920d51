package detach

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

// createTables is the SQL that creates the missing tables of seqd feed in seqd. Version 1 has only the first table.
//
// The table seqd_feed.blocks records the latest block of values of each fed sequence. Its column "sequence" names the
// counter that supplied the block. Its column "server" identifies the fed sequence; see holderOf. In version 1, that
// column lacks the sequence's OID. A block was recorded before it was applied, so a second row, with previousSuffix,
// can hold the block that the sequence had then.
//
// The table seqd_feed.aliases maps the name of a column, or the new name of a renamed sequence, to a counter. An alias
// never refers to another alias.
//
// The table seqd_feed.shards lists the databases that were detached, and their shards.
const createTables = `
CREATE SCHEMA IF NOT EXISTS seqd_feed;
CREATE TABLE IF NOT EXISTS seqd_feed.blocks (
  sequence text, server text, first bigint NOT NULL, last bigint NOT NULL, floor bigint NOT NULL,
  taken timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (sequence, server));
CREATE TABLE IF NOT EXISTS seqd_feed.aliases (name text PRIMARY KEY, sequence text NOT NULL);
CREATE TABLE IF NOT EXISTS seqd_feed.shards (
  sequence text, number bigint, shards bigint NOT NULL, database text NOT NULL, PRIMARY KEY (sequence, number))`

// previousSuffix follows the result of holderOf in the record of a sequence's previous block.
const previousSuffix = "/previous"

const (
	sourceTimeout     = 15 * time.Second // Limit for reading seqd, and for each transaction in it.
	sourceLockTimeout = 2 * time.Second
)

// record is a row of seqd_feed.blocks.
type record struct {
	counter, holder string
	block           pginspect.Block
	taken           time.Time // When seqd feed last wrote the row.
}

// database returns the identity of the database that received the block.
func (r record) database() identity {
	parts := strings.Split(r.holder, "/")
	return identity(strings.Join(parts[:min(len(parts), 3)], "/"))
}

// sourceState is what was read from seqd. The zero value stands for a run without --from.
type sourceState struct {
	counters  map[string]*pginspect.Sequence // By quoted, qualified name.
	aliases   map[string]string
	byCounter map[string][]record // By the result of resolve.
	byHolder  map[string]record   // The most recent record of each fed sequence.
	byBlock   map[pginspect.Block][]record
	restored  bool // Whether a restore or a recovery of seqd may be unfinished.
}

// resolve returns the name of the seqd sequence that the given name refers to. A name that is not an alias is
// returned unchanged.
func (k *sourceState) resolve(name string) string {
	if counter, ok := k.aliases[name]; ok {
		return counter
	}
	return name
}

// counterOf returns the counter of m, or nil.
func (k *sourceState) counterOf(m *member) *pginspect.Sequence { return k.counters[k.resolve(m.key)] }

// knowsBlock reports whether the counter of m exists, and has passed the block of m.
func (k *sourceState) knowsBlock(m *member) bool {
	c := k.counterOf(m)
	return c != nil && directionOf(c) == m.direction() && position(c) >= m.block().last
}

// source is a connection to seqd.
type source struct {
	sourceState
	conn     *pgclient.Conn
	complete bool // Whether all tables of seqd feed exist.
}

// openSource connects to seqd and reads its state. It creates nothing, and treats a missing table as empty.
func openSource(ctx context.Context, dsn string) (*source, error) {
	conn, err := pgclient.ConnectNode(ctx, dsn)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()

	s := &source{conn: conn}
	if err := s.read(ctx); err != nil {
		defer conn.Close()
		return nil, fmt.Errorf("%s: %s", pgclient.Where(conn), pgclient.Reason(err))
	}

	return s, nil
}

func (s *source) read(ctx context.Context) error {
	if isSeqd, err := s.conn.IsSeqd(ctx); err != nil {
		return err
	} else if !isSeqd {
		return errors.New("--from must be a seqd server, but this server is not")
	}

	var hasBlocks bool
	if err := s.conn.QueryRow(ctx, `SELECT to_regclass('seqd_feed.blocks') IS NOT NULL,
  to_regclass('seqd_feed.shards') IS NOT NULL, current_setting('seqd.restored', true) IS NOT DISTINCT FROM 'on'`).
		Scan(&hasBlocks, &s.complete, &s.restored); err != nil {
		return err
	}

	if hasBlocks {
		if err := s.readTables(ctx); err != nil {
			return err
		}
	}

	db, err := pginspect.Read(ctx, s.conn)
	if err != nil {
		return err
	}

	s.counters = map[string]*pginspect.Sequence{}
	for _, c := range db.Sequences {
		if c.Read {
			s.counters[c.String()] = c
		}
	}

	return nil
}

// readTables reads the aliases and the records.
func (s *source) readTables(ctx context.Context) error {
	s.aliases = map[string]string{}
	s.byCounter = map[string][]record{}
	s.byHolder = map[string]record{}
	s.byBlock = map[pginspect.Block][]record{}

	tables := []string{"blocks"}
	if s.complete {
		tables = append(tables, "aliases")
	}

	return s.conn.ReadOwnTables(ctx, sourceLockTimeout, "seqd_feed", tables, func(tx pgclient.Tx) error {
		if s.complete {
			var name, counter string
			if err := tx.Each(ctx, "SELECT name, sequence FROM seqd_feed.aliases", []any{&name, &counter}, func() {
				s.aliases[name] = counter
			}); err != nil {
				return err
			}
		}

		var r record
		return tx.Each(ctx, "SELECT sequence, server, first, last, taken FROM seqd_feed.blocks ORDER BY taken",
			[]any{&r.counter, &r.holder, &r.block.First, &r.block.Last, &r.taken}, func() {
				counter := s.resolve(r.counter)
				s.byCounter[counter] = append(s.byCounter[counter], r)
				s.byHolder[r.holder] = r
				s.byBlock[r.block] = append(s.byBlock[r.block], r)
			})
	})
}

// update runs f in a transaction that excludes every other seqd return and seqd feed. It first creates the tables if
// they are missing.
func (s *source) update(ctx context.Context, f func(context.Context, pgclient.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()

	err := s.conn.Transact(ctx, sourceLockTimeout, func(tx pgclient.Tx) error {
		if !s.complete {
			if err := tx.Exec(ctx, createTables); err != nil {
				return err
			}
		}
		if err := tx.UseOwnTables(ctx, pgclient.ToWriteAlone, "seqd_feed", "blocks", "shards"); err != nil {
			return err
		}

		return f(ctx, tx)
	})
	if err != nil {
		return errors.New("in seqd: " + pgclient.Reason(err))
	}

	return nil
}
