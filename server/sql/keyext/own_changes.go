package keyext

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// A scan reads committed keys, but must not contradict the earlier statements of its transaction. It omits the rows
// that they have deleted. The result of a load or a skip depends on the calls that precede the commit, so a scan fails
// if its filter accepts such a row.

// checkOwnChanges returns an error if the scan could return a row that the transaction has loaded or moved.
func (sc *Scan) checkOwnChanges() error {
	for _, oid := range sc.r.Own.Moved() {
		list := sc.filter[SequenceColumn]
		if list != nil && !slices.ContainsFunc(list, func(v pgtypes.Value) bool { return engine.OID(v.OID()) == oid }) {
			continue
		}

		seq, ok := sc.s.Database().SequenceByOID(oid)
		if ok && sc.acceptsMovedRow(oid) && sc.s.Allow(oid, acl.Select) == nil {
			return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"cannot read rows of table \"%s\" that this transaction has changed", sc.table).
				WithDetail("Loading or skipping keys of sequence \"%s\" takes effect at COMMIT.", seq.Name).
				WithHint("Commit the transaction first, or read and delete rows before you load any.")
		}
	}

	return nil
}

// acceptsMovedRow reports whether the filter may accept a row of a sequence that the transaction has loaded or moved.
func (sc *Scan) acceptsMovedRow(seq engine.OID) bool {
	own := sc.r.Own
	loaded := engine.KeyChange{Kind: engine.RequestLoaded, Sequence: seq, AnyRequest: true}
	if sc.table == Keys {
		if own.Has(engine.KeyChange{Kind: engine.KeysSkipped, Sequence: seq, AnyKey: true}) {
			return true
		}
		loaded = engine.KeyChange{Kind: engine.KeyLoaded, Sequence: seq}
	}

	if sc.filter[KeyColumn] == nil {
		loaded.AnyKey = true
		return own.Has(loaded)
	}

	requests := sc.filter[RequestColumn]
	return slices.ContainsFunc(sc.filter[KeyColumn], func(key pgtypes.Value) bool {
		loaded.Key = key.Text()
		return own.Has(loaded) && (requests == nil || slices.ContainsFunc(requests, func(id pgtypes.Value) bool {
			return own.Has(engine.KeyChange{Kind: loaded.Kind, Sequence: seq, Key: loaded.Key, Request: id.Text()})
		}))
	})
}

// isDeleted reports whether the transaction has deleted a row of the current sequence.
func (sc *Scan) isDeleted(row counters.Request) bool {
	own := sc.r.Own
	seq := engine.OID(sc.sequence.OID())
	if own.Discarded || own.Has(engine.KeyChange{Kind: engine.KeyDeleted, Sequence: seq, Key: row.Key}) {
		return true
	}

	return sc.table == Requests &&
		own.Has(engine.KeyChange{Kind: engine.RequestDeleted, Sequence: seq, Key: row.Key, Request: row.ID})
}
