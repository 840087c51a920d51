package engine

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
)

// WorkerID is a number leased from a named pool with the SQL function seqd.lease. Like an Extension, it is stored
// as a security label rather than as a record type of its own. This lets nodes that run older seqd releases store
// and replicate it.
//
// The replicated state holds the holder and the duration of the lease, but not its expiry time. Only the leader
// measures time (see raftfsm/workers).
type WorkerID struct {
	Pool   string
	Number int64 // 0 or greater, except in the special record described at LastToken
	Token  int64 // fencing token, greater than all earlier tokens in the database
	Millis int64 // lease duration in milliseconds
	Holder Holder
	// Owner is the role that the lease belongs to. It is InvalidOID if the lease was taken before the cluster reached
	// SuspensionFormat. The owner is not a dependency, so it can have been dropped.
	Owner OID
	// Ended marks a lease that cannot be renewed, but keeps its number until it expires.
	Ended bool
}

// Reassigned replaces Holder.Role when REASSIGN OWNED gives a lease to a role that shares no group with its owner. No
// role can have this name.
const Reassigned = "pg_reassigned"

// MaxLeases is the maximum number of worker ID leases that one role can have in a database. The leases without an owner
// count as those of one role.
const MaxLeases = 10_000

// ErrTooManyLeases returns the error for a role that would exceed MaxLeases.
func ErrTooManyLeases(role string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ConfigurationLimitExceeded,
		"role \"%s\" cannot lease more than %d worker IDs in one database", role, MaxLeases).
		WithDetail("The limit includes revoked and expired leases whose numbers are still reserved.").
		WithHint("Call seqd.release for the leases in seqd.leases() that are no longer needed, or wait until they expire. " +
			"A superuser can remove the leases in seqd.ended_leases() with seqd.free.")
}

// Holder describes a session for display. The session holds a worker ID or has allocated sequence values. The field
// names are part of a stored JSON format.
type Holder struct{ Role, Application, Address string }

// LastToken is the WorkerID.Number of a special record that stores the most recently issued fencing token. The
// record's pool name is empty. The record ensures that tokens keep increasing even after all worker IDs have been
// released.
const LastToken = -1

// WorkerRequest is a worker ID operation that a session sends to the leader.
type WorkerRequest struct {
	Do WorkerAction
	// ID holds the arguments. WorkerLease uses Pool, Millis and Holder. WorkerRenew, WorkerRelease and WorkerFree
	// use Pool, Number and Token.
	ID WorkerID
	// Role is the session's current role. It is InvalidOID in a request from a release that has no lease owners.
	Role OID
}

// WorkerAction is the operation of a WorkerRequest.
type WorkerAction byte

// Worker ID operations. The values are part of the protocol between nodes and must not change. A leader of any release
// rejects an operation that it does not know.
const (
	WorkerLease   WorkerAction = 1 // leases and returns the lowest free number
	WorkerRenew   WorkerAction = 2 // extends the lease; fails if the ID may have been leased to another holder
	WorkerRelease WorkerAction = 3 // ends the lease; returns the ID if it was still leased
	WorkerList    WorkerAction = 4 // returns the current leases of the database; the tokens of other roles are 0

	// A lease that was revoked or has expired still reserves its number for a while.
	WorkerListEnded WorkerAction = 5 // returns those leases; the tokens are 0 unless the role is a superuser
	WorkerFree      WorkerAction = 6 // removes such a lease; returns the ID if it was still reserved
)

// Removes reports whether the operation ends or removes a lease, so that a repetition finds nothing to do.
func (a WorkerAction) Removes() bool { return a == WorkerRelease || a == WorkerFree }

// LeasedID is a WorkerID together with the remaining time of its lease.
type LeasedID struct {
	WorkerID
	Remaining int64 // milliseconds until the lease expires or, for WorkerListEnded, until its number is free
}

// workerOID returns the OID under which a worker ID is stored. It is a hash, so several worker IDs can share an
// OID.
func workerOID(pool string, number int64) OID {
	return firstExtensionOID + OID(crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s", number, pool)))%extensionOIDs
}

// endedWord is the last word of the label of an ended lease.
const endedWord = "ended"

// Object returns the security label that stores the worker ID.
func (w *WorkerID) Object() *SecurityLabel {
	text := fmt.Sprintf("%d %d %q %q %q", w.Token, w.Millis, w.Holder.Role, w.Holder.Application, w.Holder.Address)
	if w.Owner != InvalidOID || w.Ended {
		text += fmt.Sprintf(" %d", w.Owner)
	}
	if w.Ended {
		text += " " + endedWord
	}

	return &SecurityLabel{
		Class:    ClassWorkerID,
		OID:      workerOID(w.Pool, w.Number),
		Provider: strconv.FormatInt(w.Number, 10) + " " + w.Pool,
		Label:    text,
	}
}

// WorkerID returns the worker ID stored in the label, or nil if the label does not store one.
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
		*to, _ = strconv.Unquote(quoted) // QuotedPrefix has validated the string
		rest = strings.TrimPrefix(rest[len(quoted):], " ")
	}

	if rest != "" {
		owner, state, _ := strings.Cut(rest, " ")
		oid, err := strconv.ParseUint(owner, 10, 32)
		if err != nil {
			return nil
		}
		w.Owner = OID(oid)
		w.Ended = state == endedWord
	}

	return w
}

// Internal reports whether the label stores seqd's own data: an extension, a worker ID or allocation audit data.
// Such labels are hidden from users.
func (l *SecurityLabel) Internal() bool {
	return l.Class == ClassExtension || l.Class == ClassWorkerID || strings.HasPrefix(l.Provider, auditProvider)
}

// Bookkeeping reports whether k is the key of a worker ID or of allocation audit data. seqd writes these objects
// itself, and they never affect what the names in a SQL statement resolve to.
func (k Key) Bookkeeping() bool {
	return k.Class == ClassSecurityLabel &&
		(Class(k.Second) == ClassWorkerID || strings.HasPrefix(k.Provider, auditProvider))
}

// WorkerIDs yields the worker IDs of all pools, including the LastToken record. Each is yielded with the Version of
// the label that stores it.
func (d *Database) WorkerIDs(yield func(w *WorkerID, version uint64) bool) {
	d.internalLabels(func(l *SecurityLabel) bool {
		w := l.WorkerID()
		return w == nil || yield(w, l.Version)
	})
}

// WorkerID returns a leased worker ID and the Version of the label that stores it, or nil if the ID is not leased.
func (d *Database) WorkerID(pool string, number int64) (w *WorkerID, version uint64) {
	if l, ok := d.notes.find((&WorkerID{Pool: pool, Number: number}).Object().Key()).(*SecurityLabel); ok {
		return l.WorkerID(), l.Version
	}
	return nil, 0
}

// LeaseBytes returns the approximate memory that the database's worker ID leases use, in constant time. It omits the
// LastToken record.
func (d *Database) LeaseBytes() int64 { return d.notes.leaseBytes }

// lastTokenProvider is the provider of the label that stores the LastToken record.
var lastTokenProvider = (&WorkerID{Number: LastToken}).Object().Provider

// leaseFootprint returns the Footprint of a worker ID lease, and 0 for any other object.
func leaseFootprint(o Object) int64 {
	l, ok := o.(*SecurityLabel)
	if !ok || l.Class != ClassWorkerID || l.Provider == lastTokenProvider {
		return 0
	}
	return Footprint(l)
}

// WorkerIDFollower reports how the worker IDs of a database change from one catalog to the next. The zero value has
// seen none.
type WorkerIDFollower struct{ seen *node[[]Object] }

// Follow calls removed and added for the worker IDs that differ from those of the previous call, including the
// LastToken record. A changed ID is removed and then added. The running time depends only on the size of
// the difference.
func (f *WorkerIDFollower) Follow(d *Database, removed, added func(w *WorkerID, version uint64)) {
	each := func(report func(*WorkerID, uint64)) func([]Object) {
		return func(list []Object) {
			for _, o := range list {
				if l, ok := o.(*SecurityLabel); ok {
					if w := l.WorkerID(); w != nil {
						report(w, l.Version)
					}
				}
			}
		}
	}

	differences(f.seen, d.notes.root, slices.Equal[[]Object], each(removed), each(added))
	f.seen = d.notes.root
}
