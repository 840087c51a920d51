package pginspect

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// Role describes a role that is to be granted privileges, as it currently exists on a server.
type Role struct {
	Name      pgsql.Text // role name, quoted for SQL
	Super     bool       // whether the role is a superuser, which needs no grants
	version   int        // server_version_num, such as 140005
	missing   bool
	inherit   bool
	bypassRLS bool // whether the role bypasses row-level security
}

// ReadRole reads the attributes of the named role. It is not an error if the role does not exist.
func ReadRole(ctx context.Context, conn *pgclient.Conn, name string) (*Role, error) {
	r := &Role{Name: pgsql.Identifier(name)}
	var version string
	err := conn.QueryRow(ctx, `
SELECT current_setting('server_version_num'), r.oid IS NULL, coalesce(r.rolsuper, false),
  coalesce(r.rolinherit, true), coalesce(r.rolbypassrls, false)
FROM (SELECT $1::text AS name) AS asked LEFT JOIN pg_roles r ON r.rolname = asked.name`, name).
		Scan(&version, &r.missing, &r.Super, &r.inherit, &r.bypassRLS)
	if err != nil {
		return r, err
	}

	_, err = fmt.Sscan(version, &r.version)
	return r, err
}

// SetupSQL returns the statements needed before grants to the role can take effect: the role must exist and have
// INHERIT.
func (r *Role) SetupSQL() (sql []pgsql.Text) {
	if r.missing {
		sql = append(sql, pgsql.Format("CREATE ROLE %s LOGIN", r.Name))
	}
	if !r.inherit {
		sql = append(sql, pgsql.Format("ALTER ROLE %s INHERIT", r.Name))
	}

	return sql
}

// GrantsToRead returns the statements that let the role read the sequences and the tables that use them,
// including their partitions, and the counters per key.
func (r *Role) GrantsToRead(ctx context.Context, conn *pgclient.Conn) (sql []pgsql.Text, err error) {
	in := newReader(conn)
	for _, read := range []func(context.Context) error{
		in.readSequences, in.readRelations, in.readDomains, in.readColumns,
	} {
		if err := read(ctx); err != nil {
			return nil, err
		}
	}

	used := slices.Collect(maps.Keys(in.sequences))
	for _, t := range in.tables {
		for _, member := range t.relation.family() {
			used = append(used, member.oid)
		}
	}

	var schemas []string
	var hasPolicies bool
	if err := conn.QueryRow(ctx, pgsql.Format(`
WITH used AS (SELECT relnamespace, relrowsecurity FROM unnest(%s) AS u (oid) JOIN pg_class c ON c.oid = u.oid
  UNION SELECT extnamespace, false FROM pg_extension WHERE extname = 'seqd_keys')
SELECT coalesce(array_agg(DISTINCT n.nspname::text ORDER BY n.nspname::text), '{}'), coalesce(bool_or(relrowsecurity), false)
FROM used JOIN pg_namespace n ON n.oid = relnamespace`, used)).Scan(&schemas, &hasPolicies); err != nil {
		return nil, err
	}

	if r.version >= 140000 {
		sql = append(sql, pgsql.Format("GRANT pg_read_all_data TO %s", r.Name))
	} else if len(schemas) > 0 {
		var quoted []pgsql.Text
		for _, s := range schemas {
			quoted = append(quoted, pgsql.Identifier(s))
		}

		all := pgsql.Join(quoted, ", ")
		sql = append(sql,
			pgsql.Format("GRANT USAGE ON SCHEMA %s TO %s", all, r.Name),
			pgsql.Format("GRANT SELECT ON ALL TABLES IN SCHEMA %s TO %s", all, r.Name),
			pgsql.Format("GRANT SELECT ON ALL SEQUENCES IN SCHEMA %s TO %s", all, r.Name))
	}

	if hasPolicies && !r.bypassRLS {
		sql = append(sql, pgsql.Format("ALTER ROLE %s BYPASSRLS", r.Name)) // rows hidden by a policy can conflict, too
	}

	return sql, nil
}

// ownersQuery returns each role that owns sequences, and their number. It also returns the most powerful role that the
// owner can act as, if that role's privileges reach beyond the objects in a database. Attributes such as CREATEROLE are
// not inherited, but any member can obtain them with SET ROLE. The database's owner stands for pg_database_owner, which
// cannot be granted.
const ownersQuery = `
WITH owners AS (
  SELECT CASE WHEN o.rolname = 'pg_database_owner' THEN (SELECT datdba FROM pg_database WHERE datname = current_database()) ELSE o.oid END AS owner
  FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid JOIN pg_roles o ON o.oid = c.relowner WHERE c.relpersistence <> 't')
SELECT o.rolname, n.sequences, coalesce(p.rolname, ''), coalesce(p.power, '')
FROM (SELECT owner, count(*) AS sequences FROM owners GROUP BY owner) AS n JOIN pg_roles o ON o.oid = n.owner LEFT JOIN LATERAL (
  SELECT rolname, CASE WHEN rolsuper THEN 'is a superuser' WHEN rolcreaterole THEN 'has CREATEROLE' WHEN rolreplication THEN 'has REPLICATION'
    ELSE 'has access to the server''s files or programs' END AS power
  FROM pg_roles r WHERE pg_has_role(o.oid, r.oid, 'MEMBER') AND (rolsuper OR rolcreaterole OR rolreplication
    OR rolname IN ('pg_execute_server_program', 'pg_read_server_files', 'pg_write_server_files'))
  ORDER BY rolsuper DESC, r.oid <> o.oid, rolname LIMIT 1) AS p ON true
ORDER BY o.rolname`

// GrantsToAlter returns the statements that let the role alter the sequences. Only the owner can alter a sequence,
// so the statements make the role a member of each owning role. They omit an owner whose members could take control of
// the server. The result notes explains such cases to the user.
func (r *Role) GrantsToAlter(ctx context.Context, conn *pgclient.Conn) (sql []pgsql.Text, notes []string, err error) {
	var name, powerful, power string
	var sequences int64
	err = conn.Each(ctx, ownersQuery, []any{&name, &sequences, &powerful, &power}, func() {
		owner := pgsql.Identifier(name)
		grant := pgsql.Format("GRANT %s TO %s", owner, r.Name)
		switch {
		case owner == r.Name:
		case power == "":
			sql = append(sql, grant)
		default:
			if powerful != name {
				power = fmt.Sprintf("is a member of %s, which %s", pgsql.Identifier(powerful), power)
			}
			notes = append(notes,
				fmt.Sprintf("Not granted: role %s owns %d of this database's sequences, but it %s.",
					owner, sequences, power),
				"Only the owner can alter a sequence. Transfer the tables to an ordinary role (ALTER TABLE … OWNER TO …), then run this command again.",
				fmt.Sprintf("Alternatively, if you trust %s as you would a superuser, run: %s", r.Name, grant))
		}
	})

	return sql, notes, err
}
