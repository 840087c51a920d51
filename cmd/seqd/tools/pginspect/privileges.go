package pginspect

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Role describes a role that is to be granted privileges, as it currently exists on a server.
type Role struct {
	Name      string // role name, quoted for SQL
	Super     bool   // whether the role is a superuser, which needs no grants
	version   int    // server_version_num, such as 140005
	missing   bool
	inherit   bool
	bypassRLS bool // whether the role bypasses row-level security
}

// ReadRole reads the attributes of the named role. It is not an error if the role does not exist.
func ReadRole(ctx context.Context, conn *Conn, name string) (*Role, error) {
	r := &Role{Name: Identifier(name)}
	var version string
	err := conn.QueryRow(ctx, `
SELECT current_setting('server_version_num'), r.oid IS NULL, coalesce(r.rolsuper, false),
  coalesce(r.rolinherit, true), coalesce(r.rolbypassrls, false)
FROM (SELECT $1::text AS name) AS asked LEFT JOIN pg_roles r ON r.rolname = asked.name`, name).
		Scan(&version, &r.missing, &r.Super, &r.inherit, &r.bypassRLS)
	if err == nil {
		_, err = fmt.Sscan(version, &r.version)
	}
	return r, err
}

// SetupSQL returns the statements needed before grants to the role can take effect: the role must exist and have
// INHERIT.
func (r *Role) SetupSQL() (sql []string) {
	if r.missing {
		sql = append(sql, fmt.Sprintf("CREATE ROLE %s LOGIN", r.Name))
	}
	if !r.inherit {
		sql = append(sql, fmt.Sprintf("ALTER ROLE %s INHERIT", r.Name))
	}
	return sql
}

// GrantsToRead returns the statements that let the role read the sequences and the tables that use them,
// including their partitions.
func (r *Role) GrantsToRead(ctx context.Context, conn *Conn) (sql []string, err error) {
	var schemas, rlsTables []string
	if err := conn.QueryRow(ctx, `
WITH RECURSIVE tables AS (
  SELECT tab AS rel FROM (`+usesQuery+`) AS uses
  UNION SELECT i.inhrelid FROM tables t JOIN pg_inherits i ON i.inhparent = t.rel),
used AS (SELECT seqrelid AS rel FROM pg_sequence UNION SELECT rel FROM tables)
SELECT coalesce(array_agg(DISTINCT n.nspname::text ORDER BY n.nspname::text), '{}'),
  coalesce(array_agg(n.nspname || '.' || c.relname) FILTER (WHERE c.relrowsecurity), '{}')
FROM used u JOIN pg_class c ON c.oid = u.rel JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relpersistence <> 't'`).
		Scan(&schemas, &rlsTables); err != nil {
		return nil, err
	}
	if r.version >= 140000 {
		sql = append(sql, fmt.Sprintf("GRANT pg_read_all_data TO %s", r.Name))
	} else if len(schemas) > 0 {
		for i, s := range schemas {
			schemas[i] = Identifier(s)
		}
		all := strings.Join(schemas, ", ")
		sql = append(sql,
			fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s", all, r.Name),
			fmt.Sprintf("GRANT SELECT ON ALL TABLES IN SCHEMA %s TO %s", all, r.Name),
			fmt.Sprintf("GRANT SELECT ON ALL SEQUENCES IN SCHEMA %s TO %s", all, r.Name))
	}
	if len(rlsTables) > 0 && !r.bypassRLS {
		sql = append(sql, fmt.Sprintf("ALTER ROLE %s BYPASSRLS", r.Name)) // rows hidden by a policy can conflict, too
	}
	return sql, nil
}

// GrantsToAlter returns the statements that let the role alter the sequences. Only the owner can alter a sequence,
// so the statements make the role a member of each owning role. They omit owners that are superusers, because a
// member could become a superuser. The result notes explains such cases to the user.
func (r *Role) GrantsToAlter(ctx context.Context, conn *Conn) (sql, notes []string, err error) {
	rows, err := conn.Query(ctx, `
SELECT o.rolname, o.rolsuper, count(*)
FROM pg_sequence s JOIN pg_class c ON c.oid = s.seqrelid JOIN pg_roles o ON o.oid = c.relowner
WHERE c.relpersistence <> 't' GROUP BY o.rolname, o.rolsuper ORDER BY o.rolname`)
	if err != nil {
		return nil, nil, err
	}
	var owner string
	var super bool
	var sequences int64
	_, err = pgx.ForEachRow(rows, []any{&owner, &super, &sequences}, func() error {
		switch owner = Identifier(owner); {
		case owner == r.Name:
		case super:
			notes = append(notes,
				fmt.Sprintf("Superuser %s owns %d of this database's sequences, and only the owner can alter a sequence.", owner, sequences),
				"Transfer the tables to a role that is not a superuser (ALTER TABLE … OWNER TO …), then run this command again.",
				fmt.Sprintf("Alternatively, run the following statement, which effectively makes %s a superuser: GRANT %s TO %s", r.Name, owner, r.Name))
		default:
			sql = append(sql, fmt.Sprintf("GRANT %s TO %s", owner, r.Name))
		}
		return nil
	})
	return sql, notes, err
}
