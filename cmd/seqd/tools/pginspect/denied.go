package pginspect

import (
	"context"
	"fmt"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// Denied describes a role that has INSERT on a table, but whose inserts fail because it lacks another privilege:
// USAGE on the schema, or on the sequence that a column default uses. Identity columns require no privilege on
// their sequence.
type Denied struct {
	Role     pgsql.Text // role name, quoted for SQL
	Members  []string   // affected members of the role, if the role itself cannot log in
	Into     string     // the table or view on which the role has INSERT
	Schema   pgsql.Text // schema that the role cannot use; "" if the missing privilege is on the sequence
	Sequence *Sequence
	Column   *Column
}

// tableUse identifies a table and a sequence that one of its column defaults uses.
type tableUse struct{ sequence, table uint32 }

// ReadDenied finds the roles whose inserts fail for lack of a privilege. It checks table owners and roles that were
// granted INSERT directly. A role that cannot log in is reported if the inserts of one of its members fail, or if
// it has no members.
func (db *Database) ReadDenied(ctx context.Context, conn *pgclient.Conn) ([]Denied, error) {
	feeds := map[tableUse]*Column{}
	sequences := map[uint32]*Sequence{}
	tables := map[string]uint32{}
	for _, s := range db.Sequences {
		for _, c := range s.Columns {
			if c.Default != "" {
				feeds[tableUse{s.OID, c.Table.OID}] = c
				sequences[s.OID] = s
				tables[c.Table.String()] = c.Table.OID
			}
		}
	}

	views, err := readViews(ctx, conn, tables)
	if err != nil {
		return nil, err
	}
	if len(feeds) == 0 {
		return nil, nil
	}

	into := map[uint32][]uint32{} // the views of each table
	for view, table := range views {
		into[table] = append(into[table], view)
	}

	var byName []string
	// Passed as arrays, so that the query is planned quickly even with tens of thousands of rows.
	var seqs, tabs, rels []uint32
	for u, c := range feeds {
		for _, relation := range append(into[u.table], u.table) {
			seqs = append(seqs, u.sequence)
			tabs = append(tabs, u.table)
			rels = append(rels, relation)
			byName = append(byName, fmt.Sprint(c.ByName))
		}
	}

	var found []Denied
	var u tableUse
	var role, schema, relation, closed string
	var public bool
	var members []string
	reported := map[[2]string]bool{}
	columns := []any{&u.sequence, &u.table, &schema, &relation, &role, &public, &closed, &members}

	err = conn.Each(ctx, pgsql.Format(deniedQuery, seqs, tabs, rels,
		"{"+strings.Join(byName, ",")+"}"), columns, func() {
		d := Denied{
			Role:     pgsql.Identifier(role),
			Into:     pgsql.Name(schema, relation).String(),
			Sequence: sequences[u.sequence],
			Column:   feeds[u],
		}
		if public {
			d.Role = "PUBLIC"
		}
		if closed != "" {
			d.Schema = pgsql.Identifier(closed)
		}
		if reported[[2]string{role, closed}] {
			return
		}

		reported[[2]string{role, closed}] = closed != ""
		for _, m := range members {
			d.Members = append(d.Members, pgsql.Identifier(m).String())
		}

		found = append(found, d)
	})

	return found, err
}

// deniedQuery lists the roles that have INSERT on a relation but lack the privilege to use its sequence or its
// schema.
const deniedQuery = `
WITH RECURSIVE uses AS (
  SELECT * FROM unnest(%s, %s, %s, %s::bool[]) AS u (seq, tab, rel, byname)),
inserters AS (
  SELECT c.oid AS rel, g.grantee FROM pg_class c, aclexplode(c.relacl) g WHERE g.privilege_type = 'INSERT'
  UNION SELECT a.attrelid, g.grantee FROM pg_attribute a, aclexplode(a.attacl) g
  WHERE a.attacl IS NOT NULL AND g.privilege_type = 'INSERT'
  UNION SELECT oid, relowner FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'f')),
members AS (
  SELECT roleid, member FROM pg_auth_members
  UNION SELECT x.roleid, m.member FROM members x JOIN pg_auth_members m ON m.roleid = x.member),
lacking AS (
  SELECT u.seq, u.tab, u.rel, i.grantee, c.relname, n.nspname, r.rolname, coalesce(r.rolcanlogin, true) AS login,
    CASE WHEN i.grantee = 0 THEN '' WHEN NOT has_schema_privilege(i.grantee, n.oid, 'USAGE') THEN n.nspname
      WHEN u.byname AND NOT has_schema_privilege(i.grantee, sn.oid, 'USAGE') THEN sn.nspname ELSE '' END AS closed
  FROM uses u JOIN inserters i ON i.rel = u.rel
  JOIN pg_class c ON c.oid = u.rel JOIN pg_namespace n ON n.oid = c.relnamespace
  JOIN pg_class s ON s.oid = u.seq JOIN pg_namespace sn ON sn.oid = s.relnamespace
  LEFT JOIN pg_roles r ON r.oid = i.grantee),
acting AS (
  SELECT l.*, m.rolname AS member, has_sequence_privilege(m.oid, l.seq, 'USAGE, UPDATE')
    AND has_any_column_privilege(m.oid, l.rel, 'INSERT')
    AND (l.closed = '' OR has_schema_privilege(m.oid, l.closed, 'USAGE')) AS succeeds
  FROM lacking l LEFT JOIN members x ON x.roleid = l.grantee AND NOT l.login
  LEFT JOIN pg_roles m ON m.oid = x.member AND m.rolcanlogin
  WHERE l.closed <> '' OR NOT CASE WHEN l.grantee = 0 THEN has_sequence_privilege('public', l.seq, 'USAGE, UPDATE')
    ELSE has_sequence_privilege(l.grantee, l.seq, 'USAGE, UPDATE') END)
SELECT a.seq, a.tab, a.nspname, a.relname, coalesce(a.rolname, 'public') AS role, a.grantee = 0, a.closed,
  coalesce(array_agg(a.member::text ORDER BY a.member) FILTER (WHERE NOT a.succeeds), '{}')
FROM acting a
GROUP BY a.seq, a.tab, a.nspname, a.relname, a.rolname, a.grantee, a.closed
HAVING bool_and(a.member IS NULL) OR NOT bool_and(coalesce(a.succeeds, true))
ORDER BY a.seq, role, a.relname`
