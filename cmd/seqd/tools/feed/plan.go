package feed

import (
	"errors"
	"fmt"
	"math"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// need is the reason why a member needs a new block. Its text is shown to the user.
type need string

const (
	needNothing    need = ""
	needFirst      need = "seqd feed does not manage the sequence yet"
	needMore       need = "the current block of values is running out"
	needOwn        need = "the current block of values was assigned to a different sequence or server"
	needBounds     need = "the sequence's bounds were altered"
	needExclusive  need = "the current block of values overlaps that of another database"
	needAboveFloor need = "another database may have used values in this sequence's current range"
)

// decide sets the member's need and block size, or the verdict that keeps it from getting a block.
func (m *member) decide(o *Options) {
	s, g := m.s, m.group
	m.limit = bounds(s.Unfed()).last
	if s.Note != nil {
		m.limit = min(m.limit, m.direction().convert(s.Note.Ends))
	}
	m.size = o.blockSize(m)
	_, _, damaged := pginspect.SplitComment(s.Comment)
	switch {
	case damaged != nil:
		m.problem = damaged
	case s.Note == nil && o.exclusion(m) != "":
		m.leftAlone = o.exclusion(m)
	case s.Cycle:
		m.problem = errors.New("the sequence has CYCLE, so it will repeat its assigned values; run ALTER SEQUENCE … NO CYCLE")
	case !s.Read:
		m.problem = errors.New("cannot read the sequence's current value: it is locked, or the role lacks the SELECT privilege")
	case m.direction() != g.direction:
		m.problem = fmt.Errorf("the sequence counts in the opposite direction from %s in seqd or in another database", g.counter)
	case s.Note == nil:
		m.need, m.foreign = needFirst, true
	case !s.Note.Limits(s):
		m.need, m.foreign = needBounds, true
	case !m.ownsBlock():
		m.need, m.foreign = needOwn, len(m.copyOf) > 0
	case g.overlapsOthers(m):
		m.need, m.foreign = needExclusive, true
	case position(s) < g.floor:
		m.need = needAboveFloor
	case m.runningOut() && (m.extendable() || !m.db.dumping || m.urgent()):
		// pg_dump reads a sequence's bounds as of its snapshot, but the position as of now. A dump cannot be restored
		// if the sequence moves to another block in between, so the move waits for as long as it safely can.
		m.need = needMore
	}
}

// exclusion returns the reason to leave an unfed sequence alone that is evident without reading its tables, or "".
func (o *Options) exclusion(m *member) string {
	switch {
	case o.Except.Match(m.s):
		return "excluded by --except"
	case len(o.Only) > 0 && !o.Only.Match(m.s):
		return "not selected by --only"
	case m.s.Cycle:
		return "it has CYCLE, so its values are meant to repeat"
	case m.history.detached:
		return "it was detached while this process was running; restart seqd feed to manage it again"
	}
	return ""
}

// extendable reports whether no value after the member's block has been allocated. The block can then simply grow.
func (m *member) extendable() bool { return m.group.reached == bounds(m.s).last }

// runningOut reports whether it is time for the next block. Moving to another block discards the rest of the current
// one, so it happens later than an extension.
func (m *member) runningOut() bool {
	return m.left() < m.size/5 || m.extendable() && m.left() < m.size/2
}

// urgent reports whether inserts will soon fail unless the member gets a block.
func (m *member) urgent() bool { return m.timeLeft() < 5*time.Minute || m.left() < m.size/20 }

// These are the default minimum block sizes. A block must survive a sudden burst of inserts until the next poll,
// even if the sequence was idle before. In a wide type, the only cost of a large block is longer numbers.
const (
	minBlockBigInt  = 1_000_000
	minBlockInteger = 20_000
)

// blockSize returns the number of values for the member's next block. The block should last for o.Ahead, but use only
// a small share of the sequence's range. An explicit o.Block is a minimum that overrides this share.
func (o *Options) blockSize(m *member) uint64 {
	width := float64(distance(bounds(m.s.Unfed()).first, m.limit)) + 1
	share := width / float64(stride(m.s)) / 1000
	if width <= math.MaxUint16 {
		share *= 50 // Otherwise a small batch would use up a smallint block.
	}
	byRate := m.history.rate.perSecond * o.Ahead.Seconds()
	switch {
	case o.Block != 0:
		return max(o.Block, uint64(min(byRate, share)))
	case width > math.MaxUint32:
		return uint64(max(min(max(byRate, minBlockBigInt), share), 10))
	}
	return uint64(max(min(max(byRate, minBlockInteger), share), 10))
}

// job is a list of members that get their blocks together or not at all. It has one member, except when sequences of
// the same name are fed for the first time: feeding only some of those would not make their values unique.
type job []*member

// formJobs returns the jobs for all members that need a block and have passed their checks.
func formJobs(members []*member) (jobs []job) {
	firstByName := map[string]int{}
	for _, m := range members {
		if m.need == needNothing || !m.passed() {
			continue
		}
		if m.need == needFirst {
			if i, ok := firstByName[m.s.SQL()]; ok {
				jobs[i] = append(jobs[i], m)
				continue
			}
			firstByName[m.s.SQL()] = len(jobs)
		}
		jobs = append(jobs, job{m})
	}
	return jobs
}

// after returns the forward coordinate that all new blocks of the job must follow, whatever the counter's position.
func (j job) after() int64 {
	after := j[0].group.floor
	for _, m := range j {
		after = max(after, position(m.s), m.rows)
	}
	return after
}

func (j job) fail(err error) {
	for _, m := range j {
		m.problem = err
	}
}

// shareVerdicts applies the verdict on an unfed sequence to the unfed sequences of the same name in other databases.
func shareVerdicts(members []*member) {
	cause := map[string]*member{}
	for _, m := range members {
		if name := m.s.SQL(); m.s.Note == nil && !m.passed() && cause[name] == nil {
			cause[name] = m
		}
	}
	for _, m := range members {
		switch c := cause[m.s.SQL()]; {
		case c == nil || m.s.Note != nil || !m.passed():
		case c.problem != nil:
			m.problem = fmt.Errorf("the sequence of the same name in %s cannot be managed by seqd feed: %w", c.db.name, c.problem)
		default:
			m.leftAlone = fmt.Sprintf("the sequence of the same name in %s is left alone: %s", c.db.name, c.leftAlone)
		}
	}
}

// errHeldBack is the problem of a sequence that passed its checks, but whose database is left unchanged.
var errHeldBack = errors.New("another check failed, and the first run of seqd feed changes a database only if all checks pass")

// holdBackFirstRun keeps every database that is not fed yet unchanged if any check of such a database has failed,
// or if failed is true.
func holdBackFirstRun(members []*member, failed bool) {
	for _, m := range members {
		failed = failed || !m.db.fed && m.problem != nil
	}
	for _, m := range members {
		if failed && !m.db.fed && m.need == needFirst && m.passed() {
			m.problem = errHeldBack
		}
	}
	shareVerdicts(members)
}

// checkNames reports members that have the same name but do not share a counter, because linkRenamed could not link
// their counters. Such a member is still fed, but its values are not unique across the databases.
func checkNames(members []*member) {
	first := map[string]*member{}
	for _, m := range members {
		other := first[m.s.SQL()]
		switch {
		case m.s.Note == nil:
		case other == nil:
			first[m.s.SQL()] = m
		case other.group != m.group && m.problem == nil:
			m.problem = fmt.Errorf("after a rename, this sequence and the sequence of the same name in %s can return the same values; "+
				"seqd feed cannot coordinate them, because their ranges or directions differ", other.db.name)
		}
	}
}
