package workers

import (
	"testing"
	"testing/synctest"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

func TestHoldStopsOnlyNewLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const root = engine.BootstrapSuperuser
		c := newClusterWithRoles(t)
		released := c.as(ann, engine.WorkerLease, tenSeconds, success)
		freed := c.as(ann, engine.WorkerLease, tenSeconds, success)

		c.transact(func(tx *engine.Tx) error { return tx.BeginHold("hold") })
		for _, role := range []engine.OID{ann, root} {
			c.as(role, engine.WorkerLease, tenSeconds, sqlstate.ObjectNotInPrerequisiteState)
		}

		c.as(ann, engine.WorkerRenew, released, success)
		c.as(ann, engine.WorkerRelease, released, success)
		c.as(root, engine.WorkerRelease, freed, success)
		c.as(root, engine.WorkerFree, freed, success)
		c.want("during the hold", "p")

		c.transact((*engine.Tx).EndHold)
		c.as(ann, engine.WorkerLease, tenSeconds, success)
	})
}
