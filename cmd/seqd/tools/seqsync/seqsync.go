// Package seqsync implements seqd sync, which copies sequence positions from one database to another. It moves
// sequences forward only, and it is safe while applications use them.
//
// Run reads both databases and pairs their sequences. For each pair it computes a goal, which is the value that the
// target must return next (pair.go, rows.go). It then moves the sequences of the target (move.go). Finally it compares
// those sequences with the target's rows again.
package seqsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// Options holds the arguments of Run.
type Options struct {
	From, To     string // connection strings of the source and the target
	Only, Except pginspect.Patterns
	Map          []string      // pairs of different names, each written as SOURCE=TARGET
	Margin       uint64        // number of additional values to skip after the source
	MaxGap       uint64        // largest gap between IDs that a sequence is moved across
	Scan         int64         // size in bytes of the largest table to scan without an index
	Wait         time.Duration // how long to retry sequences that are locked
	DryRun       bool          // whether to stop before the first change
	Check        bool          // like DryRun, but the role need not be able to change the target
}

// maxMoves is the maximum number of moves per sequence. A sequence is moved again if new rows have overtaken it.
const maxMoves = 3

// database is one side of the copy.
type database struct {
	*pginspect.Database
	conn     *pginspect.Conn
	isSeqd   bool
	readOnly bool
	restored bool                // whether the server is a seqd node whose data comes from a restore or a recovery
	keys     map[uint32]keyState // by the OID of the sequence; read only for the target
	// nodeCached holds the OIDs of the sequences that have seqd's label order=node.
	nodeCached []uint32
}

// Run synchronizes the target with the source. The report describes each sequence that was moved or needs
// attention. After an error, Run returns a report only if it may have moved sequences.
func Run(ctx context.Context, o Options) (*Report, error) {
	var source *database
	var sourceErr error
	var reading sync.WaitGroup
	reading.Go(func() { source, sourceErr = open(ctx, o.From) })
	target, err := open(ctx, o.To)
	reading.Wait()
	defer source.close()
	defer target.close()
	if sourceErr != nil {
		return nil, fmt.Errorf("cannot read the source: %w", sourceErr)
	} else if err != nil {
		return nil, fmt.Errorf("cannot read the target: %w", err)
	}
	r := &Report{Source: pginspect.Where(source.conn), Target: pginspect.Where(target.conn), preview: o.DryRun || o.Check}
	pairs, err := plan(ctx, source, target, o, r)
	if err == nil && !o.Check {
		err = checkWritable(target, pairs)
	}
	if err != nil {
		return nil, fmt.Errorf("%w (nothing was changed)", err)
	}
	if !r.preview {
		err = apply(ctx, target, pairs, o)
	}
	r.describe(source, target, pairs)
	return r, err
}

func open(ctx context.Context, dsn string) (*database, error) {
	conn, err := pginspect.ConnectAs(ctx, dsn, "seqd sync")
	if err != nil {
		return nil, err
	}
	db := &database{conn: conn}
	err = conn.QueryRow(ctx, `
SELECT EXISTS (SELECT FROM pg_settings WHERE name = 'seqd.max_staleness'), current_setting('transaction_read_only') = 'on',
  EXISTS (SELECT FROM pg_settings WHERE name = 'seqd.restored' AND setting = 'on'),
  ARRAY(SELECT objoid::int8 FROM pg_seclabel WHERE provider = 'seqd' AND label LIKE '%order=node%')`).
		Scan(&db.isSeqd, &db.readOnly, &db.restored, &db.nodeCached)
	if err == nil {
		db.Database, err = pginspect.Read(ctx, conn)
	}
	if err != nil {
		conn.Close()
		return nil, db.wrap(err)
	}
	return db, nil
}

// close closes the connection. db can be nil.
func (db *database) close() {
	if db != nil {
		db.conn.Close()
	}
}

// wrap adds the name of the database to err, which can be nil.
func (db *database) wrap(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted")
	}
	return fmt.Errorf("%s: %s", pginspect.Where(db.conn), pginspect.Reason(err))
}

// isFatal reports whether err prevents all further statements.
func (db *database) isFatal(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || db.conn.IsClosed())
}

// matching returns the sequences that match a pattern.
func (db *database) matching(pattern string) []*pginspect.Sequence {
	return slices.DeleteFunc(slices.Clone(db.Sequences), func(s *pginspect.Sequence) bool { return !pginspect.Patterns{pattern}.Match(s) })
}

// plan pairs the sequences and reads everything that determines their goals. It changes nothing.
func plan(ctx context.Context, source, target *database, o Options, r *Report) ([]*pair, error) {
	if err := target.prepareChecks(ctx); err != nil {
		return nil, err
	}
	pairs, err := match(source, target, o, r)
	if err != nil {
		return nil, err
	}
	pairs = r.dropUnread(source, target, pairs)
	for _, p := range pairs {
		p.checkDefinitions()
	}
	if err := checkDirection(ctx, source, target, pairs, o, r); err != nil {
		return nil, err
	}
	source.SearchNonUnique = target.restored // The rows are the only evidence, so none may be ignored.
	if err := readSourceRows(ctx, source, pairs, o); err != nil {
		return nil, err
	}
	// The source may get its IDs from the target, and may have received more since the target's positions were read.
	// Read those positions again, so that the target does not wrongly appear to be behind.
	var supplying []*pginspect.Sequence
	for _, p := range pairs {
		if p.behind() && p.target.Called && p.source != nil {
			supplying = append(supplying, p.target)
		}
	}
	if err := target.ReadPositions(ctx, target.conn, supplying); err != nil {
		return nil, target.wrap(err)
	}
	return pairs, readTargetRows(ctx, target, pairs, o)
}

// checkWritable returns an error unless the role can move every sequence that is behind. The UPDATE privilege would
// allow setval, but not the lock that makes setval safe.
func checkWritable(target *database, pairs []*pair) error {
	if target.readOnly {
		return fmt.Errorf("the target, %s, is read-only; connect to the primary, or use --check", pginspect.Where(target.conn))
	}
	denied := filter(pairs, func(p *pair) bool { return p.behind() && !p.target.Alterable })
	if len(denied) == 0 {
		return nil
	}
	first := denied[0].target
	return fmt.Errorf("the role does not own %d of the sequences that must be advanced, and only an owner can lock a sequence. For example, %s belongs to %s. "+
		"Use --print-grants to print the SQL that grants the privileges, or --except to omit the sequences", len(denied), first.SQL(), first.Owner)
}

// apply moves the sequences that are behind. After each move, it checks them against the target's rows again.
func apply(ctx context.Context, target *database, pairs []*pair, o Options) error {
	pairs = filter(pairs, func(p *pair) bool { return p.behind() || p.mayHaveCachedValues() && p.target.Alterable })
	for range maxMoves {
		if err := target.move(ctx, pairs, o.Wait); err != nil {
			return err
		}
		if err := readTargetRows(ctx, target, pairs, o); err != nil {
			return err
		}
		pairs = filter(pairs, (*pair).behind)
	}
	for _, p := range pairs {
		_, cause := p.goal()
		p.failure = "new rows keep arriving with IDs that are ahead of the sequence (" + cause + "); stop the writers on the source, or use --margin"
	}
	return nil
}

func filter(pairs []*pair, keep func(*pair) bool) []*pair {
	return slices.DeleteFunc(slices.Clone(pairs), func(p *pair) bool { return !keep(p) })
}
