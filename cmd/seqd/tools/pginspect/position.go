package pginspect

import (
	"context"
	"errors"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// ReadPositions reads the current position of each sequence. It selects from the sequences themselves, because
// pg_sequences shows no last_value for a sequence that was reset or never used.
//
// A sequence that another session has renamed receives its new name. A sequence that cannot be read, for example
// because another session has locked or dropped it, is recorded in db.Unread, and its field Read is false.
func (db *Database) ReadPositions(ctx context.Context, conn *pgclient.Conn, sequences []*Sequence) error {
	dropped, err := db.readPositions(ctx, conn, sequences)
	for _, s := range sequences {
		if dropped[s] {
			db.Unread = append(db.Unread, Unread{s.String(), explain("the sequence", errDropped)})
		}
	}

	return err
}

// readAllPositions reads the positions of all sequences, and removes those that no longer exist.
//
// A position is not part of any snapshot, and ALTER SEQUENCE can change it together with the bounds at any time. The
// definitions are therefore read again afterward, so that no position is paired with outdated bounds.
func (r *reader) readAllPositions(ctx context.Context) error {
	db := r.db
	altered := map[*Sequence]bool{}
	pending := slices.Clone(db.Sequences)
	for attempt := 0; attempt < attempts && len(pending) > 0; attempt++ {
		dropped, err := db.readPositions(ctx, r.conn, pending)
		if err != nil {
			return err
		}

		db.Sequences = slices.DeleteFunc(db.Sequences, func(s *Sequence) bool { return dropped[s] })
		later := newReader(r.conn)
		if err := later.readSequences(ctx); err != nil {
			return err
		}

		pending = slices.DeleteFunc(pending, func(s *Sequence) bool {
			now := later.sequences[s.OID]
			if !s.Read || now == nil {
				return true
			}

			if now.Start != s.Start || now.Min != s.Min || now.Max != s.Max {
				s.Type = now.Type
				s.Start = now.Start
				s.Increment = now.Increment
				s.Min = now.Min
				s.Max = now.Max
				s.Cycle = now.Cycle
				s.Comment = now.Comment
				s.Note = now.Note
				s.commentErr = now.commentErr
				altered[s] = true
				return false
			}

			return s.Min <= s.Last && s.Last <= s.Max // A commit shows its bounds slightly before its position.
		})
	}

	for _, s := range pending {
		if altered[s] {
			s.Read, db.Unread = false, append(db.Unread, Unread{s.String(), explain("the sequence", errRenamed)})
		}
	}

	return nil
}

// readPositions is like ReadPositions, but it returns the dropped sequences instead of recording them in db.Unread.
func (db *Database) readPositions(
	ctx context.Context, conn *pgclient.Conn, sequences []*Sequence,
) (dropped map[*Sequence]bool, err error) {
	type position struct {
		last, logged int64
		called       bool
	}

	positions := make([]position, len(sequences))
	tasks := make([]*task, len(sequences))
	for i, s := range sequences {
		s.Read = false
		tasks[i] = &task{
			sql:       func() pgsql.Text { return "SELECT last_value, log_cnt, is_called, tableoid FROM " + s.SQL() },
			into:      []any{&positions[i].last, &positions[i].logged, &positions[i].called},
			named:     &namedRelation{s.OID, &s.Schema, &s.Name},
			relations: []uint32{s.OID},
		}
	}

	if err := runTasks(ctx, conn, tasks); err != nil {
		return nil, err
	}

	dropped = map[*Sequence]bool{}
	for i, s := range sequences {
		switch err := tasks[i].err; {
		case s.commentErr != nil: // without the comment, it is unknown whether seqd feed has set the bounds
			db.Unread = append(db.Unread, Unread{
				s.String(),
				"cannot read the sequence's comment: " + pgclient.Reason(s.commentErr),
			})
		case err == nil:
			s.Last = positions[i].last
			s.Called = positions[i].called
			s.Read = true
			s.Generated = s.Called && positions[i].logged > 0
		case err == errDropped:
			dropped[s] = true
		default:
			db.Unread = append(db.Unread, Unread{s.String(), explain("the sequence", err)})
		}
	}

	return dropped, nil
}

// explain formats the error of a task for users. The argument subject names the task's relation, as in "the table".
func explain(subject string, err error) string {
	switch {
	case errors.Is(err, errLocked):
		return subject + " is " + err.Error()
	case errors.Is(err, errDropped), errors.Is(err, errRenamed):
		return subject + " was " + err.Error()
	}

	return pgclient.Reason(err)
}
