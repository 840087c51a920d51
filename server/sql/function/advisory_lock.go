package function

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// AdvisoryLocks acquires and releases the advisory locks of a session.
type AdvisoryLocks interface {
	// LockAdvisory acquires a lock. It returns false if r.Try is set and the lock is not available.
	LockAdvisory(tag engine.LockTag, r AdvisoryRequest) (bool, error)
	// UnlockAdvisory releases a session-level lock, and reports whether the session held it.
	UnlockAdvisory(tag engine.LockTag, shared bool) bool
	// UnlockAllAdvisory releases all session-level locks.
	UnlockAllAdvisory()
}

// AdvisoryRequest describes how to acquire an advisory lock.
type AdvisoryRequest struct {
	Shared      bool
	Try         bool
	Transaction bool // Whether the lock is released at the end of the transaction.
}

func init() {
	list := map[string]Func{
		"pg_advisory_unlock_all": func(s Session, _ *Call, _ []Value) (Value, error) {
			s.AdvisoryLocks().UnlockAllAdvisory()
			return pgtypes.NewText(""), nil
		},
	}

	for _, arguments := range []string{"int8", "int4"} {
		for _, shared := range []string{"", "shared_"} {
			for _, name := range []string{
				"pg_advisory_lock_",
				"pg_advisory_xact_lock_",
				"pg_try_advisory_lock_",
				"pg_try_advisory_xact_lock_",
			} {
				list[name+shared+arguments] = advisoryLock(AdvisoryRequest{
					Shared:      shared != "",
					Try:         strings.Contains(name, "try"),
					Transaction: strings.Contains(name, "xact"),
				})
			}
			list["pg_advisory_unlock_"+shared+arguments] = advisoryUnlock(shared != "")
		}
	}

	register(list)
}

// advisoryTag returns the lock tag that one bigint or two integers name.
func advisoryTag(s Session, a []Value) engine.LockTag {
	tag := engine.LockTag{Class: engine.LockAdvisory, Database: s.Database().OID, Number: uint64(a[0].Int())}
	if len(a) == 2 {
		tag.Class = engine.LockAdvisoryPair
		tag.Number = uint64(uint32(a[0].Int()))<<32 | uint64(uint32(a[1].Int()))
	}
	return tag
}

func advisoryLock(r AdvisoryRequest) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		got, err := s.AdvisoryLocks().LockAdvisory(advisoryTag(s, a), r)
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
		held := s.AdvisoryLocks().UnlockAdvisory(advisoryTag(s, a), shared)
		if !held {
			s.Notice(sqlstate.Warningf(sqlstate.Warning, "you don't own a lock of type %s",
				engine.ShareOrExclusive(!shared)))
		}
		return pgtypes.NewBool(held), nil
	}
}
