// Package doctor implements seqd doctor. It finds current and future problems with the sequences of a PostgreSQL
// database and generates the SQL that fixes them.
package doctor

import (
	"context"
	"fmt"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// Kind is the category of a finding.
type Kind string

// The kinds of findings, most severe first.
const (
	Behind   Kind = "behind"   // the table contains values that the sequence has yet to return
	Ends     Kind = "ends"     // the sequence is close to exhaustion
	Denied   Kind = "denied"   // a role has INSERT but cannot use the sequence or the schema
	Cycles   Kind = "cycles"   // a sequence with CYCLE supplies a unique column
	Narrower Kind = "narrower" // the sequence's type is narrower than its column's
	Wider    Kind = "wider"    // the sequence's type is wider than its column's
	Shared   Kind = "shared"   // several columns use the same sequence
	Unowned  Kind = "unowned"  // no column owns the sequence
)

// Kinds lists all kinds, most severe first.
var Kinds = []Kind{Behind, Ends, Denied, Cycles, Narrower, Wider, Shared, Unowned}

// Finding describes one problem and its fix.
type Finding struct {
	Kind     Kind     `json:"kind"`
	Sequence string   `json:"sequence"`
	Column   string   `json:"column,omitempty"`
	Text     string   `json:"text"`
	SQL      []string `json:"sql,omitempty"`  // statements of the fix, to be run in one transaction
	Care     string   `json:"care,omitempty"` // why the SQL needs review; if set, --fix does not run it
}

// Report holds the findings for one database.
type Report struct {
	Database  string    `json:"database"`
	Version   string    `json:"version,omitempty"`
	Standby   bool      `json:"standby,omitempty"` // the server is a read-only standby; fixes must run on its primary
	Sequences int       `json:"sequences"`
	Findings  []Finding `json:"findings"`
	Unread    []string  `json:"unread,omitempty"` // objects that could not be checked, each with the reason
	Error     string    `json:"error,omitempty"`  // error that prevented all checks
}

// Options configures the checks.
type Options struct {
	Scan int64         // size limit for full table scans, in bytes
	Soon time.Duration // report sequences that will be exhausted within this time
	Skip map[Kind]bool
}

// Examine connects to a database and checks its sequences. Errors are returned in Report.Error.
func Examine(ctx context.Context, dsn string, o Options) *Report {
	conn, err := pginspect.Connect(ctx, dsn)
	if err != nil {
		return &Report{Error: err.Error()}
	}
	defer conn.Close()
	r := &Report{Database: pginspect.Where(conn), Findings: []Finding{}}
	db, err := pginspect.Read(ctx, conn)
	if err != nil {
		r.Error = fmt.Sprintf("%s: %s", r.Database, pginspect.Reason(err))
		return r
	}
	conflicts, err := db.ReadConflicts(ctx, conn, o.Scan)
	if err != nil {
		r.Error = fmt.Sprintf("%s: %s", r.Database, pginspect.Reason(err))
		return r
	}
	denied, err := db.ReadDenied(ctx, conn)
	if err != nil && conn.IsClosed() {
		r.Error = fmt.Sprintf("%s: %s", r.Database, pginspect.Reason(err))
		return r
	} else if err != nil {
		db.Unread = append(db.Unread, pginspect.Unread{What: "privileges", Why: pginspect.Reason(err)})
	}
	r.Version, r.Standby, r.Sequences = db.Version, db.Standby, len(db.Sequences)
	for _, u := range db.Unread {
		r.Unread = append(r.Unread, u.String())
	}
	for _, f := range diagnose(db, conflicts, denied, o.Soon) {
		if !o.Skip[f.Kind] {
			r.Findings = append(r.Findings, f)
		}
	}
	return r
}
