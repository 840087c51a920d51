package feed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pginspect"
)

// source is the connection to seqd, which has the sequences and the record of blocks.
type source struct {
	dsn  string
	conn *pgx.Conn
}

// patience is how long a server has to answer. One that has frozen would keep the others waiting.
const patience = time.Minute

// record is where the source notes whose block is whose, in the transaction that takes it.
const record = `
CREATE SCHEMA IF NOT EXISTS seqd_feed;
CREATE TABLE IF NOT EXISTS seqd_feed.blocks (
  sequence text, server text, first bigint NOT NULL, last bigint NOT NULL, floor bigint NOT NULL,
  taken timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (sequence, server))`

func (s *source) connect(ctx context.Context) error {
	if s.conn != nil && !s.conn.IsClosed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	conn, err := pginspect.Connect(ctx, s.dsn)
	if err != nil {
		return err
	}
	var there *string
	err = conn.QueryRow(ctx, "SELECT to_regclass('seqd_feed.blocks')::text").Scan(&there)
	if err == nil && there == nil { // only then: the lock of a feeder that died with its node lasts some seconds
		_, err = conn.Exec(ctx, "SELECT pg_advisory_xact_lock(hashtext('seqd_feed'));"+record)
	}
	if err != nil {
		_ = conn.Close(ctx)
		return fmt.Errorf("%s: %s", pginspect.Where(conn), pginspect.Reason(err))
	}
	s.conn = conn
	return nil
}

// known is what the source has noted.
type known struct {
	blocks map[[2]string]Block // by sequence and server
	floors map[string]int64    // by sequence: the farthest of all databases when they were taken over
	at     map[string]int64    // last_value of each sequence
}

func (s *source) read(ctx context.Context) (*known, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	k := &known{blocks: map[[2]string]Block{}, floors: map[string]int64{}, at: map[string]int64{}}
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

// alone keeps other feeders from taking blocks until COMMIT. An advisory lock would do, but for the
// seconds in which a new leader gives none.
const alone = "LOCK TABLE seqd_feed.blocks IN SHARE ROW EXCLUSIVE MODE"

// errTaken says that another feeder was quicker.
var errTaken = errors.New("another seqd feed process has already allocated a block for the sequence")

// beginning is where the first block of a server begins.
type beginning struct {
	behind int64 // the farthest value that the databases have: the source gives nothing up to it
	floor  int64 // the farthest value that did not come from the source
}

// take takes n values for a server, if its block is still the one that was seen, and notes them. A
// block that goes on where the last one ends is added to it, if from is nil.
func (s *source) take(ctx context.Context, name, server string, seen *Block, n uint64, from *beginning, of *pginspect.Sequence) (b Block, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, alone); err != nil {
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
			if err := s.beyond(ctx, tx, name, from.behind, of); err != nil {
				return err
			}
		}
		room, err := s.room(ctx, tx, name, of)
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
		// Each restart of a server leaves a row behind. A server that still has so old a block gets another.
		_, err = tx.Exec(ctx, "DELETE FROM seqd_feed.blocks WHERE sequence = $1 AND taken < now() - interval '30 days'", name)
		return err
	})
	return b, err
}

// room is how many values there are until the end of a sequence that is fed: another database may
// have a larger type.
func (s *source) room(ctx context.Context, tx pgx.Tx, name string, of *pginspect.Sequence) (uint64, error) {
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

// end makes a sequence of the source give nothing more, and returns the last value that it has given.
func (s *source) end(ctx context.Context, name string) (last int64, err error) {
	err = pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, alone); err != nil {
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

// beyond makes the source's sequence go on behind a value. It is made if it is not there.
func (s *source) beyond(ctx context.Context, tx pgx.Tx, name string, from int64, of *pginspect.Sequence) error {
	var last, increment, lowest, highest int64
	var called bool
	var there *string
	if err := tx.QueryRow(ctx, "SELECT to_regclass($1)::text", name).Scan(&there); err != nil {
		return err
	}
	if there == nil {
		start := after(from, of)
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
	if increment > 0 && last == highest || increment < 0 && last == lowest { // see end: all databases were returned as shards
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
	if behind := (from - last) / increment; behind > 0 || behind == 0 && from == last && !called {
		_, err := tx.Exec(ctx, "SELECT seqd.nextval_range($1::text::regclass, $2)", name, behind+1)
		return err
	}
	return nil
}

// after is the first value behind from that a sequence would reach.
func after(from int64, s *pginspect.Sequence) int64 {
	steps := (from - s.Last) / s.Increment
	return s.Last + (steps+1)*s.Increment
}
