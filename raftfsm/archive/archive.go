// Package archive copies the Raft log to a Store outside the cluster, and restores a cluster from it.
//
// Invariant: a restore continues after every value returned, and contains every change acknowledged. Four rules keep
// it:
//
//  1. No client learns of a change until it is archived (Archiver.Await). Only the leader's own successful append
//     counts, because a row that can be read need not be durable.
//  2. A sequence may be ahead of the archive, but only by the margin that a restore skips (package attachment).
//  3. Each append names its predecessor, and a leader continues only a record that its own history contains. Otherwise
//     the cluster is a copy, or has been replaced, and it is fenced (attempt.go).
//  4. A process whose disk may be a copy serves only after an append of its own (verdict.go).
//
// These rules assume one table that loses nothing. The files survey.go and choice.go choose among its copies on several
// servers, and notice when one may have lost records. "The archive" in docs/internals/design.md has an
// overview.
//
// An Archiver runs on every node. A Founder runs in the commands that create a cluster, and on an empty node.
//
// DDL can redirect a call, so the state machine lists what unarchived DDL has redefined (engine/redefinition.go), and
// calls that use those objects wait. Queries of the catalog wait too, but only warn in an outage, because drivers need
// them to connect.
//
// Values beyond the margin are uncovered, as are all new values of a sequence with an unarchived definition or
// position. The accounting is replicated, so it survives a failover. Larger reservations could not replace the margin:
// they enlarge every crash's gap, and do not cover unused sequences.
//
// Each leadership logs a random mark, which its records carry. The newest record is the tip. The archive is ahead if
// its tip has a mark or an entry that the cluster lacks. If it has lost records instead, the leader sends them again. A
// new leader asks a quorum whether a voter's disk was reverted, and steps down after a pause that could hide another
// leader.
//
// # Phases
//
// The phase is replicated (attachment/state.go), so every later leader knows it.
//
//   - None: Nothing waits. When all voters name an empty archive, the phase becomes Attaching. seqd init instead
//     creates its cluster as Attached.
//   - Attaching: Nothing waits, and the archive cannot be restored yet. When the archive has caught up, the phase
//     becomes Attached.
//   - Attached: Rules 1 and 2 apply. When the operator detaches, the phase becomes Detached. When the archive is ahead,
//     the phase becomes Fenced.
//   - Detached: Nothing waits. The leader closes the archive against restores. When the archive is ahead, the phase
//     becomes Superseded. When the table is empty, the phase becomes Attaching.
//   - Superseded: The cluster does not serve. It is not fenced, because it may have returned more than the archive
//     covers. When no voter has --archive, the cluster goes on hold, and the phase becomes Detached.
//   - Fenced: The cluster does not serve. This phase never ends.
//
// # Evidence and verdicts
//
// A leader serves only while its verdict is "permitted". The first matching case decides (verdict.go:verdict,
// archive.TestEveryVerdict).
//
//   - The phase is Fenced or Superseded: fenced, superseded. An earlier leader has had proof.
//   - The node has no --archive: permitted, unless the cluster is attached, in which case the node could not keep
//     rules 1 and 3.
//   - The archive has had less than half a second to answer, or neither it nor a quorum has answered: undecided. They
//     may have evidence.
//   - The tip is ahead of a detached cluster: superseded. The leader stops before it has logged that.
//   - The leader has appended, or the cluster is not attached and the archive has nothing against it: permitted. Of two
//     copies, only one can append.
//   - This process has only ever found another cluster's archive: unrelated. Its cluster may have been created in the
//     place of a lost one.
//   - The cluster is attached, and a voter's disk was reverted: revertedVoter. That vote can elect a leader that lacks
//     entries.
//   - This process has followed a serving leader: permitted. Its data is that leader's, so an outage does not prevent a
//     failover.
//   - The operator has detached from an archive that is still unreadable: permitted. That is the way out if the archive
//     is lost.
//   - Anything else: unverified. The disk may be a copy.
//
// # Several servers
//
// Rules 3 and 4 assume one table that loses nothing, but PostgreSQL can have two primaries, and a failover can lose
// commits. Each record therefore has a stamp with its origin: the system identifier, the timeline, and the OIDs of the
// database and the table. Heartbeats replicate the origin that is in use. A survey reads the tip on every server, and
// the leader chooses one copy for all operations. The file choice.go has the three rules for that.
//
// The choice lasts for one attempt. Every attempt begins with new connections, and ends when an append fails, or when
// further surveys show that the URL has stopped leading to the chosen copy (watch.go). A proxy leaves open connections
// alone when it moves, so successful appends prove nothing about the URL.
//
// A restore continues the copy with the most of the log. Package hold decides whether it starts on hold
// (survey.go:decide). While a leader writes lost records again, its stamps say how much is still owed, so the first
// record after a failover is no proof.
//
// archive.TestModel runs these functions in every interleaving of two clusters, two servers and four faults. It checks
// that no value repeats and no healthy cluster is fenced, apart from the risks that docs/guarantee.md lists, and that
// an outdated cluster stays stopped. archive.TestModelFindsMistakes removes one rule at a time. Raft, snapshots and DDL
// are left to the simulation.
package archive

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/archive/attachment"
)

const (
	// DefaultMargin lets a bigint sequence return 2,700 values per second during an outage of one hour.
	DefaultMargin = 10_000_000
	// Timeout is how long requests wait for an archive that makes no progress. It also limits each append.
	Timeout = 5 * time.Second

	defaultPartBytes     = 256 << 10
	defaultSnapshotAfter = 4 << 20
)

// Options holds a node's settings. The zero value means that it has no archive.
type Options struct {
	Store  Store
	Margin *uint64 // The margin of a new attachment. If nil, it is DefaultMargin, or that of the restored archive.

	// The following fields are for a Founder.

	Restore  string // ID of the lost cluster that the new one replaces.
	Complete bool   // The operator states that the copy to restore has all records of that cluster.
	Hold     bool   // The operator asks for a hold even if the restore needs none.
	// Unfinished is the ID of a cluster that an interrupted creation may have left in the archive, or "".
	Unfinished string
	// RestoreCommand is the command line of seqd restore for this node, which errors show. It may be "".
	RestoreCommand string

	// PartBytes limits the entries and the part of a snapshot in one record. SnapshotAfter is the least growth between
	// two snapshots, in bytes. Only tests set them.
	PartBytes     int
	SnapshotAfter int
}

func (o Options) partBytes() int        { return cmp.Or(o.PartBytes, defaultPartBytes) }
func (o Options) snapshotAfter() uint64 { return uint64(cmp.Or(o.SnapshotAfter, defaultSnapshotAfter)) }

func (o Options) marginOr(fallback uint64) uint64 {
	if o.Margin == nil {
		return fallback
	}
	return *o.Margin
}

func (o Options) target() string {
	if o.Store == nil {
		return ""
	}
	return o.Store.Target()
}

// Config holds the dependencies of an Archiver.
type Config struct {
	Options
	Cluster string
	// FromNothing is true if the cluster is known not to come from a restore or a recovery.
	FromNothing bool
	FSM         *raftfsm.FSM
	Logger      *slog.Logger
	Now         func() time.Duration // A monotonic clock that keeps running while the machine is suspended.
	Wall        func() time.Time
	Clock       QuorumClock

	// Entry reads a committed entry of the Raft log.
	Entry func(index uint64, l *raft.Log) error
	// Commit logs a note in the given term. For a heartbeat, it fails unless the node is serving.
	Commit func(ctx context.Context, term uint64, n attachment.Note) error
	// Hold logs the beginning of a hold in the given term.
	Hold func(ctx context.Context, term uint64) error
	// Followed reports whether this process has served as leader, or has caught up with a leader that was serving.
	Followed func() bool
	// NonVoter reports whether this node is not meant to vote, so that it never leads.
	NonVoter func() bool
	// CheckVoters returns an error unless all voters could take over the archive at the target. If that is empty, none
	// of them may have an archive.
	CheckVoters func(ctx context.Context, target string) error
	// RevertedVoter names a voter that has just started without entries which it once had, or returns "". If too few
	// voters have responded to tell, known is false.
	RevertedVoter func(context.Context) (name string, known bool)
	// Advanced is called when Cover or Overdue may have changed, and Decided when MayServe may have. Neither may block.
	Advanced func()
	Decided  func()
}

// QuorumClock is implemented by wallclock.Clock.
type QuorumClock interface {
	allocator.WallClock
	Await(context.Context) (millis int64, known bool)
}

// Archiver is a node's connection to the archive. A node without Options.Store has one too, because its cluster may be
// attached.
type Archiver struct {
	Config
	appended atomic.Uint64          // Highest index that an append of this process has archived.
	written  atomic.Int64           // When the last successful append of any leader began, by Config.Now.
	writer   atomic.Pointer[writer] // Nil unless this node is the leader.
	probed   atomic.Pointer[probe]
	paused   atomic.Pointer[period] // See history.paused.
	recheck  chan struct{}          // Makes the next probe start at once.
	stop     context.CancelFunc
	probing  sync.WaitGroup
	warned   sync.Map // The keys of warnOnce.
	settings settings
	silence  silence
}

// New returns an Archiver. It must be called before Raft is started.
func New(c Config) *Archiver {
	a := &Archiver{Config: c, stop: func() {}, recheck: make(chan struct{}, 1)}
	a.settings.since = c.Now()
	a.written.Store(int64(c.Now()))
	a.probed.Store(&probe{})
	a.paused.Store(&period{})
	c.FSM.OnArchiveNote(a.noted)

	return a
}

// Start begins to check the store in the background.
func (a *Archiver) Start() {
	if a.Store != nil {
		var ctx context.Context
		ctx, a.stop = context.WithCancel(context.Background())
		a.probing.Go(func() { a.probe(ctx) })
	}
}

// Stop ends all work. Start, Lead, Follow and Stop must not be called concurrently.
func (a *Archiver) Stop() {
	a.Follow()
	a.stop()
	a.probing.Wait()
}

// noted is called when the state machine has applied a note or restored a snapshot. A leader wakes everything that
// depends on the state. A follower takes the time of the last append from the heartbeat.
func (a *Archiver) noted() {
	if w := a.writer.Load(); w != nil {
		w.update(func(*progress) {})
		signal(w.wake)
		a.Decided()
		return
	}

	now := a.Now()
	age := time.Duration(a.FSM.Archive().Heartbeat.Age) * time.Millisecond
	a.written.Store(int64(now - age))
}

// history returns the replicated state of the archive, together with what only this process knows.
func (a *Archiver) history() history {
	s := a.FSM.Archive()
	return history{
		State:       s,
		cluster:     a.Cluster,
		wrote:       s.Heartbeat.Written(),
		paused:      *a.paused.Load(),
		fromNothing: a.FromNothing,
		onHold:      a.FSM.Catalog().OnHold(),
		followed:    a.Followed(),
		named:       s.Target == a.target(),
	}
}

// warnOnce logs a warning, unless this process has logged one with the same key.
func (a *Archiver) warnOnce(key, message string, args ...any) {
	if _, logged := a.warned.LoadOrStore(message+key, nil); !logged {
		a.Logger.Warn(message, args...)
	}
}

// age returns the time since the last successful append of any leader began.
func (a *Archiver) age() time.Duration { return a.Now() - time.Duration(a.written.Load()) }

func (a *Archiver) attached() bool { return a.FSM.Archived() != math.MaxUint64 }

// Archived returns an index up to which the log is archived, or math.MaxUint64 unless the cluster is attached.
func (a *Archiver) Archived() uint64 { return max(a.FSM.Archived(), a.appended.Load()) }

// Wake makes the leader archive its new entries without delay.
func (a *Archiver) Wake() {
	if w := a.writer.Load(); w != nil {
		signal(w.wake)
	}
}

// Await waits until the log is archived up to index, or the cluster is not attached. If it has to wait, it fails when
// the archive is overdue or ctx is done, and with allocator.ErrNotServing if this node is not the leader.
func (a *Archiver) Await(ctx context.Context, index uint64) error {
	if index <= a.Archived() {
		return nil
	}
	a.Wake()
	return a.await(ctx, func(*progress) bool { return index <= a.Archived() })
}

// AwaitWrite implements allocator.Archive. It waits until one more append has succeeded or the cluster has detached,
// and fails like Await. It requests a heartbeat, so that the writer has an entry to append.
func (a *Archiver) AwaitWrite(ctx context.Context) error {
	w := a.writer.Load()
	if w == nil {
		return allocator.ErrNotServing
	}

	last := w.progress.Load().tip.Link
	signal(w.beat)
	return a.await(ctx, func(p *progress) bool { return p.tip.Link != last || !a.attached() })
}

// Admit delays a new change while the change could not be archived. If that lasts for Timeout, Admit fails, and the
// caller must not propose the change. The change thus fails without effect, and does not stop the sequences and readers
// that would depend on it.
func (a *Archiver) Admit(ctx context.Context) error {
	if !a.attached() {
		return nil
	}

	// While a snapshot catches up, the archive is not overdue, and each of its parts repeats this check.
	began := time.Now()
	admitted := false
	err := a.await(ctx, func(p *progress) bool {
		admitted = p.current || !a.attached()
		return admitted || time.Since(began) >= Timeout
	})
	if err == nil && !admitted {
		return errUnavailable
	}

	return err
}

// await waits until done accepts the writer's progress. It fails if the archive is overdue, the leadership ends, or ctx
// is done.
func (a *Archiver) await(ctx context.Context, done func(*progress) bool) error {
	w := a.writer.Load()
	if w == nil {
		return allocator.ErrNotServing
	}

	for p := w.progress.Load(); !done(p); p = w.progress.Load() {
		if p.overdue {
			return errUnavailable
		}

		select {
		case <-p.changed:
		case <-w.ctx.Done():
			return allocator.ErrNotServing
		case <-ctx.Done():
			return allocator.Canceled(ctx)
		}
	}

	return nil
}

// Flush gives a working archive a moment to catch up before the leader stops.
func (a *Archiver) Flush() {
	ctx, cancel := context.WithTimeout(context.Background(), firstContact)
	defer cancel()

	index := a.FSM.LastIndex()
	a.Wake()
	// If the wait fails, the margin covers the rest.
	_ = a.await(ctx, func(p *progress) bool { return !p.current || index <= a.Archived() })
}

// Cover implements allocator.Archive. It returns which values of a sequence a restore would not return again. The
// second result is false if the cluster is not attached, in which case no value has to wait.
func (a *Archiver) Cover(id engine.SequenceID) (attachment.Cover, bool) {
	if !a.attached() {
		return attachment.Cover{}, false
	}
	return a.FSM.Cover(id, a.appended.Load())
}

// Overdue implements allocator.Archive. It returns an error if this node is the leader, and has tried for Timeout
// without a successful append.
func (a *Archiver) Overdue() *sqlstate.Error {
	if w := a.writer.Load(); w != nil && w.progress.Load().overdue {
		return errUnavailable
	}
	return nil
}

// MayRenew returns an error if worker leases must not be renewed, because the cluster is attached and its last append
// is older than attachment.Window. A restored cluster may have replaced this one so long ago that it could reassign a
// worker ID.
func (a *Archiver) MayRenew() error {
	if a.attached() && a.age() > attachment.Window {
		return errUnavailable
	}
	return nil
}

// Inherited implements workers.Archive. It returns for how long the cluster that this one has replaced may go on
// renewing the worker lease with the given log index, or 0 if the lease does not predate a restore. The time exceeds
// the limit of MayRenew by a quarter, because each clock may drift by 10%.
func (a *Archiver) Inherited(index uint64) time.Duration {
	if index >= a.FSM.Archive().Restored {
		return 0
	}
	return attachment.Window + attachment.Window/4
}

// SequenceClock returns the clock for time-ordered sequences. In a long outage, it stops shortly before the time that a
// restore would skip to. The sequences then advance only by counting, instead of jumping beyond their margin.
func (a *Archiver) SequenceClock() allocator.WallClock { return sequenceClock{a.Clock, a} }

type sequenceClock struct {
	allocator.WallClock
	a *Archiver
}

func (c sequenceClock) Now() (millis int64, known bool) {
	const reserved = 2 * time.Second // More than a sequence reserves ahead of the clock.
	millis, known = c.WallClock.Now()

	w := c.a.writer.Load()
	lagging := c.a.attached() && w != nil && !w.progress.Load().current
	if !lagging {
		return millis, known
	}

	if s := c.a.FSM.Archive(); s.Margin > 0 && s.Clock.Earliest != 0 {
		limit := s.Clock.Earliest + (attachment.Window - reserved).Milliseconds()
		millis = min(millis, limit)
	}

	return millis, known
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// pause waits for the given time or for a signal. It returns false if ctx is done.
func pause(ctx context.Context, d time.Duration, early <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-early:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
