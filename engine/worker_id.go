package engine

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
)

// WorkerID is a number of a pool that somebody has leased (seqd.lease). It has no record of its own: it
// is kept as a security label on itself, as an Extension is, so that all nodes can read it.
//
// The state says who has it, and how long it is kept without being renewed, but not until when: the
// leader alone measures time (raftfsm/workers).
type WorkerID struct {
	Pool   string
	Number int64 // from 0 up; LastToken is below
	Token  int64 // greater than that of every ID that was leased in the database before
	Millis int64 // how long it is kept without being renewed
	Holder Holder
}

// Holder tells people who has a WorkerID.
type Holder struct{ Role, Application, Address string }

// LastToken is the Number of the record, in the pool without a name, that keeps the last token. It
// outlives the IDs that are released.
const LastToken = -1

// WorkerRequest is what a session asks the leader for.
type WorkerRequest struct {
	Do WorkerAction
	// ID has the Pool and, for WorkerLease, Millis and Holder. For WorkerRenew and WorkerRelease it has
	// the Number and the Token.
	ID WorkerID
}

// WorkerAction is what to do with worker IDs.
type WorkerAction byte

// The actions. Their numbers are on the wire between nodes.
const (
	WorkerLease   WorkerAction = 1 // the lowest number that is free; the answer has it
	WorkerRenew   WorkerAction = 2 // an error if somebody else may have it
	WorkerRelease WorkerAction = 3 // the answer has the ID if it was still leased
	WorkerList    WorkerAction = 4 // all of the database
)

// LeasedID is a WorkerID, and how much of its time is left.
type LeasedID struct {
	WorkerID
	Remaining int64 // milliseconds; 0: it may go to somebody else soon
}

// workerOID returns the OID under which a worker ID is kept. Several may share one.
func workerOID(pool string, number int64) OID {
	return firstExtensionOID + OID(crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s", number, pool)))%extensionOIDs
}

// Object returns what is stored of the ID.
func (w *WorkerID) Object() *SecurityLabel {
	return &SecurityLabel{Class: ClassWorkerID, OID: workerOID(w.Pool, w.Number),
		Provider: strconv.FormatInt(w.Number, 10) + " " + w.Pool,
		Label:    fmt.Sprintf("%d %d %q %q %q", w.Token, w.Millis, w.Holder.Role, w.Holder.Application, w.Holder.Address)}
}

// WorkerID returns the worker ID that the label stands for, nil if it is another label.
func (l *SecurityLabel) WorkerID() *WorkerID {
	if l.Class != ClassWorkerID {
		return nil
	}
	number, pool, _ := strings.Cut(l.Provider, " ")
	token, rest, _ := strings.Cut(l.Label, " ")
	millis, rest, _ := strings.Cut(rest, " ")
	w := &WorkerID{Pool: pool}
	var errs [3]error
	w.Number, errs[0] = strconv.ParseInt(number, 10, 64)
	w.Token, errs[1] = strconv.ParseInt(token, 10, 64)
	w.Millis, errs[2] = strconv.ParseInt(millis, 10, 64)
	if errs != [3]error{} {
		return nil
	}
	for _, to := range []*string{&w.Holder.Role, &w.Holder.Application, &w.Holder.Address} {
		quoted, err := strconv.QuotedPrefix(rest)
		if err != nil {
			return nil
		}
		*to, _ = strconv.Unquote(quoted) // it has been checked
		rest = strings.TrimPrefix(rest[len(quoted):], " ")
	}
	return w
}

// Internal tells whether the label stands for an object that has no record of its own. Users don't see
// such labels.
func (l *SecurityLabel) Internal() bool {
	return l.Class == ClassExtension || l.Class == ClassWorkerID || strings.HasPrefix(l.Provider, runsProvider)
}

// Bookkeeping reports whether k is the key of a worker ID or of an audit record. seqd writes these
// objects by itself, and no statement resolves a name by them.
func (k Key) Bookkeeping() bool {
	return k.Class == ClassSecurityLabel && (Class(k.Second) == ClassWorkerID || strings.HasPrefix(k.Provider, runsProvider))
}

// WorkerIDs yields the worker IDs of all pools, and the record with LastToken, with the versions of
// their objects.
func (d *Database) WorkerIDs(yield func(w *WorkerID, version uint64) bool) {
	d.internalLabels(func(l *SecurityLabel) bool {
		w := l.WorkerID()
		return w == nil || yield(w, l.Version)
	})
}

// WorkerID returns a worker ID that is leased, and the version of its object.
func (d *Database) WorkerID(pool string, number int64) (w *WorkerID, version uint64) {
	if l, ok := d.notes.find((&WorkerID{Pool: pool, Number: number}).Object().Key()).(*SecurityLabel); ok {
		return l.WorkerID(), l.Version
	}
	return nil, 0
}
