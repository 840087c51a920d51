// Package pgstore keeps an archive in the PostgreSQL table seqd_archive.
//
// Every transaction takes one round trip and sets the parameters that it depends on. It therefore works through a
// transaction pooler, whatever the defaults of the server and the role are. Rows are never updated.
package pgstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
)

// Store is an archive.Store in PostgreSQL. It keeps one connection open. Count, Prune and concurrent calls use
// short-lived connections of their own.
type Store struct {
	source *source
	idle   atomic.Pointer[conn]
}

var _ archive.Store = (*Store)(nil)

// New returns the store that a libpq URL or keyword/value string names. It does not connect.
func New(url string) (*Store, error) {
	source, err := parseSource(url)
	if err != nil {
		return nil, err
	}
	return &Store{source: source}, nil
}

// Target returns a URL that consists of the sorted hosts, the database, and the search path if one was given.
func (s *Store) Target() string { return s.source.target }

// Disconnect implements archive.Store.
func (s *Store) Disconnect() {
	if c := s.idle.Swap(nil); c != nil {
		c.close()
	}
}

// Tip implements archive.Store. The age is measured by the server's clock.
func (s *Store) Tip(ctx context.Context) (tip archive.Row, age time.Duration, err error) {
	c, err := s.acquire(ctx)
	if err != nil {
		return tip, 0, err
	}
	err = c.ifTableExists(ctx, statement{
		sql: `SELECT number, checksum, data, (extract(epoch FROM clock_timestamp() - written) * 1000000)::int8
			FROM ` + c.table.name + ` ORDER BY number DESC LIMIT 1`,
		each: func(values [][]byte) (err error) {
			age = max(0, time.Duration(decodeInt(values[3]))*time.Microsecond)
			tip, err = decodeRow(values)
			return err
		},
	})
	s.release(c, err)
	return tip, age, err
}

// Read implements archive.Store. It holds one row in memory at a time.
func (s *Store) Read(ctx context.Context, first, last uint64, each func(archive.Row) error) error {
	c, err := s.acquire(ctx)
	if err != nil {
		return err
	}
	err = c.ifTableExists(ctx, statement{
		sql:  `SELECT number, checksum, data FROM ` + c.table.name + ` WHERE number BETWEEN $1 AND $2 ORDER BY number`,
		args: [][]byte{encodeInt(first), encodeInt(last)},
		each: func(values [][]byte) error {
			row, err := decodeRow(values)
			if err != nil {
				return err
			}
			return each(row)
		},
	})
	s.release(c, err)
	return err
}

// Count implements archive.Store.
func (s *Store) Count(ctx context.Context, first, last uint64) (count uint64, err error) {
	c, err := s.source.open(ctx)
	if err != nil {
		return 0, err
	}
	defer c.close()
	err = c.ifTableExists(ctx, statement{
		sql:  `SELECT count(*) FROM ` + c.table.name + ` WHERE number BETWEEN $1 AND $2`,
		args: [][]byte{encodeInt(first), encodeInt(last)},
		each: func(values [][]byte) error {
			count = decodeInt(values[0])
			return nil
		},
	})
	return count, err
}

// Prune implements archive.Store. It uses a single statement, so that no reader sees a hole.
func (s *Store) Prune(ctx context.Context, first uint64, witness archive.Link) error {
	c, err := s.source.open(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	return c.ifTableExists(ctx, statement{
		sql: `DELETE FROM ` + c.table.name + ` WHERE number < $1
			AND EXISTS (SELECT FROM ` + c.table.name + ` WHERE number = $2 AND checksum = $3)`,
		args: [][]byte{encodeInt(first), encodeInt(witness.Number), witness.Checksum[:]},
	})
}

// staleAfter is the time that an idle connection has to answer before it is replaced.
const staleAfter = 2 * time.Second

// acquire returns a connection that has just located the table.
func (s *Store) acquire(ctx context.Context) (*conn, error) {
	if c := s.idle.Swap(nil); c != nil {
		probe, cancel := context.WithTimeout(ctx, staleAfter)
		defer cancel()
		if c.locate(probe) == nil {
			return c, nil
		}
		c.close()
	}
	return s.source.open(ctx)
}

// release keeps c for the next call. After a failure, that call must search for the primary again.
func (s *Store) release(c *conn, failure error) {
	if failure != nil || !s.idle.CompareAndSwap(nil, c) {
		c.close()
	}
}

func decodeRow(values [][]byte) (archive.Row, error) {
	row := archive.Row{Link: archive.Link{Number: decodeInt(values[0])}, Data: bytes.Clone(values[2])}
	if int64(row.Number) < 1 || len(values[1]) != len(row.Checksum) {
		return archive.Row{}, sqlstate.Errorf(sqlstate.DataCorrupted,
			"the archive is damaged: row %d has an invalid number or checksum", int64(row.Number))
	}
	copy(row.Checksum[:], values[1])
	return row, nil
}

// encodeInt returns the bigint that is nearest to n, in binary format.
func encodeInt(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, min(n, math.MaxInt64)) }

// decodeInt decodes a bigint in binary format. NULL becomes 0.
func decodeInt(value []byte) uint64 {
	if len(value) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(value)
}

func decodeBool(value []byte) bool { return len(value) == 1 && value[0] != 0 }
