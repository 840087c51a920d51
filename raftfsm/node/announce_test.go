package node

import (
	"testing"

	"github.com/hashicorp/raft"
)

// TestMovedMembers restarts each node in turn with a new address: a follower, the leader and a non-voter. All other
// nodes must learn the address, and the node must keep its voting status.
func TestMovedMembers(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		reader := x.add()
		reader.config.Join = []string{x.nodes[0].addr}
		reader.config.NonVoter = true
		reader.start()

		id := create(t, x.leader().node.Load(), "s", nil)
		last := int64(0)
		for i, m := range x.nodes {
			old := m.addr
			m.stop(i%2 == 0)
			m.addr = ""
			m.start()

			if m.addr == old {
				t.Fatal("the restarted node has the same address, want a new one")
			}

			eventually(t, "the new address everywhere", func() bool {
				for _, n := range x.running() {
					if len(n.servers()) != 4 || n.addressOf(m.id()) != m.addr {
						return false
					}
				}
				return m.node.Load().isRegistered()
			})

			for _, s := range m.node.Load().servers() {
				if voter := s.Suffrage == raft.Voter; string(s.ID) == m.name && voter != (m != reader) {
					t.Errorf("%s: voter %v", m.name, voter)
				}
			}

			v := next(t, x.leader().node.Load().Sequence(id))
			if v <= last {
				t.Errorf("nextval returned %d, want more than %d", v, last)
			}

			last = v
		}
	})
}
