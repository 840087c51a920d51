// Package capacity enforces the limits on stored data: --table-memory for rows and --catalog-memory for object
// definitions and, separately, for the state of sequences (see sequences.go). It also warns before one of these limits,
// or the limit on keys, is reached.
//
// A limit covers what is committed, plus what the sessions of this node hold privately: temporary tables and
// uncommitted changes. It is checked before a change is proposed and never when a log entry is applied, so existing
// data always loads, and nodes with different limits stay identical.
//
// Private data never blocks a small change. Otherwise any role could stop all writes by filling a temporary table.
// Committed data is still bounded, because every change is checked against it.
//
// Committed data blocks the largest user first. The others can use a reserve above the limit (see package fairshare).
package capacity

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/fairshare"
)

// Limits holds the limits that all sessions of a node share. A nil Limits imposes none.
type Limits struct {
	// Keys returns the use of key memory, whose limit the leader enforces. It can be nil.
	Keys func() Usage

	rows    limit[*engine.Contents]
	catalog limit[*engine.Catalog]
	// sequences counts sequences instead of bytes. Its private data is that of the commits in progress.
	sequences limit[*engine.Catalog]
	// admitting serializes the admission of sequences, so that a claim that will be rejected cannot block another.
	admitting sync.Mutex
	// versions is the size of all row versions that sessions hold privately, including those that replace a
	// committed row and those that only a savepoint keeps.
	versions atomic.Int64

	keyAlarm alarm
}

// New returns the limits for rows and for the catalog, in bytes. A limit of 0 means no limit.
func New(rows, catalog int64, log *slog.Logger) *Limits {
	return &Limits{
		rows: limit[*engine.Contents]{
			max:      rows,
			alarm:    alarm{store: rowStore, log: log},
			newSizer: func() sizer[*engine.Contents] { return new(engine.RowSizer) },
		},
		catalog: limit[*engine.Catalog]{
			max:      catalog,
			alarm:    alarm{store: catalogStore, log: log},
			newSizer: func() sizer[*engine.Catalog] { return new(engine.CatalogSizer) },
		},
		sequences: limit[*engine.Catalog]{
			max:      engine.SequencesThatFit(catalog),
			alarm:    alarm{store: sequenceStore, log: log},
			newSizer: func() sizer[*engine.Catalog] { return new(engine.SequenceCounter) },
		},
		keyAlarm: alarm{store: keyStore, log: log},
	}
}

// Usage is the memory in use and its limit, in bytes.
type Usage struct{ Used, Limit int64 }

// Usage returns the usage of both limits, including private data. The usage of the catalog is that of the definitions
// or that of the sequences' state, whichever is closer to the limit.
func (l *Limits) Usage(c *engine.Contents) (rows, catalog Usage) {
	catalog = l.catalog.usage(c.Catalog)
	catalog.Used = max(catalog.Used, l.sequenceState(c.Catalog).Used)
	return l.rows.usage(c), catalog
}

// Check returns a warning for each limit that is nearly reached, and logs the warnings that are due. Call it
// periodically, because data also grows without a commit on this node.
//
// It ignores private data. During a commit, the same rows are briefly both private and committed.
func (l *Limits) Check(c *engine.Contents, keys Usage) (warnings []string) {
	check := func(a *alarm, u Usage) {
		a.observe(u)
		if u.percent() >= fairshare.WarnPercent {
			warnings = append(warnings, a.warning(u))
		}
	}

	check(&l.keyAlarm, keys)
	check(&l.rows.alarm, l.rows.committed(c))
	check(&l.catalog.alarm, l.catalog.committed(c.Catalog))
	check(&l.sequences.alarm, l.sequenceState(c.Catalog))

	return warnings
}

// DropMeters releases the states that were measured last, which can hold data that has since been deleted. The next
// measurement then visits all data.
func (l *Limits) DropMeters() {
	if l != nil {
		l.rows.dropSizer()
		l.catalog.dropSizer()
		l.sequences.dropSizer()
	}
}

// sizer measures the size of a state, quickly if it resembles the state that was measured last.
type sizer[State any] interface{ Measure(State) int64 }

// limit is the limit on one kind of data.
type limit[State any] struct {
	max      int64
	private  atomic.Int64 // Bytes of temporary data, plus the growth of open transactions.
	newSizer func() sizer[State]
	alarm    alarm
	ledger   fairshare.Ledger

	mu       sync.Mutex
	sizer    sizer[State] // Nil unless a measurement was made within keepSizer.
	expiry   *time.Timer
	measured int64     // The result of the last measurement, in bytes.
	dropped  time.Time // When the sizer was last dropped.
}

// keepSizer is how long an unused sizer is kept. It must expire because it keeps the last measured state in memory,
// even after another node has deleted that data. While there is a limit, Limits.Check keeps it up to date instead.
const keepSizer = 30 * time.Second

func (l *limit[State]) measure(s State) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.sizer == nil {
		l.sizer = l.newSizer()
	}

	if l.expiry == nil {
		l.expiry = time.AfterFunc(keepSizer, l.dropSizer)
	} else {
		l.expiry.Reset(keepSizer)
	}

	l.measured = l.sizer.Measure(s)
	return l.measured
}

func (l *limit[State]) dropSizer() {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.sizer != nil {
		l.sizer = nil
		l.dropped = time.Now()
	}
}

func (l *limit[State]) usage(s State) Usage { return Usage{l.measure(s) + l.private.Load(), l.max} }

// small returns the size up to which a session's private data counts as small: 16 KiB of a 64 MiB limit.
func (l *limit[State]) small() int64 { return l.max / 4096 }

// committed returns the usage without private data. It measures nothing if there is no limit.
func (l *limit[State]) committed(s State) Usage {
	if l.max == 0 {
		return Usage{}
	}

	// After DropMeters, memory is short, and a measurement would visit all data. A warning can wait.
	l.mu.Lock()
	justDropped := l.sizer == nil && time.Since(l.dropped) < keepSizer
	used := l.measured
	l.mu.Unlock()

	if !justDropped {
		used = l.measure(s)
	}
	return Usage{used, l.max}
}

func (l *limit[State]) warnIfNearlyFull(s State) {
	if l.max != 0 {
		l.alarm.observe(l.usage(s))
	}
}
