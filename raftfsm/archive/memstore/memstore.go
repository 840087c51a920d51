// Package memstore is an archive.Store in memory, for tests.
package memstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"seqd/raftfsm/archive"
)

// Store implements archive.Store.
type Store struct {
	target string

	mu      sync.Mutex
	rows    []archive.Row
	written time.Time
}

// New returns an empty Store.
func New(target string) *Store { return &Store{target: target} }

// Rows returns all rows. Their data must not be modified.
func (s *Store) Rows() []archive.Row {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.rows)
}

// SetRows replaces all rows, as a failover or an administrator can.
func (s *Store) SetRows(rows []archive.Row) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rows, s.written = slices.Clone(rows), time.Now()
}

// Target implements archive.Store.
func (s *Store) Target() string { return s.target }

// Disconnect implements archive.Store.
func (s *Store) Disconnect() {}

func (s *Store) tip() archive.Row {
	if len(s.rows) == 0 {
		return archive.Row{}
	}
	return s.rows[len(s.rows)-1]
}

// Tip implements archive.Store.
func (s *Store) Tip(context.Context) (archive.Row, time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tip(), time.Since(s.written), nil
}

// Append implements archive.Store.
func (s *Store) Append(_ context.Context, previous archive.Link, row archive.Row) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tip().Link != previous {
		return archive.ErrConflict
	}
	s.rows, s.written = append(s.rows, row), time.Now()
	return nil
}

// Read implements archive.Store.
func (s *Store) Read(_ context.Context, first, last uint64, each func(archive.Row) error) error {
	for _, row := range s.Rows() {
		if first <= row.Number && row.Number <= last {
			if err := each(row); err != nil {
				return err
			}
		}
	}
	return nil
}

// Count implements archive.Store.
func (s *Store) Count(ctx context.Context, first, last uint64) (n uint64, err error) {
	err = s.Read(ctx, first, last, func(archive.Row) error { n++; return nil })
	return n, err
}

// Prune implements archive.Store.
func (s *Store) Prune(_ context.Context, first uint64, witness archive.Link) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(s.rows, func(r archive.Row) bool { return r.Link == witness }) {
		s.rows = slices.DeleteFunc(s.rows, func(r archive.Row) bool { return r.Number < first })
	}
	return nil
}
