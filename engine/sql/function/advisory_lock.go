package function

import (
	"strings"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
)

// AdvisoryRequest describes how to acquire an advisory lock.
type AdvisoryRequest struct {
	Shared      bool
	Try         bool
	Transaction bool // Whether the lock is released at the end of the transaction.
}

func init() {
	list := map[string]Func{
		"pg_advisory_unlock_all": func(s Session, _ *Call, _ []Value) (Value, error) {
			s.AdvisoryUnlockAll()
			return pgtypes.NewText(""), nil
		},
	}
	for _, arguments := range []string{"int8", "int4"} {
		for _, shared := range []string{"", "shared_"} {
			for _, name := range []string{"pg_advisory_lock_", "pg_advisory_xact_lock_", "pg_try_advisory_lock_", "pg_try_advisory_xact_lock_"} {
				list[name+shared+arguments] = advisoryLock(AdvisoryRequest{
					Shared: shared != "", Try: strings.Contains(name, "try"), Transaction: strings.Contains(name, "xact"),
				})
			}
			list["pg_advisory_unlock_"+shared+arguments] = advisoryUnlock(shared != "")
		}
	}
	register(list)
}

// advisoryKey returns the key that one bigint or two integers name.
func advisoryKey(s Session, a []Value) engine.LockKey {
	key := engine.LockKey{Class: engine.LockAdvisory, Database: s.Database().OID, Number: uint64(a[0].Int())}
	if len(a) == 2 {
		key.Class = engine.LockAdvisoryPair
		key.Number = uint64(uint32(a[0].Int()))<<32 | uint64(uint32(a[1].Int()))
	}
	return key
}

func advisoryLock(r AdvisoryRequest) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		got, err := s.AdvisoryLock(advisoryKey(s, a), r)
		switch {
		case err != nil:
			return Value{}, err
		case r.Try:
			return pgtypes.NewBool(got), nil
		}
		return pgtypes.NewText(""), nil
	}
}

func advisoryUnlock(shared bool) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		return pgtypes.NewBool(s.AdvisoryUnlock(advisoryKey(s, a), shared)), nil
	}
}
