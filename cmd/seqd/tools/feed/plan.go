package feed

import (
	"errors"
	"fmt"
	"math"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// need is the reason why a sequence needs a new block of values. Its text is shown to the user.
type need string

const (
	needNothing    need = ""
	needFirst      need = "seqd feed does not manage the sequence yet"
	needMore       need = "the current block of values is running out"
	needOwn        need = "the current block of values was assigned to a different sequence or server"
	needBounds     need = "the sequence's bounds were altered"
	needExclusive  need = "the sequence's range of values overlaps a range assigned to another database"
	needAboveFloor need = "another database may have used values in this sequence's current range"
)

// decide determines whether the sequence needs a new block of values, and of what size. If the sequence must not or
// cannot get one, decide sets m.leftAlone or m.problem.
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
		m.problem = fmt.Errorf("this sequence and the corresponding sequence %s (in seqd or in another database) count in opposite directions", g.counter)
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
		// pg_dump reads a sequence's bounds from its snapshot, but reads the current last_value later. If the
		// sequence moves to another block of values in between, the dump cannot be restored. During a dump, such a
		// move is therefore postponed until it is urgent.
		m.need = needMore
	}
}

// exclusion returns the reason why seqd feed should not start to manage the sequence, or "" if there is none. It
// considers only reasons that do not require reading tables.
func (o *Options) exclusion(m *member) string {
	switch {
	case o.Except.Match(m.s):
		return "excluded by --except"
	case len(o.Only) > 0 && !o.Only.Match(m.s):
		return "not selected by --only"
	case m.s.Cycle:
		return "the sequence has CYCLE, so its values are meant to repeat"
	case m.history.detached:
		return "the sequence was detached from seqd feed while this process was running; restart seqd feed to manage the sequence again"
	}
	return ""
}

// extendable reports whether the sequence's block of values is the last one that was allocated. Such a block can be
// extended instead of replaced.
func (m *member) extendable() bool { return m.group.reached == bounds(m.s).last }

// runningOut reports whether the sequence should get more values now. A block that can be extended gets them when
// half of m.size is left. Any other block is replaced when a fifth is left, because its remaining values are lost.
func (m *member) runningOut() bool {
	return m.left() < m.size/5 || m.extendable() && m.left() < m.size/2
}

// urgent reports whether inserts will soon fail unless the sequence gets more values.
func (m *member) urgent() bool { return m.timeLeft() < 5*time.Minute || m.left() < m.size/20 }

// These are the default minimum numbers of values in a block. A block must last until the next poll, even if an
// idle sequence suddenly gets a burst of inserts. In a wide type, the only cost of a large block is longer IDs.
const (
	minBlockBigInt  = 1_000_000
	minBlockInteger = 20_000
)

// blockSize returns the number of values in the sequence's next block. The block should last for o.Ahead, but is
// limited to a small share of the sequence's range. If o.Block is set, the result is at least o.Block, even if that
// exceeds the share.
func (o *Options) blockSize(m *member) uint64 {
	width := float64(distance(bounds(m.s.Unfed()).first, m.limit)) + 1
	share := width / float64(stride(m.s)) / 1000
	if width <= math.MaxUint16 {
		share *= 50 // A smallint range is so small that one batch of inserts could otherwise use up a block.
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

// job is a list of sequences that get new blocks of values together. Usually it has one sequence. When sequences of
// the same name in several databases get their first blocks, they form one job. Their values would not be unique if
// only some of them got a block.
type job []*member

// formJobs returns the jobs for all sequences that need a block of values and have passed their checks.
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

// after returns the furthest value that is known to be in use, as a forward coordinate. The job's new blocks of
// values must begin after it, even if the sequence in seqd has not reached it.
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

// shareVerdicts treats sequences of the same name alike if seqd feed does not manage them yet. If one of them is
// excluded or fails a check, its namesakes in the other databases get no block of values either.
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
			m.problem = fmt.Errorf("seqd feed cannot manage the sequence of the same name in database %s: %w", c.db.name, c.problem)
		default:
			m.leftAlone = fmt.Sprintf("seqd feed also skips the sequence of the same name in database %s: %s", c.db.name, c.leftAlone)
		}
	}
}

// errHeldBack is reported for a sequence that passed its own checks, but gets no block of values because another
// check failed. See holdBackFirstRun.
var errHeldBack = errors.New("this sequence was not changed, because a check failed for another sequence or database; the first run of seqd feed changes a database only if all checks pass")

// holdBackFirstRun makes the first run of seqd feed all-or-nothing. It affects only new databases, in which seqd
// feed manages no sequence yet. None of them gets a block of values if a check fails in any of them, or if the
// caller sets "failed".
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

// checkNames sets an error for sequences that have the same name but take their values from different sequences in
// seqd. That happens after a rename that linkRenamed could not handle. Such a sequence still gets blocks of values,
// but its values are not unique across the databases.
func checkNames(members []*member) {
	first := map[string]*member{}
	for _, m := range members {
		other := first[m.s.SQL()]
		switch {
		case m.s.Note == nil:
		case other == nil:
			first[m.s.SQL()] = m
		case other.group != m.group && m.problem == nil:
			m.problem = fmt.Errorf("after a rename, this sequence has the same name as a sequence in %s, and the two can return the same values; "+
				"seqd feed cannot coordinate them, because their ranges or directions differ", other.db.name)
		}
	}
}
