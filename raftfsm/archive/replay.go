package archive

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/hold"
)

// State is the state with which a new cluster can start.
type State struct {
	Header  codec.Header
	Store   *engine.Store
	Cluster *codec.Cluster
	Age     time.Duration // Time since the archive was last written.

	Decision hold.Decision // Whether a restore from the archive starts on hold.
}

// readNewest returns the newest copy on any primary. It needs no privilege to write.
func readNewest(ctx context.Context, store Store) (view, candidate, error) {
	v, err := survey(ctx, store, thoroughly, time.Now)
	if err != nil {
		return v, candidate{}, err
	}
	c, err := v.newest(candidate.primary)
	return v, c, err
}

// Replay returns the state that a restore would produce, but detached and without a hold. It only reads, and the
// cluster may be running. If the replay fails and the cluster has meanwhile completed a newer snapshot, Replay starts
// again.
func Replay(ctx context.Context, store Store) (*State, error) {
	v, c, err := readNewest(ctx, store)
	for err == nil {
		s, replayErr := replay(ctx, store, c.Place, c.header)
		if replayErr == nil {
			const stated = false // Nobody has stated that the copy has every record.
			s.Cluster.Archive = attachment.State{}
			s.Age = c.Age
			s.Decision = v.decide(c, stated)
			return s, nil
		}

		base := c.base
		v, c, err = readNewest(ctx, store)
		if err != nil || c.base == base { // After a new snapshot, the failure may be due to pruning.
			return nil, replayErr
		}
	}

	return nil, err
}

// readTimeout is how long a replay waits for the next record.
const readTimeout = time.Minute

// replay returns the state at the given tip, with the margin skipped and without the old cluster's members and
// requests.
func replay(ctx context.Context, store Store, at Place, tip header) (*State, error) {
	if err := checkRestorable(store.Target(), tip); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	silence := time.AfterFunc(readTimeout, cancel)
	defer silence.Stop()

	c := contents{base: tip.base, last: Link{Number: tip.base - 1}}
	err := store.Read(ctx, at, tip.base, tip.Number, func(row Row) error {
		silence.Reset(readTimeout)
		return c.add(row)
	})
	if err != nil {
		return nil, err
	}
	if c.last != tip.Link {
		return nil, errDamaged("record %d has disappeared", tip.Number)
	}

	fsm, err := c.apply(tip.cluster)
	if err != nil {
		return nil, err
	}

	h, s, cluster := fsm.State()
	a := cluster.Archive
	if a.Phase != attachment.Attached {
		tip.stage = closed // A snapshot has overtaken the record that closes the archive.
		return nil, checkRestorable(store.Target(), tip)
	}

	for _, m := range c.marks { // A writer's records can precede the entry with its mark.
		if !a.Contains(m.ID, m.End) {
			a.Earlier = append(a.Earlier, m)
		}
	}

	h.Index = tip.index + 1
	s.SkipEach(h.Index, func(db *engine.Database, seq *engine.Sequence, at sequence.State) uint64 {
		if awaitsLoad(s, db, seq, at) {
			return 0
		}

		return attachment.Steps(seq, at, a.Margin, a.Heartbeat.Time)
	})

	return &State{
		Header:  h,
		Store:   s,
		Cluster: &codec.Cluster{Format: engine.NewestFormat, Largest: cluster.Largest, Archive: a},
	}, nil
}

// awaitsLoad reports whether a failed or running load of a dump has yet to set a sequence's position. Such a sequence
// must not skip the margin, because seqd would then assume that the load had reached it. Without a skip, it is
// suspended after the restore (see engine.Unpositioned).
func awaitsLoad(s *engine.Store, db *engine.Database, seq *engine.Sequence, at sequence.State) bool {
	u, _ := db.Unpositioned(seq.OID)
	if at.IsCalled || u == (engine.Unpositioned{}) {
		return false
	}
	return u.Suspended || !s.Counters(engine.SequenceID{Database: db.OID, Sequence: seq.OID}).InUse()
}

// contents collects the newest snapshot and the entries after it. Nothing is applied until all records have been read,
// so that the store's transaction is short.
type contents struct {
	base    uint64
	last    Link
	parts   []io.Reader
	entries []fragment // Whole entries.
	partial []byte     // The start of the next entry.
	marks   []attachment.Mark
}

// add collects the next row. It fails unless the row is intact and continues the previous one.
func (c *contents) add(row Row) error {
	if row.Number != c.last.Number+1 {
		return errDamaged("records %d to %d are missing", c.last.Number+1, row.Number-1)
	}

	r, err := decode(row)
	if err != nil {
		return err
	}
	if r.Number != c.base && r.previous != c.last.Checksum {
		return errDamaged("record %d does not continue record %d", r.Number, c.last.Number)
	}

	c.last = r.Link

	if n := len(c.marks); n == 0 || c.marks[n-1].ID != r.mark {
		c.marks = append(c.marks, attachment.Mark{ID: r.mark})
	}
	c.marks[len(c.marks)-1].End = r.index

	if r.snapshot == c.base {
		c.parts = append(c.parts, bytes.NewReader(r.part))
	}

	for _, f := range r.fragments {
		if f.offset == 0 {
			c.partial = nil
		}
		c.partial = append(c.partial, f.data...)
		if f.rest == 0 {
			f.data = c.partial
			c.partial = nil
			c.entries = append(c.entries, f)
		}
	}

	return nil
}

// apply loads the snapshot into a new state machine, and applies the entries that follow it.
func (c *contents) apply(cluster string) (*raftfsm.FSM, error) {
	fsm := raftfsm.New(cluster)
	snapshot := io.MultiReader(c.parts...)
	c.parts = nil // Each part is freed once it has been read.
	if err := fsm.Restore(io.NopCloser(snapshot)); err != nil {
		return nil, problem("could not load the archive's snapshot: %w", err)
	}
	defer fsm.WaitAsync()

	for _, e := range c.entries {
		if e.index <= fsm.LastIndex() { // This includes an entry that began before the first record.
			continue
		}
		if _, err := codec.DecodeEntry(e.data); err != nil { // Apply would panic.
			return nil, problem("could not apply log entry %d of the archive: %w", e.index, err)
		}
		fsm.Apply(&raft.Log{Index: e.index, Term: e.term, Data: e.data})
	}

	return fsm, nil
}
