package session

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// maxPoolName is the maximum length of a worker ID pool's name in bytes, as for any identifier.
const maxPoolName = 63

// Workers sends a worker ID request to the leader. Like nextval, the request is not undone by ROLLBACK.
func (e evaluator) Workers(q engine.WorkerRequest) ([]engine.LeasedID, error) {
	s := e.s
	if err := s.requireCurrentCode(); err != nil {
		return nil, err
	}

	role := s.identity.CurrentRole()
	q.Role = role.OID

	if q.Do == engine.WorkerLease {
		if _, exists := s.catalog().RoleByOID(role.OID); !exists {
			return nil, sqlstate.Errorf(sqlstate.UndefinedObject,
				"role \"%s\" was dropped and cannot lease a worker ID", role.Name).
				WithHint("Reconnect as another role.")
		}
		if err := s.checkWritable("lease()"); err != nil {
			return nil, err
		}

		switch pool := q.ID.Pool; {
		case pool == "":
			return nil, sqlstate.New(sqlstate.InvalidParameterValue, "worker ID pool name cannot be empty")
		case len(pool) > maxPoolName:
			return nil, sqlstate.Errorf(sqlstate.NameTooLong, "worker ID pool name is too long (%d bytes, maximum %d)",
				len(pool), maxPoolName)
		}

		application, _ := s.settings.Get("application_name")
		q.ID.Holder = engine.Holder{Role: role.Name, Application: application, Address: s.session.clientAddress()}
	}

	if q.Do == engine.WorkerFree {
		if err := s.checkWritable("free()"); err != nil {
			return nil, err
		}
	}

	s.yieldCPU()
	var ids []engine.LeasedID
	err := s.committing(func() (err error) {
		ids, err = s.backend.Workers(s.interrupt, s.database, q)
		return err
	})

	return ids, err
}
