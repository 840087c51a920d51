package seqsync

import (
	"context"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pginspect"
)

// Inserts on the target can fail although the sequence's values are new and fit the column's type. This file checks
// privileges and constraints.

// checkInserts sets the fields rejected and denials of each pair.
func checkInserts(ctx context.Context, source, target *database, pairs []*pair) error {
	pairs = filter(pairs, func(p *pair) bool { return p.failure == "" && p.takesOver() && len(p.target.Columns) > 0 })
	if len(pairs) == 0 {
		return nil
	}
	if err := checkPrivileges(ctx, source, target, pairs); err != nil {
		return err
	}
	var targets []*pginspect.Sequence
	for _, p := range pairs {
		targets = append(targets, p.target)
	}
	constraints, err := target.ReadConstraints(ctx, target.conn, targets)
	for _, p := range pairs {
		for _, c := range p.target.Columns {
			for _, k := range constraints[c] {
				p.checkConstraint(k)
			}
		}
	}
	return target.wrap(err)
}

// checkConstraint sets rejected if k does not allow one of the values that the target returns next.
func (p *pair) checkConstraint(k pginspect.Constraint) {
	t, goal := p.target, p.plannedGoal()
	for n := range uint64(reserve) {
		at := goal.plus(steps(t, n))
		if p.rejected != "" || at > pointOf(t, t.Limit(nil)) {
			return
		}
		if !k.Allows(at.value(t)) {
			p.rejected = fmt.Sprintf("column %s on the target can store only %d more values, because %d is outside %s; extend that range, or use --except",
				k.Column, n, at.value(t), k.Name)
		}
	}
}

// checkPrivileges looks for roles that can insert into a table of the target but cannot use its sequence. If a role has
// the same problem on the source, the application cannot depend on it. That is only a note, unless no role can insert.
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
			text := fmt.Sprintf("on the target, %s has INSERT on %s, but its inserts fail for lack of a privilege; to fix that, run GRANT USAGE ON %s TO %[1]s", d.Role, d.Into, object)
			old := slices.ContainsFunc(before, func(b pginspect.Denied) bool {
				return b.Role == d.Role && b.Schema == d.Schema && (d.Schema != "" || b.Into == d.Into)
			})
			if d.Column.Scratch || old && !d.Column.Unusable {
				p.denials = append(p.denials, text)
			} else if p.rejected == "" {
				p.rejected = text
			}
		}
	}
	return nil
}
