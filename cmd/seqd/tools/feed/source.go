package feed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pginspect"
)

// source is the connection to seqd, which stores the shared sequences and the table of assigned blocks.
type source struct {
	dsn  string
	conn *pginspect.Conn
}

// queryTimeout limits each operation on a server, so that one hung server does not stall the feeding of the others.
const queryTimeout = time.Minute

// createBlocksTable creates the table in seqd that records the current block of each sequence and server. A row is
// written in the transaction that allocates its block.
const createBlocksTable = `
CREATE SCHEMA IF NOT EXISTS seqd_feed;
CREATE TABLE IF NOT EXISTS seqd_feed.blocks (
  sequence text, server text, first bigint NOT NULL, last bigint NOT NULL, floor bigint NOT NULL,
  taken timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (sequence, server))`

func (s *source) connect(ctx context.Context) error {
	if s.conn != nil && !s.conn.IsClosed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := pginspect.Connect(ctx, s.dsn)
	if err != nil {
		return err
	}
	var existing *string
	err = conn.QueryRow(ctx, "SELECT to_regclass('seqd_feed.blocks')::text").Scan(&existing)
	// Lock only if the table is missing: after a node fails, a feeder's lock can linger for several seconds.
	if err == nil && existing == nil {
		err = conn.Transact(ctx, 20*time.Second, func(tx pginspect.Tx) error {
			_, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock(hashtext('seqd_feed'));"+createBlocksTable)
			return err
		})
	}
	if err != nil {
		conn.Close()
		return fmt.Errorf("%s: %s", pginspect.Where(conn), pginspect.Reason(err))
	}
	s.conn = conn
	return nil
}

// sourceState is a snapshot of the state stored in seqd.
type sourceState struct {
	blocks map[[2]string]Block // current block, by sequence name and server identity
	floors map[string]int64    // by sequence name: the furthest value that any database had used when it was taken over
	at     map[string]int64    // last_value in seqd, by sequence name
}

func (s *source) read(ctx context.Context) (*sourceState, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	k := &sourceState{blocks: map[[2]string]Block{}, floors: map[string]int64{}, at: map[string]int64{}}
	db, err := pginspect.ReadSequences(ctx, s.conn)
	if err != nil {
		return nil, err
	}
	up := map[string]bool{}
	for _, q := range db.Sequences {
		k.at[q.SQL()], up[q.SQL()] = q.Last, q.Ascending()
	}
	rows, err := s.conn.Query(ctx, "SELECT sequence, server, first, last, floor FROM seqd_feed.blocks")
	if err != nil {
		return nil, err
	}
	var name, server string
	var b Block
	var floor int64
	_, err = pgx.ForEachRow(rows, []any{&name, &server, &b.First, &b.Last, &floor}, func() error {
		k.blocks[[2]string{name, server}] = b
		if have, ok := k.floors[name]; !ok || up[name] == (floor > have) {
			k.floors[name] = floor
		}
		return nil
	})
	return k, err
}

// lockBlocksTable prevents other feeders from allocating blocks until COMMIT. It is a table lock because a newly
// elected leader grants no advisory locks for several seconds.
const lockBlocksTable = "LOCK TABLE seqd_feed.blocks IN SHARE ROW EXCLUSIVE MODE"

// errTaken means that another feeder allocated a block first.
var errTaken = errors.New("another seqd feed process has already allocated a block for the sequence")

// startPoint specifies where a server's first block starts.
type startPoint struct {
	after int64 // furthest value used by the databases; the block starts after it
	floor int64 // furthest value that did not come from seqd
}

// allocate allocates up to n values for a server and records them as its block. It returns errTaken if the recorded
// block is no longer seen. For a first block, from specifies the start. If from is nil and the new values directly
// follow the current block, they extend that block.
func (s *source) allocate(ctx context.Context, name, server string, seen *Block, n uint64, from *startPoint, of *pginspect.Sequence) (b Block, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err = s.conn.Transact(ctx, 20*time.Second, func(tx pginspect.Tx) error {
		if _, err := tx.Exec(ctx, lockBlocksTable); err != nil {
			return err
		}
		var now *Block
		row := Block{}
		switch err := tx.QueryRow(ctx, "SELECT first, last FROM seqd_feed.blocks WHERE sequence = $1 AND server = $2", name, server).
			Scan(&row.First, &row.Last); {
		case err == nil:
			now = &row
		case !errors.Is(err, pgx.ErrNoRows):
			return err
		}
		if (now == nil) != (seen == nil) || now != nil && *now != *seen {
			return errTaken
		}
		floor := int64(0)
		if from != nil {
			floor = from.floor
			if err := s.advancePast(ctx, tx, name, from.after, of); err != nil {
				return err
			}
		}
		room, err := s.remaining(ctx, tx, name, of)
		if err != nil {
			return err
		}
		if err := tx.QueryRow(ctx, "SELECT first, last FROM seqd.nextval_range($1::text::regclass, $2)", name, int64(min(n, room))).Scan(&b.First, &b.Last); err != nil {
			return err
		}
		if from == nil && now != nil && b.follows(*now, of.Increment) {
			b.First = now.First
		}
		_, err = tx.Exec(ctx, `
INSERT INTO seqd_feed.blocks (sequence, server, first, last, floor) VALUES ($1, $2, $3, $4, $5)
ON CONFLICT (sequence, server) DO UPDATE SET first = $3, last = $4, taken = now(),
  floor = CASE WHEN $6 THEN $5 ELSE blocks.floor END`, name, server, b.First, b.Last, floor, from != nil)
		if err != nil {
			return err
		}
		// Every restart of a server leaves an obsolete row, so delete old rows. A live server whose row is deleted
		// gets a new block.
		_, err = tx.Exec(ctx, "DELETE FROM seqd_feed.blocks WHERE sequence = $1 AND taken < now() - interval '30 days'", name)
		return err
	})
	return b, err
}

// remaining returns the number of values between the position of seqd's sequence and the limit of the target
// sequence of. seqd's own limit does not apply, because the databases can use different types.
func (s *source) remaining(ctx context.Context, tx pgx.Tx, name string, of *pginspect.Sequence) (uint64, error) {
	at := *of
	if err := tx.QueryRow(ctx, "SELECT last_value, is_called FROM "+name).Scan(&at.Last, &at.Called); err != nil {
		return 0, err
	}
	left := at.Left(of.Limit(nil))
	if left == 0 {
		return 0, fmt.Errorf("no values left: the sequence in seqd is at %d, and the limit in this database is %d", at.Last, of.Limit(nil))
	}
	return left, nil
}

// freeze caps a sequence in seqd at its current position, so that it allocates no more values, and returns that
// position.
func (s *source) freeze(ctx context.Context, name string) (last int64, err error) {
	err = s.conn.Transact(ctx, 20*time.Second, func(tx pginspect.Tx) error {
		if _, err := tx.Exec(ctx, lockBlocksTable); err != nil {
			return err
		}
		var increment int64
		if err := tx.QueryRow(ctx, "SELECT last_value, seqincrement FROM "+name+", pg_sequence WHERE seqrelid = $1::text::regclass", name).
			Scan(&last, &increment); err != nil {
			return err
		}
		bound := "MAXVALUE"
		if increment < 0 {
			bound = "MINVALUE"
		}
		_, err := tx.Exec(ctx, fmt.Sprintf("ALTER SEQUENCE %s %s %d", name, bound, last))
		return err
	})
	return last, err
}

// advancePast makes the sequence in seqd continue after from, creating it if necessary. of is the corresponding
// target sequence.
func (s *source) advancePast(ctx context.Context, tx pgx.Tx, name string, from int64, of *pginspect.Sequence) error {
	var last, increment, lowest, highest int64
	var called bool
	var existing *string
	if err := tx.QueryRow(ctx, "SELECT to_regclass($1)::text", name).Scan(&existing); err != nil {
		return err
	}
	if existing == nil {
		start := nextAfter(from, of)
		bound := "MINVALUE"
		if !of.Ascending() {
			bound = "MAXVALUE"
		}
		_, err := tx.Exec(ctx, fmt.Sprintf("CREATE SCHEMA IF NOT EXISTS %s; CREATE SEQUENCE %s INCREMENT %d %s %d START %d",
			pginspect.Identifier(of.Schema), name, of.Increment, bound, start, start))
		return err
	}
	if err := tx.QueryRow(ctx, "SELECT last_value, is_called FROM "+name).Scan(&last, &called); err != nil {
		return err
	}
	if err := tx.QueryRow(ctx, "SELECT seqincrement, seqmin, seqmax FROM pg_sequence WHERE seqrelid = $1::text::regclass", name).
		Scan(&increment, &lowest, &highest); err != nil {
		return err
	}
	// Undo freeze: the databases were detached as shards earlier.
	if increment > 0 && last == highest || increment < 0 && last == lowest {
		bound := "NO MAXVALUE"
		if increment < 0 {
			bound = "NO MINVALUE"
		}
		if _, err := tx.Exec(ctx, fmt.Sprintf("ALTER SEQUENCE %s INCREMENT %d %s", name, of.Increment, bound)); err != nil {
			return err
		}
		increment = of.Increment
	}
	if increment != of.Increment {
		return fmt.Errorf("the sequence has INCREMENT %d, but the sequence of the same name in seqd has INCREMENT %d; if the two are unrelated, use a separate database in seqd", of.Increment, increment)
	}
	if lag := (from - last) / increment; lag > 0 || lag == 0 && from == last && !called {
		_, err := tx.Exec(ctx, "SELECT seqd.nextval_range($1::text::regclass, $2)", name, lag+1)
		return err
	}
	return nil
}

// nextAfter returns the first value after from that s would reach with its INCREMENT.
func nextAfter(from int64, s *pginspect.Sequence) int64 {
	steps := (from - s.Last) / s.Increment
	return s.Last + (steps+1)*s.Increment
}
