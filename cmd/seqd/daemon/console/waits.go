package console

import (
	"cmp"
	"fmt"
	"time"

	"seqd/protocol/phrase"
)

// The page shows at most blocksMax groups of blocked sessions, and WaitsMax sessions of each.
const (
	blocksMax = 10
	WaitsMax  = 5
)

// BlockedAfter is how long a session must wait before it counts as blocked. Shorter waits are part of normal work.
const BlockedAfter = time.Second

// queryMax is the maximum length of a query on the page, in bytes.
const queryMax = 200

// Block describes the sessions that wait for one session, directly or through others.
type Block struct {
	Root     Session // Has held a lock for BlockedAfter, and is not waiting for one. Its PID is 0 if there is none.
	Holds    string  // The lock of Root, as the object of a sentence.
	Shared   bool    // Other sessions hold that lock too.
	Deadlock bool    // The sessions wait for each other.
	Blocked  int     // Number of sessions that have waited for BlockedAfter.
	Waits    []Wait  // The oldest waits, at least one.
}

// Session is a row of pg_stat_activity. If its node has not listed it, only the PID is set.
type Session struct {
	PID                         int32
	Application, Role, Database string
	State, Query                string
	WaitEvent                   string // What an active session is waiting for, if anything.
	InTransaction               bool
	InState, Transaction        time.Duration // Ages of the state and of the transaction.
}

// Wait describes a session that is waiting for a lock.
type Wait struct {
	Session
	For   string // The lock, as the object of a sentence.
	Since time.Duration
}

type blockRow struct {
	Headline, Root, Query string
	Advice, SQL           string
	Waits                 []waitRow
	More                  string // Counts the sessions that Waits omits; "" if there are none.
	blocked               int
}

type waitRow struct{ Says, Query string }

// name returns the words for a session that can follow "session".
func (s *Session) name() string {
	if s.Application == "" {
		return fmt.Sprint(s.PID)
	}
	return fmt.Sprintf("%d (%s)", s.PID, visible(s.Application))
}

// sessionsAre returns "1 session is" or "2 sessions are".
func sessionsAre(n int, noun string) string {
	if n == 1 {
		return "1 " + noun + " is"
	}
	return counted(int64(n), noun) + " are"
}

// addBlocks fills in the section on lock waits.
func (v *page) addBlocks(blocks []Block) {
	for i := range blocks {
		b := &blocks[i]
		v.blocked += b.Blocked
		if len(v.Blocks) < blocksMax {
			v.Blocks = append(v.Blocks, newBlockRow(b))
		}
	}

	v.MoreBlocked = v.blockedBeyond(blocksMax)
}

// blockedBeyond returns a sentence that counts the sessions that are not in the first n groups, or "".
func (v *page) blockedBeyond(n int) string {
	rest := v.blocked
	for _, b := range v.Blocks[:min(len(v.Blocks), n)] {
		rest -= b.blocked
	}

	if rest == 0 {
		return ""
	}
	return sessionsAre(rest, "more session") + " blocked by other sessions"
}

// blockProblems returns the summary's entries for blocked sessions.
func (v *page) blockProblems() (all []problem) {
	for _, b := range v.Blocks[:min(len(v.Blocks), namedMax)] {
		all = append(all, problem{state: warn, says: b.Headline, more: b.Root + " " + b.Advice, sql: b.SQL})
	}

	if rest := v.blockedBeyond(namedMax); rest != "" {
		all = append(all, problem{state: warn, says: rest})
	}

	return all
}

func newBlockRow(b *Block) blockRow {
	v := blockRow{Headline: sessionsAre(b.Blocked, "session") + " blocked", blocked: b.Blocked}
	for _, w := range b.Waits {
		v.Waits = append(v.Waits, waitRow{
			Says:  "Session " + w.name() + " has waited " + span(w.Since) + " for " + visible(w.For) + ".",
			Query: shorten(w.Query, queryMax),
		})
	}

	if rest := int64(b.Blocked - len(b.Waits)); rest > 0 {
		v.More = "Not shown: " + count(float64(rest)) + " more waiting " + phrase.Noun(rest, "session") + "."
	}

	root := &b.Root
	switch {
	case b.Deadlock:
		v.Headline += " by a deadlock"
		v.Root = "seqd resolves it by canceling a statement."
		return v
	case root.PID == 0:
		v.Headline += " by lock contention"
		v.Root = "The longest wait is for " + visible(b.Waits[0].For) +
			". Sessions are taking turns, and none was seen to keep the lock for over a second."
		return v
	}

	v.Headline += " by session " + root.name()
	v.Query = shorten(root.Query, queryMax)
	v.Root = "It holds " + visible(b.Holds) + "." + root.describe()
	if b.Shared {
		v.Root += " Other sessions hold that lock too."
	}

	switch {
	case root.State == "":
		v.Advice = "No node has listed this session, so it has just closed, or its node is unreachable."
	case root.WaitEvent != "":
		v.Advice = "It is itself waiting, with the wait event " + root.WaitEvent + "."
	default:
		v.Advice = "To terminate it, run this on any node:"
		v.SQL = fmt.Sprintf("SELECT pg_terminate_backend(%d);", root.PID)
	}

	return v
}

// describe returns sentences about the session, each with a leading space.
func (s *Session) describe() string {
	if s.State == "" {
		return ""
	}

	text := " The session belongs to role " + cmp.Or(visible(s.Role), "unknown") + " in database " +
		visible(s.Database) + ", and has been " + s.State + " for " + span(s.InState) + "."
	if s.InTransaction && span(s.Transaction) != span(s.InState) {
		text += " Its transaction began " + span(s.Transaction) + " ago."
	}

	return text
}
