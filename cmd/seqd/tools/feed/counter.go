package feed

import (
	"context"
	"errors"
	"fmt"
	"math"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// counter is a sequence in seqd from which blocks of values are allocated. A counter value is valid only within one
// transaction, which must have locked seqd_feed.blocks.
//
// A counter allocates ranges of consecutive integers, regardless of the increments of the target sequences. A new
// counter has an increment of 1 or -1, but an existing sequence with a larger increment works too.
type counter struct {
	tx          pgclient.Tx
	name        string     // Untrusted, because it can come from a comment in a target database.
	schema, sql pgsql.Text // The sequence's schema and qualified name, quoted.
	direction   direction
	exists      bool
	stride      uint64
	at          int64 // Forward coordinate of the last allocated integer.
	end         int64 // Forward coordinate of the counter's own bound.
}

// openCounter reads the seqd sequence with the given name or alias. It is not an error if the sequence does not
// exist.
func openCounter(ctx context.Context, tx pgclient.Tx, name string, d direction) (*counter, error) {
	c := &counter{tx: tx, direction: d, stride: 1, at: nowhere, end: math.MaxInt64}
	err := tx.QueryRow(ctx, `SELECT n, to_regclass(n) IS NOT NULL
FROM (SELECT coalesce((SELECT sequence FROM seqd_feed.aliases WHERE name = $1), $1) AS n) AS resolved`, name).
		Scan(&c.name, &c.exists)
	if err != nil {
		return nil, err
	}

	schema, sequence, err := pgsql.ParseName(c.name)
	if err != nil {
		return nil, err
	}

	c.schema, c.sql = pgsql.Identifier(schema), pgsql.Name(schema, sequence)
	if !c.exists {
		return c, nil
	}
	if err := tx.UseSequence(ctx, schema, sequence); err != nil {
		return nil, err
	}

	var s pginspect.Sequence
	err = tx.QueryRow(ctx,
		"SELECT last_value, is_called, seqincrement, seqmin, seqmax, coalesce((SELECT "+pginspect.ValuesSQL+
			" FROM pg_seclabel WHERE objoid = seqrelid AND provider = 'seqd'), '') FROM "+c.sql+
			", pg_sequence WHERE seqrelid = $1::text::regclass",
		c.name).Scan(&s.Last, &s.Called, &s.Increment, &s.Min, &s.Max, &s.Values)
	if err != nil {
		return nil, err
	}
	if s.Values != "" {
		return nil, fmt.Errorf("the sequence %s in seqd has the label option values=%s, but seqd feed requires a sequence without that label option",
			c.name, s.Values)
	}
	if directionOf(&s) != d {
		return nil, fmt.Errorf("the sequence %s in seqd counts in the opposite direction from the database's sequence",
			c.name)
	}

	c.stride, c.at, c.end = stride(&s), position(&s), bounds(&s).last
	return c, nil
}

// advance moves the counter forward until it has reached the given forward coordinate. It creates the sequence in
// seqd if necessary. It allocates the skipped values instead of calling setval. It therefore never moves the
// sequence backward, even if applications call nextval concurrently.
func (c *counter) advance(ctx context.Context, to int64) error {
	if !c.exists {
		return c.create(ctx, to)
	}

	for c.at < to {
		if _, err := c.take(ctx, min(distance(c.at, to), math.MaxInt64)); err != nil {
			return err
		}
	}

	return nil
}

func (c *counter) create(ctx context.Context, at int64) error {
	err := c.tx.Exec(ctx, pgsql.Format("CREATE SCHEMA IF NOT EXISTS %s; CREATE SEQUENCE %s INCREMENT %d MINVALUE %d MAXVALUE %d; SELECT setval(%s, %d)",
		c.schema, c.sql, c.direction.unit(), int64(math.MinInt64), int64(math.MaxInt64),
		pgsql.Literal(c.name), c.direction.convert(at)))
	c.exists = true
	c.at = at
	return err
}

// take allocates a range of at least width integers. The range is shorter if the sequence reaches its bound first.
func (c *counter) take(ctx context.Context, width uint64) (span, error) {
	var b pginspect.Block
	if err := c.tx.QueryRow(ctx, "SELECT first, last FROM seqd.nextval_range($1::text::regclass, $2)",
		c.name, int64((width-1)/c.stride+1)).Scan(&b.First, &b.Last); err != nil {
		return span{}, err
	}

	s := c.direction.span(b)

	// The range also includes the integers that the counter skipped before its first value. With INCREMENT 10, for
	// example, the value 30 stands for 21 to 30.
	s.first -= int64(min(c.stride-1, distance(c.at, s.first)-1))
	c.at = s.last
	return s, nil
}

// blockFor allocates the next block of values for m and records it in seqd. The block ends well after
// "after", which is a forward coordinate. If m is running out of values and the new block is adjacent to its
// current one, blockFor returns the two merged into one.
func (c *counter) blockFor(ctx context.Context, m *member, after int64) (span, error) {
	block, floor, err := c.recorded(ctx, m.holder())
	if err != nil {
		return span{}, err
	}

	own := bounds(m.s)
	if m.ownsBlock() && block.last <= own.last { // The record of the current block is about to be replaced.
		if err := c.record(ctx, m.holder()+previousSuffix, own, floor); err != nil {
			return span{}, err
		}
	}

	// An earlier attempt may have recorded a block in seqd and then failed to apply it. That block is reused, so
	// that repeated failures do not use up the sequence's values.
	block = m.unapplied(block)
	if !m.suffices(block, after) {
		if c.at >= m.limit {
			return span{}, errors.New("no values are left below the limit of the sequence or of a column that uses it")
		}
		if block, err = c.take(ctx, min(widthOf(m.s, m.size), distance(c.at, m.limit))); err != nil {
			return span{}, err
		}
		block.last = min(block.last, m.limit)
	}

	if m.need == needMore && block.first-1 == own.last {
		block.first = own.first
	}

	return block, c.record(ctx, m.holder(), block, max(floor, m.floor()))
}

// recorded reads the row of seqd_feed.blocks for the target sequence that "holder" identifies. It returns that
// sequence's block of values and its floor (see member.floor). If there is no such row, the block is empty.
func (c *counter) recorded(ctx context.Context, holder string) (block span, floor int64, err error) {
	var b pginspect.Block
	err = c.tx.QueryRow(ctx, "SELECT first, last, floor FROM seqd_feed.blocks WHERE sequence = $1 AND server = $2",
		c.name, holder).
		Scan(&b.First, &b.Last, &floor)
	if errors.Is(err, pgclient.ErrNoRows) {
		return noBlock, nowhere, nil
	}

	return c.direction.span(b), c.direction.convert(floor), err
}

func (c *counter) record(ctx context.Context, holder string, block span, floor int64) error {
	b := c.direction.block(block)
	err := c.tx.Exec(ctx, `
INSERT INTO seqd_feed.blocks (sequence, server, first, last, floor) VALUES ($1, $2, $3, $4, $5)
ON CONFLICT (sequence, server) DO UPDATE SET first = $3, last = $4, floor = $5, taken = now()`,
		c.name, holder, b.First, b.Last, c.direction.convert(floor))
	return err
}

// raiseFloors raises the floor in every record of the counter and of its aliases.
func (c *counter) raiseFloors(ctx context.Context, floor int64) error {
	further := pgsql.Text("greatest")
	if c.direction == descending {
		further = "least"
	}
	return c.tx.Exec(ctx, "UPDATE seqd_feed.blocks SET floor = "+further+
		"(floor, $2::int8) WHERE sequence = $1 OR sequence IN (SELECT name FROM seqd_feed.aliases WHERE sequence = $1)",
		c.name, c.direction.convert(floor))
}

// frozen reports whether the counter has reached its bound, as it has after source.freeze.
func (c *counter) frozen() bool { return c.exists && c.at == c.end }

// unfreeze lets the counter allocate values again after source.freeze has stopped it. This is needed when seqd feed
// resumes managing databases that seqd return --shard has detached.
//
// The parameter "databases" is the number of databases that are about to get blocks. unfreeze fails if more
// databases than that were detached, because the others could generate the same values as the new blocks.
func (c *counter) unfreeze(ctx context.Context, databases int) error {
	if !c.frozen() {
		return nil
	}

	var shards int
	err := c.tx.QueryRow(ctx, "SELECT count(*) FROM seqd_feed.shards WHERE sequence = $1", c.name).Scan(&shards)
	if err != nil {
		return err
	}
	if shards > databases {
		return fmt.Errorf("%d databases were detached with \"seqd return --shard\" and now generate this sequence's values on their own; list all of those databases in --to", shards)
	}
	if err := c.tx.Exec(ctx, "DELETE FROM seqd_feed.shards WHERE sequence = $1", c.name); err != nil {
		return err
	}

	c.stride = 1
	return c.setEnd(ctx, math.MaxInt64, c.direction.unit())
}

// claim registers a database as a shard. It fails if that shard would overlap the shard of another database.
func (c *counter) claim(ctx context.Context, shard Shard, database string) error {
	var other Shard
	err := c.tx.QueryRow(ctx,
		"SELECT number, shards FROM seqd_feed.shards WHERE sequence = $1 AND (shards <> $3 OR number = $2 AND database <> $4) LIMIT 1",
		c.name, shard.Number, shard.Of, database).Scan(&other.Number, &other.Of)
	switch {
	case err == nil:
		return fmt.Errorf("--shard %d/%d would generate some of the same IDs as another database, on which seqd return was already run with --shard %d/%d",
			shard.Number, shard.Of, other.Number, other.Of)
	case !errors.Is(err, pgclient.ErrNoRows):
		return err
	}

	return c.tx.Exec(ctx, "INSERT INTO seqd_feed.shards VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING",
		c.name, shard.Number, shard.Of, database)
}

// setEnd sets the increment and the MAXVALUE of the seqd sequence. For a descending sequence, it sets MINVALUE
// instead of MAXVALUE.
func (c *counter) setEnd(ctx context.Context, end, increment int64) error {
	bound := pgsql.Text("MAXVALUE")
	if c.direction == descending {
		bound = "MINVALUE"
	}

	err := c.tx.Exec(ctx, pgsql.Format("ALTER SEQUENCE %s AS bigint INCREMENT %d %s %d",
		c.sql, increment, bound, c.direction.convert(end)))
	c.end = end
	return err
}
