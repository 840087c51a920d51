package target

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/seqdserver"
)

// sharedSQL generates the statements that drop the databases and roles that users have created.
const sharedSQL = `
SELECT format('DROP DATABASE %I WITH (FORCE)', datname) FROM pg_database WHERE oid >= 16384
UNION ALL` + rolesSQL

// looksSQL lists the queries whose results show whether a server is in its initial state.
var looksSQL = []string{
	"SELECT concat_ws('|', oid, datname, datdba, datacl, datallowconn, datconnlimit, datistemplate) FROM pg_database ORDER BY oid",
	"SELECT concat_ws('|', rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolbypassrls, " +
		"rolconnlimit, rolpassword, rolvaliduntil) FROM pg_authid ORDER BY oid",
	"SELECT concat_ws('|', roleid, member, grantor, admin_option) FROM pg_auth_members ORDER BY roleid, member",
	"SELECT concat_ws('|', nspname, nspowner, nspacl) FROM pg_namespace ORDER BY oid",
	"SELECT concat_ws('|', classoid, objoid, description) FROM pg_shdescription ORDER BY classoid, objoid",
	leftSQL,
}

// renew drops all objects that users have created in seqd, and returns the results of looksSQL. It does not recreate
// the database postgres, which must keep the lowest OID because PostgreSQL sorts some lists by OID.
func renew(dsn string) (looks string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), seqdserver.StartTimeout)
	defer cancel()
	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		return "", err
	}
	defer conn.Close(context.Background())
	for _, question := range []string{sweepSQL, sharedSQL} {
		drops, err := column(ctx, conn, question)
		if err != nil {
			return "", err
		}
		for _, sql := range drops {
			if _, err := column(ctx, conn, sql); err != nil {
				return "", err
			}
		}
	}
	for _, question := range looksSQL {
		rows, err := column(ctx, conn, question)
		if err != nil {
			return "", err
		}
		looks += strings.Join(rows, "\n") + "\n\n"
	}
	return looks, nil
}
