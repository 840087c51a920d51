package node

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
)

// A log takes one entry after the other. While an entry of a hundred megabytes is written and
// sent, everybody who needs a reservation waits. So a large transaction goes into the log in
// pieces, and others' entries come in between. Nothing of the transaction happens before its last
// entry, and then all of it does.

const (
	piecesFormat = 3
	// pieceWrites is how many changes one entry has at most: a few hundred kilobytes.
	pieceWrites = 4096
	// pieceRows is how many bytes of rows one entry has at most, unless a single row has more.
	pieceRows = 256 << 10
	// pieceObjects is how many bytes of definitions one entry has at most, unless a single one has more.
	pieceObjects = 1 << 20
	// maxRow is the size of the largest row in bytes. A row cannot be split, and must fit in the log store.
	maxRow = 1 << 30
)

func (c *Config) pieceWrites() int {
	if c.pieces > 0 {
		return c.pieces
	}
	return pieceWrites
}

func (c *Config) isLarge(commit *engine.Commit) bool {
	size := 0
	for i := range commit.Rows {
		size += sizeOfRows(&commit.Rows[i])
	}
	return c.firstPiece(commit.Writes) < len(commit.Writes) || size > pieceRows
}

// firstPiece returns how many of the writes go into one entry.
func (c *Config) firstPiece(writes []engine.Write) int {
	writes, size := writes[:min(len(writes), c.pieceWrites())], 0
	for i, w := range writes {
		if size += engine.SizeOf(w); size > pieceObjects && i > 0 {
			return i
		}
	}
	return len(writes)
}

// checkRowSizes rejects a row that no log entry can hold.
func checkRowSizes(list []engine.ChangeRows) error {
	for i := range list {
		for _, row := range list[i].Put {
			if len(row.Values) > maxRow {
				return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "row is too big: size %d, maximum size %d", len(row.Values), maxRow).
					WithHint("Store the values in several rows.")
			}
		}
	}
	return nil
}

// rowSize is about how many bytes a row takes in an entry besides its values.
const rowSize = 8

func sizeOfRows(c *engine.ChangeRows) int {
	size := 4 * len(c.Delete)
	for i := range c.Put {
		size += rowSize + len(c.Put[i].Values)
	}
	return size
}

// divideRows divides changes of rows into pieces.
func divideRows(list []engine.ChangeRows) (pieces [][]engine.ChangeRows) {
	var piece []engine.ChangeRows
	size := 0
	for _, c := range list {
		for {
			n := 0
			for size += 4 * len(c.Delete); n < len(c.Put) && (size < pieceRows || n == 0); n++ {
				size += rowSize + len(c.Put[n].Values)
			}
			part := c
			part.Put, c.Put = c.Put[:n], c.Put[n:]
			piece = append(piece, part)
			if size >= pieceRows {
				pieces, piece, size = append(pieces, piece), nil, 0
			}
			if len(c.Put) == 0 {
				break
			}
			c.Clear, c.Delete = false, nil
		}
	}
	return append(pieces, piece)
}

// logPieces proposes an entry in pieces. It does so for one transaction at a time.
func (n *Node) logPieces(e codec.Entry, h allocator.Held, c *engine.Commit, stalled <-chan struct{}) (r raftfsm.Response, err error) {
	if err := checkRowSizes(c.Rows); err != nil {
		return r, err
	}
	select {
	case n.pieces <- struct{}{}:
		defer func() { <-n.pieces }()
	case <-n.down:
		return r, allocator.ErrNotServing
	}
	n.large++
	e.Join = codec.PieceID(e.Term, n.large)
	rest, size := c.Writes, n.config.firstPiece(c.Writes)
	rows := divideRows(c.Rows)
	for len(rest) > size || len(rows) > 1 {
		piece := &codec.Piece{ID: e.Join}
		if len(rest) > size {
			piece.Writes, rest = rest[:size], rest[size:]
			size = n.config.firstPiece(rest)
		} else {
			piece.Rows, rows = rows[0], rows[1:]
		}
		if _, err := n.log(codec.Entry{Term: e.Term, Piece: piece}, stalled); err != nil {
			if sqlstate.OutcomeOf(err) == sqlstate.Unknown {
				err = allocator.ErrNotServing // whatever became of the piece, nothing was changed
			}
			return r, err
		}
	}
	last := *c
	last.Writes, last.Rows = rest, rows[0]
	e.Command = &last
	return n.logPinned(e, h, c, stalled)
}
