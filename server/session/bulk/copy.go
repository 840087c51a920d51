package bulk

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/copyformat"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// relation describes the relation named in a COPY statement.
type relation struct {
	name    string
	kind    byte // Same values as pg_class.relkind.
	oid     engine.OID
	system  bool
	columns []string
	// generated lists the generated columns. COPY omits them, and it is an error to name them.
	generated []string
}

// Copy executes COPY, like PostgreSQL's DoCopy, and returns the number of rows. COPY TO accepts tables, system catalogs
// and queries, and COPY FROM accepts tables.
func Copy(s Session, c *parser.CopyStmt) (uint64, error) {
	if err := rejectFileCopy(s, c); err != nil {
		return 0, err
	}

	src := &relation{}
	var copied []string
	var err error
	if c.Relation != nil {
		src, err = findRelation(s, *c.Relation)
		if err != nil {
			return 0, copyIntoMissingTable(s, c, err)
		}
		if err := checkWhere(s, c, src); err != nil {
			return 0, err
		}

		for _, name := range c.Columns {
			if slices.Contains(src.generated, name) {
				return 0, sqlstate.Errorf(sqlstate.InvalidColumnReference, "column \"%s\" is a generated column", name).
					WithDetail("Generated columns cannot be used in COPY.")
			}
		}

		if err := copyformat.CheckColumns(src.columns, c.Columns, src.name); err != nil {
			return 0, copyIntoMissingColumn(s, c, err)
		}

		copied = c.Columns
		if copied == nil {
			copied = src.columns
		}
		if err := checkPrivileges(s, src, copied, c.From); err != nil {
			return 0, err
		}
	}

	if c.From {
		return copyFrom(s, c, src, copied)
	}

	return copyTo(s, c, src, copied)
}

// rejectFileCopy returns an error if c copies to or from a server-side file or program. seqd does not support this
// for any role.
func rejectFileCopy(s Names, c *parser.CopyStmt) error {
	if c.File == nil {
		return nil
	}

	const hint = "Anyone can COPY to stdout or from stdin. psql's \\copy command also works for anyone."
	role := engine.OID(4570)
	words := [2]string{"pg_write_server_files", "to a file"}
	switch {
	case c.Program:
		role = 4571
		words = [2]string{"pg_execute_server_program", "to or from an external program"}
	case c.From:
		role = 4569
		words = [2]string{"pg_read_server_files", "from a file"}
	}

	if !s.Authority().Owns(s.CurrentRole().OID, role) {
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege,
			"must be superuser or have privileges of the %s role to COPY %s", words[0], words[1]).WithHint(hint)
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support COPY %s", words[1]).WithHint(hint)
}

// findRelation looks up the relation named in COPY, like PostgreSQL's table_openrv.
func findRelation(s Names, name parser.RangeVar) (*relation, error) {
	if r, ok := query.SystemRelation(name.Schema, name.Name); ok && !s.HidesCatalog(name) {
		src := &relation{name: r.Name, kind: r.Kind, oid: engine.OID(r.OID), system: true}
		for _, c := range r.Columns {
			src.columns = append(src.columns, c.Name)
		}
		return src, openable(src)
	}

	found, err := s.RequireRelation(name)
	if err != nil {
		return nil, err
	}

	_, plain := found.Where()
	src := &relation{name: plain}
	switch r := found.(type) {
	case *engine.Table:
		src.kind = byte(r.Kind())
		src.oid = r.OID
		for _, c := range r.Columns {
			switch {
			case c.Generated:
				src.generated = append(src.generated, c.Name)
			case !c.Dropped:
				src.columns = append(src.columns, c.Name)
			}
		}
	case *engine.Sequence:
		src.kind = 'S'
		src.oid = r.OID
		src.columns = []string{"last_value", "log_cnt", "is_called"}
	case *engine.Index:
		src.kind = 'i'
		src.oid = r.OID
	}

	return src, openable(src)
}

// RelationOID resolves a name as COPY does. The relation can be a system catalog, but not an index.
func RelationOID(s Names, name parser.RangeVar) (engine.OID, error) {
	r, err := findRelation(s, name)
	if err != nil {
		return engine.InvalidOID, err
	}
	return r.oid, nil
}

func openable(src *relation) error {
	if src.kind != 'i' {
		return nil
	}
	return sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is an index", src.name)
}

// checkPrivileges returns an error if the current role lacks the privileges for the COPY. For COPY TO from a
// system catalog, the underlying query checks them instead.
func checkPrivileges(s Names, src *relation, copied []string, from bool) error {
	switch {
	case src.system && from && !s.CurrentRole().Superuser:
		return namespace.Denied("permission denied for %s %s",
			map[byte]string{'r': "table", 'v': "view"}[src.kind], src.name)
	case src.system:
		return nil
	}

	needed := acl.Select
	if from {
		needed = acl.Insert
	}

	if s.Database().IsClosed(src.oid) {
		if err := s.Authority().CheckOpen(s.CurrentRole().OID, src.oid); err != nil {
			return err
		}
	}

	err := s.CheckRelationPrivilege(src.oid, needed)
	table, ok := s.Database().TableByOID(src.oid)
	if err == nil || !ok || len(copied) == 0 {
		return err
	}

	for _, c := range table.Columns { // The privilege on every copied column is also sufficient.
		if !c.Dropped && slices.Contains(copied, c.Name) &&
			(c.ACL == nil || s.Authority().Has(s.CurrentRole().OID, acl.Column, table.Owner, c.ACL, needed) == 0) {
			return err
		}
	}

	return nil
}

// checkWhere validates the condition of COPY FROM … WHERE by analyzing it as the WHERE clause of a query.
func checkWhere(s Session, c *parser.CopyStmt, src *relation) error {
	if c.Where == nil {
		return nil
	}
	if links := parser.NodesIn[*parser.SubLink](c.Where); len(links) > 0 {
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot use subquery in COPY FROM WHERE condition").
			At(int(links[0].Pos))
	}

	from := *c.Relation
	from.Only = true

	_, err := s.Plan(&parser.SelectStmt{From: []parser.TableRef{&from}, Where: c.Where})
	if err == nil {
		return src.checkGenerated(c.Where)
	}

	e := *s.ClientError(err)
	if what, ok := strings.CutSuffix(e.Message, " are not allowed in WHERE"); ok {
		e.Message = what + " are not allowed in COPY FROM WHERE conditions"
	}

	return &e
}

// checkGenerated rejects a WHERE condition that refers to a generated column. COPY FROM evaluates the condition
// before it computes generated columns.
func (src *relation) checkGenerated(where parser.Expr) error {
	for _, c := range parser.NodesIn[*parser.ColumnRef](where) {
		name := c.Fields[len(c.Fields)-1]
		if len(src.generated) > 0 && name == src.name && !slices.Contains(src.columns, name) { // Whole-row reference.
			name = src.generated[0]
		}
		if slices.Contains(src.generated, name) {
			return sqlstate.New(sqlstate.InvalidColumnReference,
				"generated columns are not supported in COPY FROM WHERE conditions").
				WithDetail("Column \"%s\" is a generated column.", name)
		}
	}

	return nil
}

// checkKind returns an error if COPY cannot be used with this kind of relation.
func checkKind(src *relation, from bool) error {
	direction := "from"
	hint := "Try the COPY (SELECT ...) TO variant."
	if from {
		direction = "to"
		hint = "To enable copying to a view, provide an INSTEAD OF INSERT trigger."
	}

	switch src.kind {
	case 'v':
		return sqlstate.Errorf(sqlstate.WrongObjectType, "cannot copy %s view \"%s\"", direction, src.name).
			WithHint("%s", hint)
	case 'S':
		return sqlstate.Errorf(sqlstate.WrongObjectType, "cannot copy %s sequence \"%s\"", direction, src.name)
	case 'r', 0:
		return nil
	}

	return sqlstate.Errorf(sqlstate.WrongObjectType, "cannot copy %s non-table relation \"%s\"", direction, src.name)
}
