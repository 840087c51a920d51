package detach

import (
	"context"
	"errors"
	"fmt"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// Shard selects the values that a database uses after it is detached. The field Of is the number of shards, and Number
// is between 1 and Of. With three shards, for example, each database uses every third value, so the databases never
// overlap. The zero value means that the user has not said how many databases there are.
type Shard struct{ Number, Of int64 }

// first returns the first value past "after" that belongs to the shard. The mapping of values to shards does not
// depend on "after", so shards do not overlap even if they are detached at different times.
func (s Shard) first(after, increment int64) int64 {
	for v := after + increment; ; v += increment {
		steps := (v - mod(v, increment)) / increment
		if mod(steps, s.Of) == s.Number%s.Of {
			return v
		}
	}
}

// mod returns the non-negative remainder of the division a / by.
func mod(a, by int64) int64 {
	by = max(by, -by)
	return (a%by + by) % by
}

// frozen reports whether the counter c has reached its bound, as it has after source.freeze.
func frozen(c *pginspect.Sequence) bool { return position(c) == bounds(c).last }

// checkCounter returns an error unless a shard can start after the position of the sequence's counter.
func (m *member) checkCounter(src *sourceState) error {
	c := src.counterOf(m)
	name := pgsql.Printable(src.resolve(m.key))
	switch {
	case c == nil:
		return fmt.Errorf("seqd has no record of the block of values that this sequence uses. Check that --from names the right server and database, and that the role can read the sequence %s there. If seqd has lost that sequence, create it, and then %s",
			name, m.advanceAdvice(name))
	case c.Values != "":
		return fmt.Errorf("the sequence %s in seqd has the label option values=%s, so it cannot have supplied the block; check --from",
			name, c.Values)
	case directionOf(c) != m.direction():
		return fmt.Errorf("the sequence %s in seqd counts in the opposite direction; check --from", name)
	case position(c) >= m.block().last:
		return nil
	case frozen(c):
		return fmt.Errorf("seqd has no record of the block of values that this sequence uses, and another database was detached with a start before the end of that block, so it can repeat this database's IDs. Advance its sequence past the blocks of all databases now, by a multiple of its INCREMENT. Then run ALTER SEQUENCE %s NO %s in seqd, and %s",
			name, m.direction().endOption(), m.advanceAdvice(name))
	}

	return fmt.Errorf("seqd has no record of the block of values that this sequence uses. Check that --from names the right server and database. If seqd was restored from a backup, %s",
		m.advanceAdvice(name))
}

// advanceAdvice tells the user how to correct a counter that has lost its position.
func (m *member) advanceAdvice(counter string) string {
	return fmt.Sprintf("run SELECT seqd.advance(%s, N) in seqd, where N is past every ID of this sequence in the detached databases, and at least its furthest %s in the others (%d in this one)",
		pgsql.Literal(counter), m.direction().endOption(), m.s.Note.Last)
}

// freeze registers the database of m as the given shard, and stops the named counter from allocating any more values.
// It returns the last allocated value as a forward coordinate.
//
// The databases of different shards avoid each other's values only if their sequences have the same increment. The
// first call therefore stores the increment of m in the counter, and later calls compare with it.
func (s *source) freeze(ctx context.Context, counter *pginspect.Sequence, m *member, shard Shard) (int64, error) {
	c := *counter
	err := s.update(ctx, func(ctx context.Context, tx pgclient.Tx) error {
		if err := tx.UseSequence(ctx, c.Schema, c.Name); err != nil {
			return err
		}

		// Read the counter again, now that nothing else can allocate a block or freeze it.
		err := tx.QueryRow(ctx, "SELECT last_value, is_called, seqincrement, seqmin, seqmax FROM "+c.SQL()+
			", pg_sequence WHERE seqrelid = "+c.Literal()+"::regclass").
			Scan(&c.Last, &c.Called, &c.Increment, &c.Min, &c.Max)
		if err != nil {
			return err
		}

		if frozen(&c) && c.Increment != m.s.Increment {
			return fmt.Errorf("this sequence had INCREMENT %d in a database that was already detached with \"seqd return --shard\", but has INCREMENT %d in this database; make the increments equal first",
				c.Increment, m.s.Increment)
		}
		if err := claim(ctx, tx, c.String(), shard, m.db.identity); err != nil {
			return err
		}

		d := m.direction()
		return tx.Exec(ctx, pgsql.Format("ALTER SEQUENCE %s AS bigint INCREMENT %d %s %d",
			c.SQL(), m.s.Increment, d.endOption(), d.convert(position(&c))))
	})

	return position(&c), err
}

// claim registers a database as a shard. It fails if that shard would overlap the shard of another database.
func claim(ctx context.Context, tx pgclient.Tx, counter string, shard Shard, database identity) error {
	var other Shard
	var owner identity
	err := tx.QueryRow(ctx,
		"SELECT number, shards, database FROM seqd_feed.shards WHERE sequence = $1 AND (shards <> $3 OR number = $2 AND database <> $4) LIMIT 1",
		counter, shard.Number, shard.Of, database).Scan(&other.Number, &other.Of, &owner)
	if errors.Is(err, pgclient.ErrNoRows) {
		return tx.Exec(ctx, "INSERT INTO seqd_feed.shards VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING",
			counter, shard.Number, shard.Of, database)
	} else if err != nil {
		return err
	}

	advice := "Use the same N and a different K for each database"
	if other.Of == 1 {
		advice = "That database uses every value, so this one must stay within its block"
	}
	if owner.lineage() == database.lineage() {
		advice += fmt.Sprintf(". If that was an unfinished run on this same database, and not on a copy, first run this in seqd: %s",
			pgsql.Format("DELETE FROM seqd_feed.shards WHERE sequence = %s AND number = %d",
				pgsql.Literal(counter), other.Number))
	}

	return fmt.Errorf("--shard %d/%d would generate some of the same IDs as another database, on which seqd return was already run with --shard %d/%d. %s",
		shard.Number, shard.Of, other.Number, other.Of, advice)
}
