package doctor

import (
	"fmt"
	"strings"

	"seqd/cmd/seqd/tools/pginspect"
)

// membersShown is the maximum number of a role's members that a finding lists.
const membersShown = 3

// deniedFinding returns the finding for a role whose inserts fail because it lacks a privilege.
func deniedFinding(d pginspect.Denied) Finding {
	f := newFinding(Denied, Critical, d.Sequence, d.Column)
	into := d.Into
	if into != d.Column.Table.SQL() {
		into += " (a view of " + d.Column.Table.SQL() + ")"
	}
	whose := "its inserts"
	if n := len(d.Members); n > 0 {
		names := strings.Join(d.Members[:min(n, membersShown)], ", ")
		if n > membersShown {
			names += fmt.Sprintf(" and %d more", n-membersShown)
		}
		whose = "inserts by members of that role (" + names + ")"
	}
	if d.Schema != "" {
		f.Text = fmt.Sprintf("%s has INSERT on %s but lacks USAGE on schema %s: %s fail (permission denied for schema)",
			d.Role, into, d.Schema, whose)
		f.SQL = []string{fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s", d.Schema, d.Role)}
		f.Risk = "if the role has privileges on other objects in the schema, the fix would also let it use those objects. Access to the schema may have been denied on purpose."
		return f
	}
	f.Text = fmt.Sprintf("%s has INSERT on %s but lacks USAGE on sequence %s: %s fail (permission denied for sequence)",
		d.Role, into, d.Sequence.SQL(), whose)
	f.SQL = []string{fmt.Sprintf("GRANT USAGE ON SEQUENCE %s TO %s", d.Sequence.SQL(), d.Role)}
	return f
}
