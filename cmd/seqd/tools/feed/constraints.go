package feed

import (
	"context"
	"fmt"
	"log/slog"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

// CHECK constraints and partition bounds are not part of member.limit, because users extend them as a table grows. They
// can prevent a first block. A later block is assigned with a warning, because inserts would also fail without it.

// readConstraints sets member.constraints.
func (in *inspection) readConstraints(ctx context.Context, members []*member) {
	var sequences []*pginspect.Sequence
	byOID := map[uint32]*member{}
	for _, m := range members {
		if s := in.sequences[m.s.OID]; s != nil {
			sequences = append(sequences, s)
			byOID[s.OID] = m
		}
	}

	in.query(ctx, func(ctx context.Context, conn *pgclient.Conn) error {
		found, err := in.db.ReadConstraints(ctx, conn, sequences)
		for _, s := range sequences {
			m := byOID[s.OID]
			for _, c := range s.Columns {
				m.constraints = append(m.constraints, found[c]...)
			}
		}
		return err
	})
}

// checkConstraints leaves the job's sequences alone if one of them would jump from a value that a table accepts to a
// first block that does not fit that table.
func (j job) checkConstraints() {
	if j[0].need != needFirst {
		return
	}

	for _, a := range preview([]job{j.snapshot()}) {
		m := a.member
		next := max(position(m.s), m.rows) + 1
		for _, k := range m.constraints {
			if text := a.rejection(k); text != "" && a.block.first > next && k.Allows(m.direction().convert(next)) {
				for _, each := range j {
					each.leftAlone = fmt.Sprintf("in database %s, %s; extend that range, or set a smaller --block",
						m.db.name, text)
				}
				return
			}
		}
	}
}

// rejection describes the first unused value of the block that k does not allow. It returns "" if there is none.
func (a assignment) rejection(k pginspect.Constraint) string {
	d := a.member.direction()
	unused := span{a.next, a.block.last}
	if a.extended {
		unused.first = position(a.member.s) + 1
	}

	value, rejected := k.FirstRejected(d.block(unused))
	if !rejected {
		return ""
	}

	return fmt.Sprintf("the block of values %s does not fit column %s, because %d is outside %s",
		d.format(a.block), k.Column, value, k.Name)
}

// logRejections warns about each constraint that does not allow the whole block.
func (a assignment) logRejections(log *slog.Logger) {
	for _, k := range a.member.constraints {
		if text := a.rejection(k); text != "" {
			log.Warn("inserts will fail within the new block",
				"database", a.member.db.name, "sequence", a.member.s.SQL(), "detail", text,
				"hint", "Add partitions or change the constraint, so that the table accepts the whole block.")
		}
	}
}
