// Package doctor finds what is wrong, or will be, with the sequences of a PostgreSQL database, and
// the SQL that mends it.
package doctor

import (
	"context"
	"fmt"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// Kind is a kind of finding.
type Kind string

// The kinds, the worst first.
const (
	Behind   Kind = "behind"   // rows have values that the sequence has yet to give
	Ends     Kind = "ends"     // few values are left
	Denied   Kind = "denied"   // a role may insert, and not draw
	Cycles   Kind = "cycles"   // values come again in a unique column
	Narrower Kind = "narrower" // the sequence ends before its column does
	Wider    Kind = "wider"    // the sequence goes on where the column ends
	Shared   Kind = "shared"   // several columns draw from one sequence
	Unowned  Kind = "unowned"  // the sequence belongs to no column
)

// Kinds are all kinds, in that order.
var Kinds = []Kind{Behind, Ends, Denied, Cycles, Narrower, Wider, Shared, Unowned}

// Finding is something to mend.
type Finding struct {
	Kind     Kind     `json:"kind"`
	Sequence string   `json:"sequence"`
	Column   string   `json:"column,omitempty"`
	Text     string   `json:"text"`
	SQL      []string `json:"sql,omitempty"`  // one transaction
	Care     string   `json:"care,omitempty"` // why --fix leaves the SQL to people
}

// Report is what was found in one database.
type Report struct {
	Database  string    `json:"database"`
	Version   string    `json:"version,omitempty"`
	Standby   bool      `json:"standby,omitempty"` // it is read-only: the SQL is for its primary
	Sequences int       `json:"sequences"`
	Findings  []Finding `json:"findings"`
	Unread    []string  `json:"unread,omitempty"` // what could not be looked at
	Error     string    `json:"error,omitempty"`  // why nothing could be
}

// Options say how to look.
type Options struct {
	Scan int64         // the largest table that is read as a whole, in bytes
	Soon time.Duration // sequences that end within this time are findings
	Skip map[Kind]bool
}

// Look examines one database.
func Look(ctx context.Context, dsn string, o Options) *Report {
	conn, err := pginspect.Connect(ctx, dsn)
	if err != nil {
		return &Report{Error: err.Error()}
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	r := &Report{Database: pginspect.Where(conn), Findings: []Finding{}}
	db, err := pginspect.Read(ctx, conn)
	if err != nil {
		r.Error = fmt.Sprintf("%s: %s", r.Database, pginspect.Reason(err))
		return r
	}
	beyond, err := db.ReadBeyond(ctx, conn, o.Scan)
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
	for _, f := range examine(db, beyond, denied, o.Soon) {
		if !o.Skip[f.Kind] {
			r.Findings = append(r.Findings, f)
		}
	}
	return r
}
