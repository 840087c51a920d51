package daemon

import (
	"context"
	"encoding/json"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/forward"
	"seqd/server"
	"seqd/server/session/registry"
	"seqd/server/sql/query"
)

// shareSessions makes cancel requests, pg_terminate_backend, pg_stat_activity and pg_locks work across nodes. It must
// be called before the first client connects.
func shareSessions(m *member, srv *server.Server, local *registry.Registry) {
	if m.port.Transport == nil {
		return
	}

	sessions := m.forward.ShareSessions(func() (list []forward.Member) {
		m.node.EachMember(func(id, addr string) { list = append(list, forward.Member{ID: id, Addr: addr}) })
		return list
	}, localSessions{srv, local})

	srv.SetCluster(sessions)
	local.Cluster = clusterSessions{sessions}

	local.Rank = func() (rank, nodes int) {
		self, _ := m.node.Membership()
		m.node.EachMember(func(id, _ string) {
			nodes++
			if id < self {
				rank++
			}
		})
		return rank, nodes
	}
}

// localSessions implements forward.LocalSessions.
type localSessions struct {
	*server.Server
	registry *registry.Registry
}

// maxRemoteText is the length in bytes to which the statements of other nodes are truncated in pg_stat_activity. It is
// PostgreSQL's default. A long reply would delay the other calls between the two nodes.
const maxRemoteText = 1023

// Activity implements forward.LocalSessions. The encoding is JSON, so that a release can add fields.
func (l localSessions) Activity() ([]byte, error) {
	list := l.registry.Activity()
	for i, a := range list {
		if len(a.Text) > maxRemoteText {
			list[i].Text = strings.ToValidUTF8(a.Text[:maxRemoteText], "")
		}
	}

	return json.Marshal(list)
}

// Find implements forward.LocalSessions.
func (l localSessions) Find(pid uint32) (forward.SessionInfo, bool) {
	t := l.registry.Find(int32(pid))
	if t == nil {
		return forward.SessionInfo{}, false
	}
	return forward.SessionInfo{Start: t.Start, Role: t.Role, Superuser: t.Superuser}, true
}

// Signal implements forward.LocalSessions.
func (l localSessions) Signal(pid uint32, start int64, terminate bool) bool {
	return l.registry.Signal(int32(pid), start, terminate)
}

// clusterSessions implements registry.Cluster.
type clusterSessions struct{ *forward.Sessions }

// Find implements registry.Cluster.
func (c clusterSessions) Find(ctx context.Context, pid int32) (*query.Target, error) {
	t, err := c.Sessions.Find(ctx, uint32(pid))
	if t == nil {
		return nil, err
	}
	return &query.Target{Start: t.Start, Role: t.Role, Superuser: t.Superuser, Signal: t.Signal}, nil
}

// Activity implements registry.Cluster.
func (c clusterSessions) Activity(ctx context.Context) (all []query.Activity, warnings []*sqlstate.Error, err error) {
	warnings, err = c.Sessions.Activity(ctx, func(encoded []byte) error {
		var list []query.Activity
		if err := json.Unmarshal(encoded, &list); err != nil {
			return err
		}
		all = append(all, list...)
		return nil
	})

	return all, warnings, err
}
