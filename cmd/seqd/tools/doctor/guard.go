package doctor

import (
	"context"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// guard protects the SQL of each finding that --fix would refuse to run as a superuser. The role that examines the
// database does not matter, because another role may run the printed SQL.
//
// Few fixes need a guard, so it checks all findings at once, and splits them only if it finds untrusted code.
func (e *examiner) guard(ctx context.Context, found []Finding) {
	code, err := e.userCode(ctx, found)
	switch {
	case e.failed("the code that the fixes could run", err):
		for i := range found {
			found[i].refuseSuperuser("code that could not be checked")
		}
	case code == "":
	case len(found) == 1:
		found[0].refuseSuperuser(code)
	default:
		e.guard(ctx, found[:len(found)/2])
		e.guard(ctx, found[len(found)/2:])
	}
}

// userCode describes an untrusted object that the SQL of the findings could run. It returns "" if there is none.
func (e *examiner) userCode(ctx context.Context, found []Finding) (code string, err error) {
	var opened, written []uint32
	var sql []pgsql.Text
	for _, f := range found {
		if len(f.SQL) > 0 {
			opened = append(opened, f.opened()...)
			written = append(written, f.exclusive...)
			sql = append(sql, f.SQL...)
		}
	}

	if len(sql) == 0 {
		return "", nil
	}
	if code, err = e.conn.UserCode(ctx, pgclient.Open, opened...); code != "" || err != nil {
		return code, err
	}
	if code, err = e.conn.UserCode(ctx, pgclient.Write, written...); code != "" || err != nil {
		return code, err
	}

	return e.conn.EventTriggerCode(ctx, pgsql.Join(sql, "; "))
}

// opened returns the tables that the SQL of f may open.
func (f *Finding) opened() (tables []uint32) {
	for _, c := range f.sequence.Columns {
		tables = append(tables, c.Table.OID)
	}
	return tables
}

// refuseSuperuser replaces f.SQL with one statement that fails in a superuser's session, and otherwise runs the fix. A
// separate check would not be enough, because psql can continue after an error, even in a transaction.
func (f *Finding) refuseSuperuser(code string) {
	if len(f.SQL) == 0 {
		return
	}

	body := pgsql.Format("BEGIN IF %s THEN RAISE 'do not run this SQL as a superuser, because it could run %%. Connect as the owner', %s; END IF;",
		pgclient.IsSuperuserSQL().Replace("\n ", ""), code)
	for _, statement := range f.SQL {
		body += pgsql.Format(" EXECUTE %s;", statement.String())
	}

	f.unguarded, f.SQL = f.SQL, []pgsql.Text{"DO " + pgsql.DollarQuote(body+" END")}
}

// statements returns the SQL of f without its guard.
func (f *Finding) statements() []pgsql.Text {
	if f.unguarded != nil {
		return f.unguarded
	}
	return f.SQL
}
