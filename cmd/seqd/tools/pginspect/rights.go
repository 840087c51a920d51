package pginspect

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Role is who is to get rights, as a server knows it.
type Role struct {
	Name    string // as SQL writes it
	Super   bool   // it needs none
	version int    // of the server: 140005
	missing bool
	inherit bool
	sees    bool // rows that policies hide
}

// ReadRole looks for a role.
func ReadRole(ctx context.Context, conn *pgx.Conn, name string) (*Role, error) {
	r := &Role{Name: Identifier(name)}
	var version string
	err := conn.QueryRow(ctx, `
SELECT current_setting('server_version_num'), r.oid IS NULL, coalesce(r.rolsuper, false),
  coalesce(r.rolinherit, true), coalesce(r.rolbypassrls, false)
FROM (SELECT $1::text AS name) AS asked LEFT JOIN pg_roles r ON r.rolname = asked.name`, name).
		Scan(&version, &r.missing, &r.Super, &r.inherit, &r.sees)
	if err == nil {
		_, err = fmt.Sscan(version, &r.version)
	}
	return r, err
}

// Make is the SQL without which grants to the role are no use: it must be there, and inherit them.
func (r *Role) Make() (sql []string) {
	if r.missing {
		sql = append(sql, fmt.Sprintf("CREATE ROLE %s LOGIN", r.Name))
	}
	if !r.inherit {
		sql = append(sql, fmt.Sprintf("ALTER ROLE %s INHERIT", r.Name))
	}
	return sql
}

// ToRead is the SQL that lets the role look at sequences, and at the tables that they feed.
func (r *Role) ToRead(ctx context.Context, conn *pgx.Conn) (sql []string, err error) {
	var schemas, hiding []string
	if err := conn.QueryRow(ctx, `
WITH fed AS (
  SELECT d.refobjid AS seq, a.adrelid AS tab FROM pg_depend d JOIN pg_attrdef a ON a.oid = d.objid
  WHERE d.classid = 'pg_attrdef'::regclass AND d.refclassid = 'pg_class'::regclass
  UNION SELECT objid, refobjid FROM pg_depend
  WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND deptype IN ('a', 'i') AND refobjsubid > 0),
used AS (SELECT seqrelid AS rel FROM pg_sequence UNION SELECT f.tab FROM fed f JOIN pg_sequence s ON s.seqrelid = f.seq)
SELECT coalesce(array_agg(DISTINCT n.nspname::text ORDER BY n.nspname::text), '{}'),
  coalesce(array_agg(n.nspname || '.' || c.relname) FILTER (WHERE c.relrowsecurity), '{}')
FROM used u JOIN pg_class c ON c.oid = u.rel JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relpersistence <> 't'`).
		Scan(&schemas, &hiding); err != nil {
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
	if len(hiding) > 0 && !r.sees {
		sql = append(sql, fmt.Sprintf("ALTER ROLE %s BYPASSRLS", r.Name)) // a hidden row has a value, too
	}
	return sql, nil
}

// ToChange is the SQL that lets the role change sequences. Only their owners may, so it becomes a member
// of those. notes tell what is left to people: a member of a superuser can become one.
func (r *Role) ToChange(ctx context.Context, conn *pgx.Conn) (sql, notes []string, err error) {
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
