package ddl

import (
	"fmt"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// sequenceColumns are the columns that every sequence has.
var sequenceColumns = []string{"last_value", "log_cnt", "is_called"}

// grantColumn is a column, with the privileges that a GRANT or REVOKE names for it.
type grantColumn struct {
	name       string
	at         int // index in Table.Columns; -1: no privileges are stored for it
	privileges acl.Privileges
}

// grantColumns returns all columns of a table, or of a sequence if the table is nil, in the order of their numbers.
func grantColumns(table *engine.Table) []grantColumn {
	var list []grantColumn
	add := func(name string, at int) { list = append(list, grantColumn{name: name, at: at}) }
	for _, name := range systemColumns { // seqd stores no privileges for them
		add(name, -1)
	}

	if table == nil {
		for _, name := range sequenceColumns {
			add(name, -1)
		}
		return list
	}

	for i := range table.Columns {
		if c := &table.Columns[i]; !c.Dropped {
			add(c.Name, i)
		}
	}

	return list
}

// grantOnColumns changes the privileges on the columns that a GRANT or REVOKE names. A REVOKE on a
// whole relation also revokes the same privileges on each of its columns.
func (s *executor) grantOnColumns(
	t grantTarget, g *parser.GrantStmt, want wantedPrivileges, grantees []engine.OID,
) error {
	table, _ := s.Database().TableByOID(t.oid) // This version includes the new privileges on the whole table.
	columns := grantColumns(table)
	if g.Revoke {
		for i := range columns {
			columns[i].privileges = want.on(t.kind) & acl.All(acl.Column)
		}
	}

	for _, p := range want.columns {
		if err := s.namedColumns(t, columns, p); err != nil {
			return err
		}
	}

	lists := map[int]acl.ACL{}
	for _, c := range columns {
		if c.privileges == acl.None {
			continue
		}

		next, err := s.grantOnColumn(t, table, c, g, grantees)
		if err != nil {
			return err
		}

		if c.at >= 0 {
			lists[c.at] = next
		} else if len(next) > 0 {
			return Unsupported(fmt.Sprintf("privileges on column \"%s\" of %s \"%s\"", c.name, t.what, t.name))
		}
	}

	return s.putColumnLists(table, lists)
}

// namedColumns adds one privilege of the statement to the columns that it names.
func (s *executor) namedColumns(t grantTarget, columns []grantColumn, p parser.Privilege) error {
	privileges := acl.All(acl.Column)
	if p.Name != "" {
		one, ok := acl.ParsePrivilege(strings.ToUpper(p.Name))
		if !ok {
			return sqlstate.Errorf(sqlstate.SyntaxError, "unrecognized privilege type \"%s\"", p.Name)
		}
		privileges = one
		if one&acl.All(acl.Column) == 0 {
			return sqlstate.Errorf(sqlstate.InvalidGrantOperation, "invalid privilege type %s for column", one.Name())
		}
	}

	if t.kind == acl.Sequence && privileges&^acl.Select != 0 {
		s.Notice(sqlstate.Warningf(sqlstate.InvalidGrantOperation,
			"sequence \"%s\" only supports SELECT column privileges", t.name))
		privileges &= acl.Select
	}

	for _, name := range p.Columns {
		i := slices.IndexFunc(columns, func(c grantColumn) bool { return c.name == name })
		if i < 0 {
			return sqlstate.Errorf(sqlstate.UndefinedColumn,
				"column \"%s\" of relation \"%s\" does not exist", name, t.name)
		}
		columns[i].privileges |= privileges
	}

	return nil
}

// grantOnColumn returns the new privileges on one column (PostgreSQL's ExecGrant_Attribute).
func (s *executor) grantOnColumn(
	t grantTarget, table *engine.Table, c grantColumn, g *parser.GrantStmt, grantees []engine.OID,
) (acl.ACL, error) {
	var list acl.ACL
	if c.at >= 0 {
		list = table.Columns[c.at].ACL
	}

	do := acl.Grant{
		Grantees:   grantees,
		Privileges: c.privileges,
		Revoke:     g.Revoke,
		Option:     g.GrantOption,
		Cascade:    bool(g.Behavior),
	}
	next, outcome, err := list.ExecuteOnColumn(s.Authority(), t.kind, t.list, t.owner, s.CurrentRole().OID, do)
	if err != nil {
		return nil, err
	}

	about := fmt.Sprintf("column \"%s\" of relation \"%s\"", c.name, t.name)
	if outcome == acl.Denied {
		return nil, namespace.Denied("permission denied for %s", about)
	}

	do.All = c.privileges == acl.All(acl.Column)
	if w := outcome.Warning(do, about); w != nil {
		s.Notice(w)
	}

	return next, nil
}

// putColumnLists stores the new privileges on a table's columns, if any have changed.
func (s *executor) putColumnLists(table *engine.Table, lists map[int]acl.ACL) error {
	if table == nil {
		return nil // a sequence
	}

	next := table.Clone()
	changed := false
	for i, list := range lists {
		changed = changed || !list.Equal(next.Columns[i].ACL)
		next.Columns[i].ACL = list
	}

	if !changed {
		return nil
	}

	return s.Changes().Put(next)
}
