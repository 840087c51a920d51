package archive

import (
	"context"
	"errors"
	"time"
)

// Store holds the rows of one archive. It does not interpret them. Its methods are safe for concurrent use, and return
// promptly once their context is done. Count and Prune must not delay Tip and Append.
//
// An error describes its cause without any password. It may be an *sqlstate.Error with a hint.
type Store interface {
	// Target names the place of the archive, without credentials. It does no I/O.
	Target() string
	// Tip returns the row with the highest number and the time since it was appended, or the zero Row if there is none.
	// The row need not be durable. Tip writes nothing.
	Tip(ctx context.Context) (Row, time.Duration, error)
	// Append stores the row that follows previous, and returns nil only if that row and all earlier ones are durable.
	// It returns ErrConflict unless previous exists and has no successor. The zero Link requires an empty archive. After
	// any other error, the row may have been stored, or may still be stored later.
	Append(ctx context.Context, previous Link, row Row) error
	// Read passes the rows with numbers from first to last to each, in order, as they were at one moment. The callback
	// may keep them.
	Read(ctx context.Context, first, last uint64, each func(Row) error) error
	// Count returns how many rows have numbers from first to last.
	Count(ctx context.Context, first, last uint64) (uint64, error)
	// Prune deletes the rows with numbers below first, provided that the row witness exists.
	Prune(ctx context.Context, first uint64, witness Link) error
	// Disconnect closes idle connections. The next call connects again.
	Disconnect()
}

// Link identifies a row. The number alone does not, because a store that has been reverted uses numbers again.
type Link struct {
	Number   uint64 // The first row has number 1.
	Checksum [16]byte
}

// Row is an encoded record, usually of a few hundred bytes and never of more than a megabyte.
type Row struct {
	Link
	Data []byte
}

// ErrConflict means that an append had no effect, because its predecessor is not the newest row.
var ErrConflict = errors.New("the newest record of the archive has changed")
