package function

import (
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"pg_current_xact_id":             transactionID(true),
		"pg_current_xact_id_if_assigned": transactionID(false),
		"pg_xact_status": func(s Session, _ *Call, a []Value) (Value, error) {
			if _, err := s.Transactions(); err != nil { // The node learns which IDs the cluster has used.
				return Value{}, err
			}
			status, err := s.Host().TransactionStatus(uint64(a[0].Int()))
			return textOrNull(status), err
		},
		"pg_current_snapshot": func(s Session, _ *Call, _ []Value) (Value, error) {
			seen, err := s.Transactions()
			if err != nil {
				return Value{}, err
			}

			shown, err := s.ShowTransactions(seen)
			return pgtypes.NewText(shown.String()), err
		},
		"pg_snapshot_xmin": func(_ Session, _ *Call, a []Value) (Value, error) {
			return xid8(snapshotOf(a[0]).Min), nil
		},
		"pg_snapshot_xmax": func(_ Session, _ *Call, a []Value) (Value, error) {
			return xid8(snapshotOf(a[0]).Max), nil
		},
		"pg_visible_in_snapshot": func(_ Session, _ *Call, a []Value) (Value, error) {
			return pgtypes.NewBool(snapshotOf(a[1]).Visible(uint64(a[0].Int()))), nil
		},
	})

	registerSets(map[string]SetFunc{"pg_snapshot_xip": snapshotRunning})
}

// transactionID implements pg_current_xact_id and pg_current_xact_id_if_assigned.
func transactionID(assign bool) Func {
	return func(s Session, _ *Call, _ []Value) (Value, error) {
		id, err := s.TransactionID(assign)
		return xid8(id), err
	}
}

// xid8 returns a transaction ID as an xid8 value, or NULL if there is no ID.
func xid8(id uint64) Value {
	if id == 0 {
		return Value{}
	}
	return pgtypes.NewInt(int64(id))
}

func snapshotOf(v Value) pgtypes.Snapshot {
	s, _ := pgtypes.ParseSnapshot("pg_snapshot", v.Text()) // The text was validated on input.
	return s
}

// snapshotRunning implements pg_snapshot_xip.
func snapshotRunning(_ Session, _ *Call, a []Value) (Set, error) {
	list := snapshotOf(a[0]).Running
	return func() (Value, bool, error) {
		if len(list) == 0 {
			return Value{}, false, nil
		}
		id := list[0]
		list = list[1:]
		return xid8(id), true, nil
	}, nil
}
