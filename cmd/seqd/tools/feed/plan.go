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
	needUnused     need = "the sequence was set back to values that it has already returned"
	needAboveFloor need = "another database may have used values in this sequence's current range"
)

// decideAll groups the members and decides what each of them needs, without any I/O. It returns the aliases that must
// be stored in seqd.
func (o *Options) decideAll(members []*member, src *sourceState) []link {
	findNamesakes(members)
	links := linkNames(members, src)
	formGroups(members, src)

	for _, m := range members {
		m.decide(o)
	}

	for _, m := range members {
		m.refuseIfInseparable()
	}

	return links
}

// notedLimit returns the last value that fits the sequence, and fitted its columns when it got its block.
func (m *member) notedLimit() int64 {
	limit := bounds(m.s.Unfed()).last
	if n := m.s.Note; n != nil {
		return min(limit, m.direction().convert(n.Ends))
	}
	return limit
}

// decide determines whether the sequence needs a new block of values, and of what size. If the sequence must not or
// cannot get one, decide sets m.leftAlone or m.problem.
func (m *member) decide(o *Options) {
	s := m.s
	g := m.group
	m.limit = m.notedLimit()
	m.size = o.blockSize(m)

	m.overlap = m.findOverlap()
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
		m.need = needFirst
		m.foreign = true
	case !s.Note.Limits(s):
		m.need = needBounds
		m.foreign = true
	case !m.ownsBlock():
		m.need, m.foreign = needOwn, len(m.copyOf) > 0 || m.isUsedCopy()
	case m.overlap != nil && m.overlap.ofBlocks:
		m.need = needExclusive
		m.foreign = true
	case position(s) < g.floor:
		m.need = needAboveFloor
	case m.history.reached != nil && position(s) < *m.history.reached:
		m.need = needUnused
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
	case len(o.Only) > 0 && !o.selects(m):
		return "not selected by --only"
	case m.s.Cycle:
		return "the sequence has CYCLE, so its values are meant to repeat"
	case m.history.detached:
		return "the sequence was detached from seqd feed while this process was running; restart seqd feed to manage the sequence again"
	}

	return ""
}

// selects reports whether --only names the sequence, or the sequence of the same column in another database.
func (o *Options) selects(m *member) bool {
	for peer := range m.peers() {
		if o.Only.Match(peer.s) {
			return true
		}
	}
	return o.Only.Match(m.s)
}

// extendable reports whether the sequence's block of values is the last one that was allocated. Such a block can be
// extended instead of replaced.
func (m *member) extendable() bool {
	last := bounds(m.s).last
	return m.group.reached == last || (!m.reserved.empty() && m.reserved.first-1 == last)
}

// runningOut reports whether the sequence should get more values now. A block that can be extended gets them when
// half of m.size is left. Any other block is replaced when a fifth is left, because its remaining values are lost.
func (m *member) runningOut() bool {
	return m.left() < m.size/5 || (m.extendable() && m.left() < m.size/2)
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
// exceeds the share. The same holds for cacheReserve.
func (o *Options) blockSize(m *member) uint64 { return max(o.sizeByRate(m), m.cacheReserve()) }

// cacheReserve returns the block size that the sequence's CACHE requires. Every session takes CACHE values at once,
// and discards them when the sequence gets a new block. The last fifth of a block must suffice for all sessions.
func (m *member) cacheReserve() uint64 {
	if m.s.Cache <= 1 {
		return 0
	}
	return uint64(min(5*float64(m.s.Cache)*float64(m.db.connections), 1<<60))
}

func (o *Options) sizeByRate(m *member) uint64 {
	width := float64(distance(bounds(m.s.Unfed()).first, m.limit)) + 1
	share := width / float64(stride(m.s)) / 1000
	if width <= math.MaxUint16 {
		share *= 50 // A smallint range is so small that one batch of inserts could otherwise use up a block.
	}

	byRate := m.rate.perSecond * o.Ahead.Seconds()
	switch {
	case o.Block != 0:
		return max(o.Block, uint64(min(byRate, share)))
	case width > math.MaxUint32:
		return uint64(max(min(max(byRate, minBlockBigInt), share), 10))
	}

	return uint64(max(min(max(byRate, minBlockInteger), share), 10))
}

// job is a list of sequences that get new blocks of values together. Usually it has one sequence. The sequences of a
// group that get their first blocks form one job. Their values would not be unique if only some of them got a block.
type job []*member

// formJobs returns the jobs for all sequences that need a block of values and have passed their checks.
func formJobs(members []*member) (jobs []job) {
	firstByGroup := map[*group]int{}
	for _, m := range members {
		if !m.pending() {
			continue
		}

		if m.need == needFirst {
			if i, ok := firstByGroup[m.group]; ok {
				jobs[i] = append(jobs[i], m)
				continue
			}
			firstByGroup[m.group] = len(jobs)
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

// shareVerdicts treats sequences of the same name or column alike if seqd feed does not manage them yet. If one of
// them is excluded or fails a check, the others get no block of values either.
func shareVerdicts(members []*member) {
	causes := map[string]*member{}
	for _, m := range members {
		for _, name := range m.names {
			if m.s.Note == nil && !m.passed() && causes[name] == nil {
				causes[name] = m
			}
		}
	}

	for _, m := range members {
		for _, name := range m.names {
			switch c := causes[name]; {
			case c == nil || c.db == m.db || m.s.Note != nil || !m.passed():
			case c.problem != nil:
				m.problem = fmt.Errorf("seqd feed cannot manage the corresponding sequence %s: %w", c, c.problem)
			default:
				m.leftAlone = fmt.Sprintf("seqd feed also skips the corresponding sequence %s: %s", c, c.leftAlone)
			}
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
		failed = failed || (!m.db.fed && m.problem != nil)
	}

	for _, m := range members {
		if failed && !m.db.fed && m.need == needFirst && m.passed() {
			m.problem = errHeldBack
		}
	}

	shareVerdicts(members)
}
