package archive

import (
	"context"
	"errors"
	"time"

	"seqd/raftfsm/archive/attachment"
)

// Store gives access to the rows of one archive, of which several servers can have a copy. It does not interpret the
// rows, and never chooses a server. Its methods are safe for concurrent use, and return promptly once their context is
// done. Survey, Count and Prune must not delay Append.
//
// An error describes its cause without any password. It may be an *sqlstate.Error with a hint.
type Store interface {
	// Target describes the store's settings, without credentials. It does no I/O.
	Target() string
	// Survey reads the newest row of every copy, and writes nothing. It always uses new connections, because an open
	// one need not lead where its host leads now. Once it has found a writable copy, it waits at most for the given
	// patience. It fails unless a primary has answered.
	Survey(ctx context.Context, patience time.Duration) (Survey, error)
	// Append stores the row that follows previous, and returns nil only if that row and all earlier ones are durable.
	// It returns ErrConflict unless the server still has the given origin, and previous exists and has no successor.
	// The zero Link requires an empty archive. After any other error, the row may have been stored, or may still be
	// stored.
	Append(ctx context.Context, at Place, previous Link, row Row) error
	// Read passes the rows with numbers from first to last to each, in order, as they were at one moment. The callback
	// may keep them.
	Read(ctx context.Context, at Place, first, last uint64, each func(Row) error) error
	// Count returns how many rows have numbers from first to last.
	Count(ctx context.Context, at Place, first, last uint64) (uint64, error)
	// Prune deletes the rows with numbers below first, provided that the row witness exists.
	Prune(ctx context.Context, at Place, first uint64, witness Link) error
	// Disconnect closes idle connections. The next call connects again.
	Disconnect()
}

// Place selects a copy of the archive.
type Place struct {
	Server string // The server's address.
	Origin attachment.Origin
}

// Survey holds the answers of a store's servers.
type Survey struct {
	Copies   []Copy
	Silent   []string // The hosts whose copy could not be read.
	Rejected []string // The silent hosts that have answered with an error, and so are not merely down.
	Failed   []string // The servers that could not be read, even if their host has another address.
	Failure  error    // The reasons for the silence; nil if Silent is empty.
}

// Copy describes the archive on one server.
type Copy struct {
	Place
	Host string        // The entry of the store's settings that has led to the server.
	Tip  Row           // The row with the highest number, or the zero Row. It need not be durable.
	Age  time.Duration // Time since that row was appended.

	Restarted    bool // The server has started since then.
	Standby      bool
	Unwritable   error    // Why an append would fail, or nil. It is set for a standby.
	Publications []string // The publications that include the table, or would once it is created.
}

// Link identifies a row. The number alone does not, because a store that has been reverted uses numbers again.
type Link struct {
	Number   uint64 // The first row has number 1.
	Checksum [16]byte
}

// empty reports whether the link identifies no row. For a tip, and for a candidate, it means that the copy has none.
func (l Link) empty() bool { return l.Number == 0 }

// Row is an encoded record, usually of a few hundred bytes and never of more than a megabyte.
type Row struct {
	Link
	Data []byte
}

// ErrConflict means that an append had no effect, because the copy is no longer as the last survey has found it.
var ErrConflict = errors.New("the newest record of the archive has changed")
