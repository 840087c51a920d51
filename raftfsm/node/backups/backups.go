// Package backups sends a node's backups to their clients in chunks, one per request, and remembers when the last one
// was completed.
package backups

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
)

const (
	partSize = 1 << 20 // Size of one chunk of a backup, in bytes.
	// openMax is the maximum number of concurrent backups. A backup is aborted if the client does not request its next
	// chunk within idleTimeout.
	openMax     = 8
	idleTimeout = 30 * time.Second
)

// Config connects a Table to its node.
type Config struct {
	Last   time.Time             // The time of the last backup that an earlier process has recorded. It may be zero.
	Record func(time.Time) error // Stores the time of a backup for the next process.
	Logger *slog.Logger
}

// Table tracks the backups in progress. Each has a goroutine that writes it.
type Table struct {
	config Config
	last   atomic.Int64 // See Table.Last.

	mu   sync.Mutex
	open map[uint64]*source // By token.
}

type source struct {
	out  *io.PipeReader
	idle *time.Timer
}

var errOver = sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
	"the backup is no longer in progress: it was closed or timed out").
	WithHint("Start a new backup.")

// New returns an empty Table.
func New(c Config) *Table {
	t := &Table{config: c, open: map[uint64]*source{}}
	t.last.Store(max(0, c.Last.Unix()))
	return t
}

// Begin starts a backup, and returns the token for its first part. The function write runs only as far as the client
// has read, and its writes fail once the backup is aborted.
func (t *Table) Begin(write func(io.Writer) error) (token uint64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if len(t.open) >= openMax {
		return 0, sqlstate.Errorf(sqlstate.ConfigurationLimitExceeded,
			"too many concurrent backups (the limit is %d)", openMax)
	}

	for token == 0 || t.open[token] != nil {
		token = rand.Uint64()
	}

	out, in := io.Pipe()
	t.open[token] = &source{out: out, idle: time.AfterFunc(idleTimeout, func() { t.end(token) })}
	go func() { _ = in.CloseWithError(write(in)) }()
	return token, nil
}

// Part returns the next chunk of a backup. The last one has no token.
func (t *Table) Part(token uint64) (peer.BackupPart, error) {
	t.mu.Lock()
	s := t.open[token]
	if s != nil {
		s.idle.Reset(idleTimeout)
	}
	t.mu.Unlock()

	if s == nil {
		return peer.BackupPart{}, errOver
	}

	data := make([]byte, partSize)
	n, err := io.ReadFull(s.out, data)
	if err == nil {
		return peer.BackupPart{Token: token, Data: data}, nil
	}

	t.end(token)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return peer.BackupPart{Data: data[:n]}, nil
	}

	return peer.BackupPart{}, err
}

// EndAll aborts the backups in progress.
func (t *Table) EndAll() {
	t.mu.Lock()
	tokens := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()

	for _, token := range tokens {
		t.end(token)
	}
}

// end discards a backup and stops the goroutine that writes it.
func (t *Table) end(token uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if s := t.open[token]; s != nil {
		s.idle.Stop()
		_ = s.out.CloseWithError(errOver)
		delete(t.open, token)
	}
}

// Saved records that a client has stored the backup that was taken at the given time.
func (t *Table) Saved(taken time.Time) {
	t.last.Store(max(0, taken.Unix()))
	t.config.Logger.Info("backup completed", "taken", taken.Format(time.RFC3339))

	if err := t.config.Record(taken); err != nil {
		t.config.Logger.Warn("could not record the time of the backup", "error", err)
	}
}

// Last returns the time of the last completed backup in Unix seconds, or 0 if there is none.
func (t *Table) Last() int64 { return t.last.Load() }
