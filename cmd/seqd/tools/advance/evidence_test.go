package advance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/seqd/tools/pginspect"
)

// A table that the command has had no time to read can have later IDs. A table without relatives needs no time.
func TestUnreadRelativeIsADoubt(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE alone; CREATE SEQUENCE paired")
	l.sql(l.shop, "CREATE TABLE alone (id int); CREATE TABLE paired (id int); "+
		"CREATE SCHEMA acme; CREATE TABLE acme.paired (id int)")
	l.seqd.Hold()

	f, err := Parse(fmt.Appendf(nil, "seqd: %s\ndatabases: {a: %q}\nsequences:\n%s", l.ids, l.shop,
		plain("alone", "TABLE alone")+plain("paired", "TABLE paired")))
	must.OK(t, err)

	r := newRun(f, Options{})
	defer r.close()

	for _, entry := range f.sequences {
		r.Waits.Timeout = time.Minute
		j := newOrdinaryJob(r, entry)
		must.OK(t, j.validate(t.Context()))

		// The command examines only PostgreSQL, so the test supplies what it would have found there.
		p := r.sources["a"].store.(*postgres)
		p.layout, err = pginspect.ReadLayout(t.Context(), p.conn)
		must.OK(t, err)
		p.tables[p.layout.Table("public", entry.name).OID] = true
		j.evidence.columns = []*column{
			{columnName: columnName{"public", entry.name, "id"}, query: entry.ordinary[0], dialect: postgresDialect},
		}

		r.Waits.Timeout = -time.Second
		j.evidence.warnAboutRelatives(t.Context(), j.sequence.Params, after(0))

		warns := strings.Contains(fmt.Sprint(r.report.Warnings), "no time to read all tables that resemble")
		if want := entry.name == "paired"; j.isDoubted() != want || warns != want {
			t.Errorf("%s: doubted=%t, with the warnings %q", entry.name, j.isDoubted(), r.report.Warnings)
		}
	}
}
