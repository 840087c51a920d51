package session

import (
	"unsafe"

	"seqd/engine"
	"seqd/server/session/stmtcache"
	"seqd/server/sql/budget"
)

// Approximate sizes in bytes of the objects that a session keeps. TestFootprintMatchesHeap compares them with the
// heap.
const (
	statementSize = 400  // A prepared statement without its text, syntax tree and plan.
	columnSize    = 48   // A result column of a prepared statement.
	planSize      = 700  // The part of a plan that query.Plan.Size does not cover.
	portalSize    = 1200 // A portal or a cursor with its running query.
	lockSize      = 500  // A lock, including its entry on the leader.
	savepointSize = 300
	checkRefSize  = 32  // An element of deferredConstraints.checks.
	sequenceSize  = 200 // The session's state for a sequence that it has used.
	channelSize   = 400 // A LISTEN subscription.
	entrySize     = 100 // An entry of any other list or map, such as a notification without its payload.
)

// footprint returns the memory that the session holds outside the accounts of its statements. The running time
// does not depend on the number of objects.
//
// Rows are not included, because --table-memory limits them. The state of sequences is not included either, because
// a pool that calls nextval on many sequences must keep working while the server has memory (see
// registry.Registry.ShedSuspect).
func (s *Session) footprint() budget.Footprint {
	a := s.account()
	f := a.objects
	if p := s.prepared[""]; p != nil && a.statements[p].references == 0 {
		fixed, cached := p.size()
		f.Fixed += fixed + cached
	}
	if v := s.settings.Version(); v != a.settingsVersion {
		a.settings = s.settings.Bytes()
		a.settingsVersion = v
	}

	_, temporary := s.temp.Bytes()
	f.Fixed += a.input + a.output + a.settings + temporary + int64(
		lockSize*s.locks.Len()+
			channelSize*s.listening.Len()+entrySize*len(s.failedTables))

	if s.fast != nil {
		f.Cached += int64(sequenceSize * len(s.fast.named.known))
	}
	if a.definitions != nil {
		f.Cached += a.definitions.Bytes()
	}
	if s.load != nil {
		f.Fixed += s.load.dump.Bytes()
	}
	if s.tx != nil {
		f.Fixed += s.tx.footprint()
	}

	if s.tx != nil && s.tx.frame != nil {
		f.Fixed += a.routines.Bytes() + int64(callSize*s.tx.frame.depth)
	} else {
		f.Cached += a.routines.Bytes()
	}

	s.addIndexFootprint(&f)
	return f
}

// footprint returns the memory that the transaction holds, in bytes.
func (t *transaction) footprint() int64 {
	commands, notified := t.async.Size()
	bytes := t.measured.update(t.overlay) + t.deferred.checks.Bytes() + t.dump.Bytes() +
		int64(notified+entrySize*(commands+2*len(t.exported)))
	if n := len(t.savepoints); n > 0 {
		bytes += t.savepoints[n-1].bytes
	}
	return bytes
}

// savepointBytes returns the total size of the transaction's savepoints if p is added to them. A savepoint keeps
// the current settings and deferred checks alive, but shares them with the previous savepoint where possible.
func (s *Session) savepointBytes(p *savepoint) int64 {
	var last savepoint
	if n := len(s.tx.savepoints); n > 0 {
		last = s.tx.savepoints[n-1]
	}

	bytes := last.bytes + savepointSize
	if p.settingsVersion != last.settingsVersion {
		bytes += s.settings.Bytes()
	}
	if !p.deferred.checks.Shares(&last.deferred.checks) {
		bytes += int64(checkRefSize * p.deferred.checks.Len())
	}
	if s.tx.overlay != nil {
		bytes += s.tx.overlay.SavepointBytes()
	}

	return bytes
}

// measuredWrites caches the size of a transaction's uncommitted catalog changes.
type measuredWrites struct {
	count int   // Number of writes that have been measured.
	bytes int64 // Their size. It is too high if later writes have replaced some of them.
	exact int64 // The value of bytes when all writes were last measured.
}

// update returns the size of the writes in bytes. It measures only the new writes, unless the size has doubled or
// writes have been rolled back.
func (m *measuredWrites) update(tx *engine.Tx) int64 {
	if tx == nil {
		*m = measuredWrites{}
		return 0
	}

	count := tx.WriteCount()
	if count > m.count {
		m.bytes += tx.WriteBytes(m.count)
	}
	if count < m.count || m.bytes > 2*m.exact {
		m.bytes = tx.WriteBytes(0)
		m.exact = m.bytes
	}

	m.count = count
	return m.bytes
}

// size returns the statement's memory use in bytes. The second result is the part that can be rebuilt.
func (p *prepared) size() (fixed, cached int64) {
	fixed = int64(statementSize + columnSize*len(p.columns) + 8*len(p.params) + p.nameBytes)
	if p.treeBytes == 0 && p.stmt != nil {
		p.treeBytes = uint32(stmtcache.TreeSize(p.text))
	}

	if p.source != nil {
		fixed += int64(len(*p.source))
		cached = int64(p.treeBytes)
	} else {
		fixed += int64(p.treeBytes)
	}

	if p.plan != nil {
		cached += planSize + p.plan.Size()
	}
	if p.inner != nil && p.inner.plan != nil {
		fixed += planSize + p.inner.plan.Size()
	}

	return fixed, cached
}

// reference is the kind of object through which a session refers to a statement.
type reference int32

const (
	byName   reference = iota // Session.prepared or Session.plans
	byPortal                  // A portal or a cursor, which prevents the statement's plan from being dropped.
)

// statementUse counts the references to a statement. A statement is charged once, however many there are.
type statementUse struct {
	references, portals int32
	charged             budget.Footprint
}

// retain adds a reference to a statement.
func (a *account) retain(p *prepared, kind reference) {
	if a.statements == nil {
		a.statements = map[*prepared]statementUse{}
	}

	u := a.statements[p]
	if u.references == 0 {
		defer func() { a.message.Release(int(p.treeBytes)) }() // From now on, the statement pays for its tree.
	}

	u.references++
	u.portals += int32(kind)
	a.recharge(p, u)
}

// release removes a reference that retain has added.
func (a *account) release(p *prepared, kind reference) {
	u := a.statements[p]
	u.references--
	u.portals -= int32(kind)
	a.recharge(p, u)
}

// resize updates the charge for a statement whose plan has changed.
func (a *account) resize(p *prepared) {
	if u, ok := a.statements[p]; ok {
		a.recharge(p, u)
	}
}

func (a *account) recharge(p *prepared, u statementUse) {
	a.objects.Fixed -= u.charged.Fixed
	a.objects.Cached -= u.charged.Cached
	if _, known := a.statements[p]; p.fromSQL && known != (u.references > 0) {
		a.countMessage(p.text, !known)
	}
	if u.references <= 0 {
		delete(a.statements, p)
		return
	}

	fixed, cached := p.size()
	if u.portals > 0 || !p.droppable() {
		fixed += cached
		cached = 0
	}

	u.charged = budget.Footprint{Fixed: fixed, Cached: cached}
	a.objects.Fixed += u.charged.Fixed
	a.objects.Cached += u.charged.Cached
	a.statements[p] = u
}

// countMessage adds or removes a reference to the text of a message.
func (a *account) countMessage(text string, add bool) {
	if a.messages == nil {
		a.messages = map[*byte]int{}
	}

	at := unsafe.StringData(text)
	if add {
		a.messages[at]++
		if a.messages[at] == 1 {
			a.objects.Fixed += int64(len(text))
		}
	} else {
		a.messages[at]--
		if a.messages[at] == 0 {
			a.objects.Fixed -= int64(len(text))
			delete(a.messages, at)
		}
	}
}

// addPortal charges the account for a portal or a cursor of the given size, and for its statement.
func (a *account) addPortal(p *prepared, bytes int) {
	a.retain(p, byPortal)
	a.objects.Fixed += int64(portalSize + bytes)
}

// removePortal undoes addPortal.
func (a *account) removePortal(p *prepared, bytes int) {
	a.release(p, byPortal)
	a.objects.Fixed -= int64(portalSize + bytes)
}
