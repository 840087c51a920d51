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

// target is a database whose sequences are fed.
type target struct {
	dsn    string
	conn   *pgx.Conn
	db     *pginspect.Database
	all    map[string]reach // see reaches; nil: not read since the last look
	server string           // who it is, see identity
	notes  map[string]note
	paces  map[string]*pace
	told   map[string]string // what was last said of a sequence
	warned map[string]time.Time
	late   map[string]uint64 // how many values a sequence may give while it is taken over, once that was too few
	spare  map[string]Block  // blocks that were taken, and have not reached their sequences
	tries  map[string]int    // how often a sequence could not be locked since it was last changed
}

// note is what a database keeps of a sequence: whose block it has, and how the sequence was before
// it was taken over. It ends the sequence's comment. So it goes with every dump, also one of the schema
// alone, is there when the source is gone, and no publication carries it to other databases, as it
// would a table.
type note struct {
	Block
	Start  int64  `json:"start"` // as they were before
	Min    int64  `json:"min"`
	Max    int64  `json:"max"`
	Ends   int64  `json:"ends"` // the last value that the sequence and its columns have room for
	Server string `json:"server"`
}

// marked begins the note: see pginspect.FedMark.
var marked = strings.TrimSuffix(pginspect.FedMark, "{")

// split parts a comment into what people wrote and the note, if there is one.
func split(comment string) (words string, n *note, err error) {
	i := strings.LastIndex(comment, pginspect.FedMark)
	if i < 0 {
		return comment, nil, nil
	}
	n = &note{}
	if err := json.Unmarshal([]byte(comment[i+len(marked):]), n); err != nil {
		return "", nil, errors.New("cannot parse the seqd feed note at the end of the sequence's comment")
	}
	return strings.TrimSuffix(comment[:i], "\n"), n, nil
}

// comment is the statement that makes words and a note the comment of a sequence.
func comment(s *pginspect.Sequence, words string, n *note) string {
	if n != nil {
		text, _ := json.Marshal(n) // numbers and a text
		if words != "" {
			words += "\n"
		}
		words += marked + string(text)
	}
	if words == "" {
		return "COMMENT ON SEQUENCE " + s.SQL() + " IS NULL"
	}
	return "COMMENT ON SEQUENCE " + s.SQL() + " IS " + pginspect.Literal(words)
}

// identity tells running servers apart. A clone, a restored backup, a dump and a promoted standby
// carry the bounds of a block along, and must not go on with it. Nothing tells a clone from its
// original after a restart, so that costs the rest of a block. An address would not do: one server
// may have several.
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
		_ = conn.Close(ctx)
		return fmt.Errorf("%s: %w", pginspect.Where(conn), err)
	}
	if err := conn.QueryRow(ctx, identity).Scan(&t.server); err != nil {
		_ = conn.Close(ctx)
		return fmt.Errorf("%s: %s", pginspect.Where(conn), pginspect.Reason(err))
	}
	t.conn = conn
	return nil
}

// Feeders share a lock in the database, so that nobody gives its sequences back under their hands.
const (
	feeding  = "SELECT pg_advisory_lock_shared(hashtext('seqd_feed'))"
	nobodyIs = "SELECT pg_try_advisory_lock(hashtext('seqd_feed'))"
)

// read reads where the sequences stand, and what the database has noted of them.
func (t *target) read(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if t.db, err = pginspect.ReadSequences(ctx, t.conn); err != nil {
		return err
	}
	t.notes, t.all = map[string]note{}, nil
	for _, s := range t.db.Sequences {
		if _, n, err := split(s.Comment); err == nil && n != nil {
			t.notes[s.SQL()] = *n
		}
	}
	return nil
}

// errChanged says that a sequence is not as it was when it was decided what to do.
var errChanged = errors.New("the sequence was altered concurrently")

// errPassed says that a sequence has gone past the block that it was to have.
var errPassed = errors.New("the sequence has already advanced past its new block")

// hold keeps everybody else from a sequence until COMMIT, and tells how it is then.
func hold(ctx context.Context, tx pgx.Tx, s *pginspect.Sequence, wait string) (now pginspect.Sequence, err error) {
	if _, err := tx.Exec(ctx, fmt.Sprintf("SET LOCAL lock_timeout = '%s'; ALTER SEQUENCE %s CACHE %d", wait, s.SQL(), s.Cache)); err != nil {
		return now, err
	}
	now = *s
	err = tx.QueryRow(ctx, `
SELECT seqmin, seqmax, coalesce(obj_description(seqrelid, 'pg_class'), ''), (SELECT last_value FROM `+s.SQL()+`)
FROM pg_sequence WHERE seqrelid = $1`, s.OID).Scan(&now.Min, &now.Max, &now.Comment, &now.Last)
	return now, err
}

// apply bounds a sequence by a block, or adds to the one that it has. It is looked at again before it
// is changed, since another feeder, or this one after a long pause, may be late: a block that was used
// already must not come back. A sequence that gets its first block begins behind a value, nil otherwise.
func (t *target) apply(ctx context.Context, s *pginspect.Sequence, b Block, ends int64, behind *int64, wait string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	lowest, highest := b.bounds()
	n := &note{}
	err := pgx.BeginFunc(ctx, t.conn, func(tx pgx.Tx) error {
		now, err := hold(ctx, tx, s, wait)
		if err != nil {
			return err
		}
		if now.Min != s.Min || now.Max != s.Max {
			return errChanged
		}
		change := fmt.Sprintf("ALTER SEQUENCE %s MINVALUE %d MAXVALUE %d", s.SQL(), lowest, highest)
		if more := lowest == s.Min && s.Ascending() || highest == s.Max && !s.Ascending(); !more {
			begin := b.First
			if behind != nil {
				begin = b.behind(*behind, s.Increment)
				if !s.Later(begin, now.Last) {
					begin = b.behind(now.Last, s.Increment)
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
		words, there, err := split(now.Comment)
		if err != nil {
			return err
		}
		if n = there; n == nil {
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

// wait is how long a change of a sequence may wait for the transactions that have drawn from it. Others
// that draw wait behind it, so it is short as long as there is time. When the block is about to end, they
// had better wait than be refused.
func (t *target) wait(s *pginspect.Sequence, fed bool) string {
	lasts := t.paces[s.SQL()].lasts(s.Left(s.Limit(nil)))
	switch {
	case fed && lasts < 30*time.Second:
		return "20s"
	case fed && lasts < 5*time.Minute:
		return "3s"
	}
	return fmt.Sprintf("%dms", 100<<min(t.tries[s.SQL()], 3))
}

// reach is how far a sequence has come, in what it has given and in the columns that it feeds, and
// how far it can: its own bound before it was fed counts, and the types of the columns.
type reach struct {
	far, limit int64
	unread     string // why that is not known
}

// reaches looks at all sequences, and at tables without an index up to so many bytes. It does so once
// a look: what is given meanwhile is found when a block is applied.
func (t *target) reaches(ctx context.Context, unindexed int64) (map[string]reach, error) {
	if t.all != nil {
		return t.all, nil
	}
	db, err := pginspect.Read(ctx, t.conn)
	if err != nil {
		return nil, err
	}
	for _, s := range db.Sequences { // other servers' blocks may lie ahead, and rows that came from there
		if n, ok := t.notes[s.SQL()]; ok {
			s.Min, s.Max = n.Min, n.Max
		}
	}
	beyond, err := db.ReadBeyond(ctx, t.conn, unindexed)
	if err != nil {
		return nil, err
	}
	unread := map[string]string{}
	for _, u := range db.Unread {
		unread[u.What] = u.Why
	}
	all := map[string]reach{}
	for _, s := range db.Sequences {
		r := reach{far: s.Last, limit: s.Limit(nil), unread: unread[s.SQL()]}
		for _, c := range s.Columns {
			r.unread = cmp.Or(r.unread, unread[c.SQL()])
			if l := s.Limit(c); c.Draws() && s.Later(r.limit, l) {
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
	t.all = all
	return all, nil
}
