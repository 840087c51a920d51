package feed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pginspect"
)

// target is a database whose sequences receive blocks.
type target struct {
	dsn        string
	conn       *pginspect.Conn
	db         *pginspect.Database
	extents    map[string]extent // cached result of readExtents; reset by each poll
	server     string            // identity of the running server; see identity
	notes      map[string]note
	rates      map[string]*usageRate
	lastErrors map[string]string // latest error message, by sequence name
	warned     map[string]time.Time
	margins    map[string]uint64 // margin, in values, for sequences that outran an earlier takeover attempt
	spare      map[string]Block  // first blocks that were allocated but could not be applied
	tries      map[string]int    // number of lock timeouts since each sequence was last altered
}

// note is the state that seqd feed stores in a target database for each sequence: the current block, the server
// that it belongs to, and the sequence's original parameters.
//
// It is stored as JSON at the end of the sequence's comment. A comment is included in every dump, even a
// schema-only one, and remains available without seqd. Unlike a table, it is not copied to other databases by
// logical replication.
type note struct {
	Block
	Start  int64  `json:"start"` // original START, MINVALUE and MAXVALUE
	Min    int64  `json:"min"`
	Max    int64  `json:"max"`
	Ends   int64  `json:"ends"` // last value that fits both the sequence and its columns
	Server string `json:"server"`
}

// notePrefix is the text that precedes a note's JSON. See "seqd feed: {".
var notePrefix = strings.TrimSuffix("seqd feed: {", "{")

// split separates a comment into the user's text and the note. n is nil if there is no note.
func split(comment string) (words string, n *note, err error) {
	i := strings.LastIndex(comment, "seqd feed: {")
	if i < 0 {
		return comment, nil, nil
	}
	n = &note{}
	if err := json.Unmarshal([]byte(comment[i+len(notePrefix):]), n); err != nil {
		return "", nil, errors.New("cannot parse the seqd feed note at the end of the sequence's comment")
	}
	return strings.TrimSuffix(comment[:i], "\n"), n, nil
}

// comment returns the statement that sets the comment of s to words, followed by n if it is not nil.
func comment(s *pginspect.Sequence, words string, n *note) string {
	if n != nil {
		text, _ := json.Marshal(n) // cannot fail for integers and a string
		if words != "" {
			words += "\n"
		}
		words += notePrefix + string(text)
	}
	if words == "" {
		return "COMMENT ON SEQUENCE " + s.SQL() + " IS NULL"
	}
	return "COMMENT ON SEQUENCE " + s.SQL() + " IS " + pginspect.Literal(words)
}

// identity is a query whose result uniquely identifies a running server and database.
//
// A clone, a restored backup or dump, and a promoted standby all inherit the bounds of the original's block, and
// must not keep using it. A restarted server cannot be distinguished from a clone, so a restart forfeits the rest
// of the block. The network address is unsuitable because a server can have several.
const identity = `
SELECT concat_ws('/', extract(epoch FROM pg_postmaster_start_time()), (SELECT oid FROM pg_database WHERE datname = current_database()),
  system_identifier) FROM pg_control_system()`

func (t *target) connect(ctx context.Context) error {
	if t.conn != nil && !t.conn.IsClosed() {
		return nil
	}
	conn, err := pginspect.Connect(ctx, t.dsn)
	if err != nil {
		return err
	}
	var standby bool
	if err := conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&standby); err == nil && standby {
		err = errors.New("the server is a read-only standby; connect to the primary")
		conn.Close()
		return fmt.Errorf("%s: %w", pginspect.Where(conn), err)
	}
	if err := conn.QueryRow(ctx, identity).Scan(&t.server); err != nil {
		conn.Close()
		return fmt.Errorf("%s: %s", pginspect.Where(conn), pginspect.Reason(err))
	}
	t.conn = conn
	return nil
}

// Every feeder holds a shared advisory lock in the target database. seqd return takes the same lock exclusively, so
// it cannot detach sequences while a feeder is running.
const (
	takeSharedFeedLock   = "SELECT pg_advisory_lock_shared(hashtext('seqd_feed'))"
	tryExclusiveFeedLock = "SELECT pg_try_advisory_lock(hashtext('seqd_feed'))"
)

// read reads the positions and notes of the database's sequences.
func (t *target) read(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if t.db, err = pginspect.ReadSequences(ctx, t.conn); err != nil {
		return err
	}
	t.notes, t.extents = map[string]note{}, nil
	for _, s := range t.db.Sequences {
		if _, n, err := split(s.Comment); err == nil && n != nil {
			t.notes[s.SQL()] = *n
		}
	}
	return nil
}

// errChanged means that a sequence's bounds changed after they were read.
var errChanged = errors.New("the sequence was altered concurrently")

// errPassed means that a sequence has already advanced past the block intended for it.
var errPassed = errors.New("the sequence has already advanced past its new block")

// lockSequence locks s until COMMIT and returns its current state. wait is the lock_timeout.
func lockSequence(ctx context.Context, tx pgx.Tx, s *pginspect.Sequence, wait string) (now pginspect.Sequence, err error) {
	if _, err := tx.Exec(ctx, fmt.Sprintf("SET LOCAL lock_timeout = '%s'; ALTER SEQUENCE %s CACHE %d", wait, s.SQL(), s.Cache)); err != nil {
		return now, err
	}
	now = *s
	err = tx.QueryRow(ctx, `
SELECT seqmin, seqmax, coalesce(obj_description(seqrelid, 'pg_class'), ''), (SELECT last_value FROM `+s.SQL()+`)
FROM pg_sequence WHERE seqrelid = $1`, s.OID).Scan(&now.Min, &now.Max, &now.Comment, &now.Last)
	return now, err
}

// apply limits s to the block b, or extends its current block, and updates its note. For a first block, after
// points to the value after which the sequence must continue; otherwise it is nil.
//
// The sequence is read again under the lock, because the caller's state can be stale if another feeder is running
// or this one was paused. A block that has already been used must never be applied again.
func (t *target) apply(ctx context.Context, s *pginspect.Sequence, b Block, ends int64, after *int64, wait string) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	lowest, highest := b.bounds()
	n := &note{}
	err := t.conn.Transact(ctx, 20*time.Second, func(tx pginspect.Tx) error {
		now, err := lockSequence(ctx, tx, s, wait)
		if err != nil {
			return err
		}
		if now.Min != s.Min || now.Max != s.Max {
			return errChanged
		}
		change := fmt.Sprintf("ALTER SEQUENCE %s MINVALUE %d MAXVALUE %d", s.SQL(), lowest, highest)
		if more := lowest == s.Min && s.Ascending() || highest == s.Max && !s.Ascending(); !more {
			begin := b.First
			if after != nil {
				begin = b.firstAfter(*after, s.Increment)
				if !s.Later(begin, now.Last) {
					begin = b.firstAfter(now.Last, s.Increment)
				}
			}
			if !s.Later(begin, now.Last) || s.Later(begin, b.Last) {
				return errPassed
			}
			change += fmt.Sprintf(" START %d RESTART %d", b.First, begin)
		}
		if _, err := tx.Exec(ctx, change); err != nil {
			return err
		}
		words, existing, err := split(now.Comment)
		if err != nil {
			return err
		}
		if n = existing; n == nil {
			n = &note{Start: s.Start, Min: s.Min, Max: s.Max}
		}
		n.Server, n.Block, n.Ends = t.server, b, ends
		_, err = tx.Exec(ctx, comment(s, words, n))
		return err
	})
	if err == nil {
		t.notes[s.SQL()] = *n
	}
	return err
}

// lockTimeout returns how long ALTER SEQUENCE may wait for transactions that have called nextval on s. New nextval
// calls queue behind it, so the timeout is short while the block has time left. When the block is about to run out
// the timeout is longer, because delaying inserts is better than failing them.
func (t *target) lockTimeout(s *pginspect.Sequence, fed bool) string {
	lasts := t.rates[s.SQL()].lasts(s.Left(s.Limit(nil)))
	switch {
	case fed && lasts < 30*time.Second:
		return "20s"
	case fed && lasts < 5*time.Minute:
		return "3s"
	}
	return fmt.Sprintf("%dms", 100<<min(t.tries[s.SQL()], 3))
}

// extent describes the used and usable range of a sequence. far is the furthest value that it has returned or that
// its columns contain. limit is the last value permitted by its original bound and by the types of its columns.
type extent struct {
	far, limit int64
	unread     string // if not empty, the reason why far and limit could not be determined
}

// readExtents returns the extent of every sequence, by name. If no index can be used, it scans only tables of up to
// unindexed bytes. The result is cached until the next poll; apply accounts for values that are allocated in the
// meantime.
func (t *target) readExtents(ctx context.Context, unindexed int64) (map[string]extent, error) {
	if t.extents != nil {
		return t.extents, nil
	}
	db, err := pginspect.Read(ctx, t.conn)
	if err != nil {
		return nil, err
	}
	for _, s := range db.Sequences { // Search the original range: rows from other servers' blocks may lie beyond the current block.
		if n, ok := t.notes[s.SQL()]; ok {
			s.Min, s.Max = n.Min, n.Max
		}
	}
	beyond, err := db.ReadConflicts(ctx, t.conn, unindexed)
	if err != nil {
		return nil, err
	}
	unread := map[string]string{}
	for _, u := range db.Unread {
		unread[u.What] = u.Why
	}
	all := map[string]extent{}
	for _, s := range db.Sequences {
		r := extent{far: s.Last, limit: s.Limit(nil), unread: unread[s.SQL()]}
		for _, c := range s.Columns {
			r.unread = cmp.Or(r.unread, unread[c.SQL()])
			if l := s.Limit(c); c.UsesSequence() && s.Later(r.limit, l) {
				r.limit = l
			}
		}
		for _, b := range beyond {
			if b.Sequence == s && s.Later(b.Last, r.far) {
				r.far = b.Last
			}
		}
		all[s.SQL()] = r
	}
	t.extents = all
	return all, nil
}
