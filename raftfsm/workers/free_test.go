package workers

import (
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// ended returns the ended leases as a superuser sees them.
func (c *cluster) ended() []engine.LeasedID {
	c.t.Helper()
	ids, err := c.Do(c.t.Context(), database, engine.WorkerRequest{
		Do:   engine.WorkerListEnded,
		Role: engine.BootstrapSuperuser,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return ids
}

// TestFree checks that a superuser, and nobody else, can free the number of a lease once that lease has ended.
func TestFree(t *testing.T) {
	const root = engine.BootstrapSuperuser
	revoke := func(c *cluster, id engine.WorkerID) { c.as(root, engine.WorkerRelease, id, success) }
	for name, end := range map[string]func(*cluster, engine.WorkerID){
		"revoked": revoke,
		"revoked again after a failover": func(c *cluster, id engine.WorkerID) {
			revoke(c, id)
			c.Start()
			revoke(c, id)
		},
		"expired": func(*cluster, engine.WorkerID) { time.Sleep(10500 * time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newClusterWithRoles(t)
				id := c.as(ann, engine.WorkerLease, tenSeconds, success)
				c.as(root, engine.WorkerFree, id, sqlstate.ObjectNotInPrerequisiteState)
				end(c, id)

				c.want("after the end", "p")
				got := c.ended()
				if len(got) != 1 || got[0].Token != id.Token || got[0].Holder.Role != "ann" ||
					got[0].Ended == (name == "expired") {
					t.Fatalf("the ended leases are %+v", got)
				}

				for _, role := range []engine.OID{ann, sue, joe, engine.InvalidOID} {
					if got := c.as(role, engine.WorkerListEnded, id, success); got.Number != 0 || got.Token != 0 {
						t.Errorf("role %d sees %+v", role, got)
					}
					c.as(role, engine.WorkerFree, id, sqlstate.InsufficientPrivilege)
				}

				if got := c.as(root, engine.WorkerFree, id, success); got.Number != 0 {
					t.Errorf("freed %+v", got)
				}

				c.as(ann, engine.WorkerRenew, id, sqlstate.ObjectNotInPrerequisiteState)
				next := c.as(joe, engine.WorkerLease, tenSeconds, success)
				if next.Number != 0 {
					t.Errorf("leased %d, want the freed number", next.Number)
				}

				// A repeated request must not affect the next holder.
				revoke(c, next)
				if got := c.as(root, engine.WorkerFree, id, success); got.Number >= 0 || len(c.ended()) != 1 {
					t.Errorf("the old token freed %+v", got)
				}
			})
		})
	}
}

// TestEveryTakenNumberIsListed checks that exactly one list has a lease for as long as its number is not free.
func TestEveryTakenNumberIsListed(t *testing.T) {
	for _, revoked := range []bool{false, true} {
		for _, age := range []time.Duration{9900, 10_100, 10_900, 11_100} {
			synctest.Test(t, func(t *testing.T) {
				c := newClusterWithRoles(t)
				freeAt := time.Now().Add(11 * time.Second)
				id := c.as(ann, engine.WorkerLease, tenSeconds, success)
				if revoked {
					c.as(engine.BootstrapSuperuser, engine.WorkerRelease, id, success)
				}

				time.Sleep(age * time.Millisecond)

				current, _ := c.do(engine.WorkerList, engine.LeasedID{})
				ended := c.ended()
				if want := time.Until(freeAt).Milliseconds(); len(ended) > 0 && ended[0].Remaining != want {
					t.Errorf("%d ms remain, want %d", ended[0].Remaining, want)
				}
				if next := c.lease("p", time.Second); next.Number != int64(len(current)+len(ended)) {
					t.Errorf("after %d ms, leased %d beside %+v and %+v", age, next.Number, current, ended)
				}
			})
		}
	}
}

// TestLeasesExpireInAnUnusedCopy checks that the leases in a copy of a template do not keep their memory permanently.
func TestLeasesExpireInAnUnusedCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const copied = 20000
		c := newCluster(t)
		c.lease("p", time.Second)
		c.index++

		r := c.store.Apply(c.index, &engine.CreateDatabase{
			Database: engine.DatabaseInfo{OID: copied, Name: "copy", Owner: 10},
			Template: database,
		})
		if r.Err != nil {
			t.Fatal(r.Err)
		}

		for range 2 {
			c.Sweep()
			time.Sleep(2 * time.Second)
		}

		db, _ := c.config.Catalog().DatabaseByOID(copied)
		if id, _ := db.WorkerID("p", 0); id != nil {
			t.Errorf("the copy still has %+v", id)
		}
	})
}
