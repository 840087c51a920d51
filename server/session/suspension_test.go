package session

import (
	"context"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// mixedCluster is a backend whose cluster has a node of an older release, which ignores the markers of suspensions.
type mixedCluster struct{ *memory }

func (mixedCluster) RequireFormat(_ context.Context, format uint64) error {
	if format >= engine.SuspensionFormat {
		return sqlstate.New(sqlstate.FeatureNotSupported, "old format")
	}
	return nil
}

func TestSuspensionStopsOlderNodes(t *testing.T) {
	m := mixedCluster{newMemory()}
	s := openBudgeted(t, m, nil, budget.NewNode(1<<30, 1<<30, 2), 1)
	s.send(simple(`CREATE EXTENSION seqd_keys; CREATE SEQUENCE k; COMMENT ON SEQUENCE k IS 'seqd_keys: keys=present';
		CREATE SEQUENCE s MAXVALUE 2000000 WITH (values = shuffled)`),
		simple("SET check_function_bodies = off"), simple("SELECT setval('k', 1, false), setval('s', 5)"))

	if got := s.send(simple("SELECT last_value FROM s WHERE is_called")); !strings.Contains(got, `DataRow "2000000"`) {
		t.Errorf("the shuffled sequence is not exhausted: %s", got)
	}

	k, _ := s.db().Relation(engine.PublicNamespace, "k")
	set, _ := m.Counters(t.Context(), engine.SequenceID{Database: s.database, Sequence: k.Key().OID})
	if !set.Suspended() {
		t.Error("the state machine does not reject calls with a key")
	}
}

// TestOlderNodesWouldLoseKeptOffset checks that DROP EXTENSION needs CASCADE until every node can keep the offset.
func TestOlderNodesWouldLoseKeptOffset(t *testing.T) {
	s := openBudgeted(t, mixedCluster{newMemory()}, nil, budget.NewNode(1<<30, 1<<30, 2), 1)
	s.send(simple("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s"), simple("SELECT seqd.resume_keys('s', skip => 10)"))

	s.send(simple("DO 'BEGIN DROP EXTENSION seqd_keys; EXCEPTION WHEN dependent_objects_still_exist THEN NULL; END'"))
	if !s.db().HasKeysExtension() {
		t.Error("the extension was dropped")
	}
}
