package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// grantTarget is a database for which --print-grants prints GRANT statements. It includes the function that
// generates them.
type grantTarget struct {
	dsn   string
	grant grantFunc
}

// grantFunc returns the statements that give a role its privileges in one database, and notes for the user.
type grantFunc func(context.Context, *pgclient.Conn, *pginspect.Role) (sql []pgsql.Text, notes []string, err error)

// printGrants prints the SQL that gives a role the privileges that a command needs. It changes nothing.
func printGrants(role string, databases []grantTarget, out io.Writer) error {
	ctx, stop := untilSignal()
	defer stop()

	// Roles are per server, not per database, so the SQL that sets up the role is printed only once for each
	// server. This map holds the servers for which it has been printed.
	printed := map[string]bool{}
	for i, d := range databases {
		conn, err := pgclient.Connect(ctx, d.dsn)
		if err != nil {
			return err
		}
		defer conn.Close()

		server := conn.Address()
		script, err := grantScript(ctx, conn, role, d.grant, !printed[server])
		if err != nil {
			return fmt.Errorf("%s: %s", pgclient.Where(conn), pgclient.Reason(err))
		}
		printed[server] = true

		if i > 0 {
			script = "\n" + script
		}
		if _, err := io.WriteString(out, script); err != nil {
			return err
		}
	}

	return nil
}

// grantScript returns the SQL for one database. If withSetup is true, the script first sets up the role.
func grantScript(ctx context.Context, conn *pgclient.Conn, role string, grant grantFunc,
	withSetup bool) (string, error) {
	r, err := pginspect.ReadRole(ctx, conn, role)
	if err != nil {
		return "", err
	}

	var b strings.Builder
	fmt.Fprintf(&b, "-- Run as a superuser in %s\n", pgclient.Where(conn))
	if r.Super {
		fmt.Fprintf(&b, "-- No grants are needed: %s is a superuser.\n", r.Name)
		return b.String(), nil
	}

	sql, notes, err := grant(ctx, conn, r)
	if err != nil {
		return "", err
	}
	if withSetup {
		sql = append(r.SetupSQL(), sql...)
	}

	for _, statement := range sql {
		fmt.Fprintf(&b, "%s;\n", statement)
	}
	for _, note := range notes {
		fmt.Fprintf(&b, "-- %s\n", pgsql.Printable(note))
	}

	return b.String(), nil
}

// doctorGrants returns the function that generates the grants for seqd doctor, or for seqd doctor --fix if fix is
// true.
func doctorGrants(fix bool) grantFunc {
	return func(ctx context.Context, conn *pgclient.Conn, r *pginspect.Role) ([]pgsql.Text, []string, error) {
		sql, err := r.GrantsToRead(ctx, conn)
		if err != nil || !fix {
			return sql, nil, err
		}

		change, notes, err := r.GrantsToAlter(ctx, conn)
		return append(sql, change...), notes, err
	}
}
