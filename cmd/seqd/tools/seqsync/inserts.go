package seqsync

import (
	"context"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// Inserts on the target can fail although the sequence's values are new and fit the column's type. This file checks
// privileges and constraints.

// checkInserts sets the fields rejected and notes of each pair.
func checkInserts(ctx context.Context, source, target *database, pairs []*pair) error {
	pairs = filter(pairs, func(p *pair) bool { return p.failure == "" && p.takesOver() && len(p.target.Columns) > 0 })
	if len(pairs) == 0 {
		return nil
	}
	if err := checkPrivileges(ctx, source, target, pairs); err != nil {
		return err
	}

	var sources, targets []*pginspect.Sequence
	for _, p := range pairs {
		sources = append(sources, p.source)
		targets = append(targets, p.target)
	}

	constraints, err := target.ReadConstraints(ctx, target.conn, targets)
	if err != nil {
		return target.wrap(err)
	}

	before, err := source.samples.ReadConstraints(ctx, source.conn, sources)
	for _, p := range pairs {
		var old []pginspect.Constraint
		for _, c := range p.source.Columns {
			old = append(old, before[c]...)
		}

		for _, c := range p.target.Columns {
			for _, k := range constraints[c] {
				p.checkConstraint(k, old)
			}
		}
	}

	return source.wrap(err)
}

// checkConstraint reports the first of the target's next values that k does not allow. That is only a note if one of
// the source's constraints, old, rejects the value too, unless inserts fail at once and only on the target.
func (p *pair) checkConstraint(k pginspect.Constraint, old []pginspect.Constraint) {
	t, goal := p.target, p.plannedGoal()
	sourceRejects := func(at point) bool {
		return slices.ContainsFunc(old, func(k pginspect.Constraint) bool { return !k.Allows(at.value(t)) })
	}
	for n := range uint64(reserve) {
		at := goal.plus(steps(t, n))
		if at > pointOf(t, t.Limit(nil)) {
			return
		}

		if !k.Allows(at.value(t)) {
			why := fmt.Sprintf("column %s on the target can store only %s, because %d is outside %s; extend that range",
				k.Column, phrase.Count(n, "more value"), at.value(t), k.Name)
			onSourceToo := sourceRejects(at) && (n > 0 || sourceRejects(next(p.source)))
			p.reject(why, onSourceToo)
			if !onSourceToo && p.margin > 0 && p.behind() { // No later run could undo the move.
				p.failure = why + ", or lower --margin"
			}
			return
		}
	}
}

// reject records why inserts fail on the target. It is only a note if they fail on the source too.
func (p *pair) reject(why string, onSourceToo bool) {
	if onSourceToo {
		p.notes = append(p.notes, why)
	} else if p.rejected == "" {
		p.rejected = why
	}
}

// checkPrivileges looks for roles that can insert into a table of the target but cannot use its sequence. If a role
// cannot insert on the source either, such as the role that applies the replicated rows, the application cannot
// depend on it.
func checkPrivileges(ctx context.Context, source, target *database, pairs []*pair) error {
	denied, err := target.ReadDenied(ctx, target.conn)
	if err != nil || len(denied) == 0 {
		return target.wrap(err)
	}

	before, err := source.ReadDenied(ctx, source.conn)
	if err != nil {
		return source.wrap(err)
	}

	for _, p := range pairs {
		for _, d := range denied {
			if d.Sequence != p.target {
				continue
			}

			object := "SEQUENCE " + d.Sequence.SQL()
			if d.Schema != "" {
				object = "SCHEMA " + d.Schema
			}

			text := fmt.Sprintf("on the target, %s has INSERT on %s, but its inserts fail for lack of a privilege; to fix that, run GRANT USAGE ON %s TO %[1]s",
				d.Role, d.Into, object)
			old := slices.ContainsFunc(before, func(b pginspect.Denied) bool {
				return b.Role == d.Role && b.Schema == d.Schema && (d.Schema != "" || b.Into == d.Into)
			})

			old = old || d.Column.Scratch
			if !old {
				if old, err = source.lacksInsert(ctx, p.source, d); err != nil {
					return source.wrap(err)
				}
			}

			p.reject(text, old)
		}
	}

	return nil
}

// lacksInsert reports whether the role of d has no INSERT privilege on the table of the same name that s fills in db.
// A new owner is assumed to replace the old one, so the result is false for it.
func (db *database) lacksInsert(ctx context.Context, s *pginspect.Sequence, d pginspect.Denied) (bool, error) {
	i := slices.IndexFunc(s.Columns, func(c *pginspect.Column) bool { return c.Table.String() == d.Into })
	if i < 0 || d.Role == "PUBLIC" || d.Role == d.Column.Table.Owner {
		return false, nil
	}

	var role string
	lacks := true
	err := db.conn.Each(ctx,
		pgsql.Format("SELECT rolname FROM pg_roles WHERE has_any_column_privilege(oid, %d::oid, 'INSERT')",
			s.Columns[i].Table.OID),
		[]any{&role}, func() { lacks = lacks && pgsql.Identifier(role) != d.Role })

	return lacks, err
}
