package function

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"seqd.lease":   leaseWorkerID,
		"seqd.renew":   renewWorkerID,
		"seqd.release": releaseWorkerID,
		"seqd.free":    freeWorkerID,
	})
	registerSets(map[string]SetFunc{"seqd.leases": leasedWorkerIDs, "seqd.ended_leases": endedWorkerIDs})
}

// A worker ID lease lasts from leaseLeast to leaseMost milliseconds. A shorter lease would expire during a leader
// failover.
const (
	leaseLeast = 1000
	leaseMost  = 30 * 24 * 3600 * 1000
)

func leaseWorkerID(s Session, c *Call, a []Value) (Value, error) {
	i := a[1].Interval()
	micros := float64(i.Micros) + (float64(i.Days)+30*float64(i.Months))*24*3600e6
	if micros < leaseLeast*1000 || micros > leaseMost*1000 {
		return Value{}, sqlstate.New(sqlstate.InvalidParameterValue,
			"lease duration must be between 1 second and 30 days")
	}

	ids, err := s.Workers(engine.WorkerRequest{
		Do: engine.WorkerLease,
		ID: engine.WorkerID{Pool: a[0].Text(), Millis: int64(micros / 1000)},
	})
	if err != nil {
		return Value{}, err
	}

	return RecordOf(c.Out, []Value{pgtypes.NewInt(ids[0].Number), pgtypes.NewInt(ids[0].Token)}), nil
}

func renewWorkerID(s Session, _ *Call, a []Value) (Value, error) {
	_, err := s.Workers(engine.WorkerRequest{Do: engine.WorkerRenew, ID: leasedID(a)})
	return pgtypes.NewBool(true), err
}

func releaseWorkerID(s Session, _ *Call, a []Value) (Value, error) {
	ids, err := s.Workers(engine.WorkerRequest{Do: engine.WorkerRelease, ID: leasedID(a)})
	return pgtypes.NewBool(len(ids) > 0), err
}

func freeWorkerID(s Session, _ *Call, a []Value) (Value, error) {
	ids, err := s.Workers(engine.WorkerRequest{Do: engine.WorkerFree, ID: leasedID(a)})
	return pgtypes.NewBool(len(ids) > 0), err
}

func leasedID(a []Value) engine.WorkerID {
	return engine.WorkerID{Pool: a[0].Text(), Number: a[1].Int(), Token: a[2].Int()}
}

// leasedWorkerIDs implements seqd.leases.
func leasedWorkerIDs(s Session, c *Call, _ []Value) (Set, error) {
	return listWorkerIDs(s, c, engine.WorkerList)
}

// endedWorkerIDs implements seqd.ended_leases. Its column remaining is the time until the number is free, and only
// superusers see the token.
func endedWorkerIDs(s Session, c *Call, _ []Value) (Set, error) {
	return listWorkerIDs(s, c, engine.WorkerListEnded)
}

// listWorkerIDs returns a row for each lease that the leader lists. The leader withholds the tokens that the role must
// not see. The address of such a lease requires the same privilege as in pg_stat_activity.
func listWorkerIDs(s Session, c *Call, list engine.WorkerAction) (Set, error) {
	ids, err := s.Workers(engine.WorkerRequest{Do: list})
	if err != nil {
		return nil, err
	}

	rows := make([][]Value, len(ids))
	all := sees(s, engine.PgReadAllStats)
	for i, x := range ids {
		var token Value
		if x.Token != 0 {
			token = pgtypes.NewInt(x.Token)
		} else if !all {
			x.Holder.Address = ""
		}

		rows[i] = []Value{
			pgtypes.NewText(x.Pool),
			pgtypes.NewInt(x.Number),
			token,
			pgtypes.NewInterval(pgtypes.IntervalValue{Micros: x.Millis * 1000}),
			pgtypes.NewInterval(pgtypes.IntervalValue{Micros: x.Remaining * 1000}),
			pgtypes.NewText(x.Holder.Role),
			textOrNull(x.Holder.Application),
			textOrNull(x.Holder.Address),
		}

		if list == engine.WorkerListEnded {
			rows[i] = append(rows[i], pgtypes.NewBool(x.Ended))
		}
	}

	return table(c, rows)
}
