package doctor

import (
	"fmt"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// deniedFinding returns the finding for a role whose inserts fail because it lacks a privilege.
func deniedFinding(d pginspect.Denied) Finding {
	f := newFinding(Denied, Critical, d.Sequence, d.Column)
	f.imminent = true

	into := d.Into
	if into != d.Column.Table.String() {
		into += " (a view of " + d.Column.Table.String() + ")"
	}

	whose := "its inserts"
	if len(d.Members) > 0 {
		whose = "inserts by members of that role (" + phrase.List(d.Members, ", ") + ")"
	}

	if d.Schema != "" {
		f.Text = fmt.Sprintf("%s has INSERT on %s but lacks USAGE on schema %s: %s fail (permission denied for schema)",
			d.Role, into, d.Schema, whose)
		f.SQL = []pgsql.Text{pgsql.Format("GRANT USAGE ON SCHEMA %s TO %s", d.Schema, d.Role)}
		f.Risk = "if the role has privileges on other objects in the schema, the fix would also let it use those objects. Access to the schema may have been denied on purpose."
		return f
	}

	f.Text = fmt.Sprintf("%s has INSERT on %s but lacks USAGE on sequence %s: %s fail (permission denied for sequence)",
		d.Role, into, d.Sequence.SQL(), whose)
	f.SQL = []pgsql.Text{pgsql.Format("GRANT USAGE ON SEQUENCE %s TO %s", d.Sequence.SQL(), d.Role)}
	return f
}
