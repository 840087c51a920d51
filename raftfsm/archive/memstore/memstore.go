// Package memstore is an archive.Store in memory, for tests.
package memstore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/attachment"
)

// Store implements archive.Store.
type Store struct {
	target string

	mu      sync.Mutex
	origin  attachment.Origin
	rows    []archive.Row
	written time.Time
	started time.Time // When Restart was last called.
	standby bool
}

// New returns an empty Store.
func New(target string) *Store {
	return &Store{target: target, origin: attachment.Origin{System: 1, Timeline: 1, Database: 1, Table: 1}}
}

// Copy returns another server with the same rows and origin.
func (s *Store) Copy(target string) *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Store{target: target, origin: s.origin, rows: slices.Clone(s.rows), written: s.written}
}

// Become changes the origin, as a promotion or an upgrade does, and returns s.
func (s *Store) Become(change func(*attachment.Origin)) *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.origin)
	return s
}

// Promote starts a new timeline, and returns s.
func (s *Store) Promote() *Store {
	return s.Become(func(o *attachment.Origin) {
		o.Timeline++
		s.standby = false
	})
}

// Demote makes the server a standby, and returns s.
func (s *Store) Demote() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.standby = true
	return s
}

// Restart records that the server has just started.
func (s *Store) Restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = time.Now()
}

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
	s.rows = slices.Clone(rows)
	s.written = time.Now()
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

var errStandby = errors.New("the server is a standby")

// Survey implements archive.Store. Contrary to that contract, it succeeds on a standby, so a standby must be used
// within a Group.
func (s *Store) Survey(context.Context, time.Duration) (archive.Survey, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := archive.Copy{
		Server:    s.target,
		Origin:    s.origin,
		Host:      s.target,
		Tip:       s.tip(),
		Age:       time.Since(s.written),
		Restarted: s.started.After(s.written),
	}
	if s.standby {
		c.Standby = true
		c.Unwritable = errStandby
		c.Origin.Timeline = 0
	}

	return archive.Survey{Copies: []archive.Copy{c}}, nil
}

// Append implements archive.Store.
func (s *Store) Append(_ context.Context, at archive.Place, previous archive.Link, row archive.Row) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.standby {
		return errStandby
	}
	if s.tip().Link != previous || at.Origin.Differs(s.origin) {
		return archive.ErrConflict
	}

	s.rows = append(s.rows, row)
	s.written = time.Now()
	return nil
}

// Read implements archive.Store.
func (s *Store) Read(_ context.Context, _ archive.Place, first, last uint64, each func(archive.Row) error) error {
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
func (s *Store) Count(ctx context.Context, at archive.Place, first, last uint64) (n uint64, err error) {
	err = s.Read(ctx, at, first, last, func(archive.Row) error {
		n++
		return nil
	})
	return n, err
}

// Prune implements archive.Store.
func (s *Store) Prune(_ context.Context, _ archive.Place, first uint64, witness archive.Link) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(s.rows, func(r archive.Row) bool { return r.Link == witness }) {
		s.rows = slices.DeleteFunc(s.rows, func(r archive.Row) bool { return r.Number < first })
	}
	return nil
}
