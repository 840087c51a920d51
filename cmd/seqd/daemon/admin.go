package daemon

import (
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/daemon/admin"
	"seqd/cmd/seqd/daemon/console"
	"seqd/protocol/logsink"
	"seqd/raftfsm/node"
	"seqd/raftfsm/peer"
	"seqd/server"
	"seqd/server/session"
	"seqd/server/session/capacity"
	"seqd/server/session/latency"
)

// adminServer connects the admin port to the running server. A nil *adminServer means that the port is disabled.
// The port opens before the Raft node starts, so operators can inspect a node that is still waiting for its
// cluster.
type adminServer struct {
	version string
	server  *admin.Server
	ring    *console.Ring
	claim   *node.Claim
	current atomic.Pointer[runningServer]
	waits   atomic.Pointer[string] // Description of what the node is waiting for; set only if startup is slow.
}

// runningServer holds the components of a started server, from which the admin port gets its data.
type runningServer struct {
	node       *node.Node
	server     *server.Server
	directory  *session.Directory
	capacity   *capacity.Limits
	auditUsage func() (used, limit int64)
	memory     int64 // Memory available to the process, in bytes.
	access     *access
	exhaustion *exhaustionMonitor
	storage    storageReader
	psql       string // A psql command that connects to this server.
}

func openAdmin(cfg *config.Serve, gate *access, refused *refusalAuditor, claim *node.Claim, ring *console.Ring,
	logger *slog.Logger) (*adminServer, error) {
	if cfg.AdminListen == "" {
		return nil, nil
	}

	host, _, _ := net.SplitHostPort(cfg.AdminListen) // Package config has validated the address.
	l, err := net.Listen(server.TCPNetwork(host), cfg.AdminListen)
	if err != nil {
		return nil, fmt.Errorf("cannot open the admin port: %w (choose another address with --admin-listen)", err)
	}

	w := &adminServer{version: cfg.Version, ring: ring, claim: claim}
	w.server = admin.New(admin.Config{
		Version:        cfg.Version,
		State:          w.state,
		NextvalLatency: latency.ReadAll,
		KeyedLatency:   latency.Keyed.Read,
		TurnedAway:     refused.callbackFor("admin"),
		Logger:         logger,
		Console:        &console.Console{Fetch: w.consoleData, TLS: gate.tls() != nil},
		TLS:            gate.tls(),
	})

	go func() {
		if err := w.server.Serve(l); err != nil {
			logger.Error("admin port failed", "error", err)
		}
	}()

	logger.Info("admin port listening", "address", "http://"+l.Addr().String(), "console",
		"http://"+l.Addr().String()+"/console")
	return w, nil
}

// attach connects the admin port to the server x once that server has started. It also fills in the memory limit
// in x.
func (w *adminServer) attach(x *runningServer) {
	if w != nil {
		x.memory = availableMemory()
		x.storage.read = func() storageState { return readStorage(x.node) }
		w.current.Store(x)
	}
}

// waitForOthers records what the node is waiting for during startup.
func (w *adminServer) waitForOthers(what string) {
	if w != nil {
		w.waits.Store(&what)
	}
}

func (w *adminServer) close() {
	if w != nil {
		_ = w.server.Close() // The server is shutting down, so an error does not matter.
	}
}

func (w *adminServer) logWritten(d time.Duration) {
	if w != nil {
		w.server.LogWritten(d)
	}
}

// state returns the current state of the server. Package admin calls it for each metrics scrape and each readiness
// check. It must return even if the disk hangs, so only x.storage may access the data directory.
func (w *adminServer) state() (s admin.State) {
	x := w.current.Load()
	if x == nil {
		s.DroppedLines = logsink.Stderr.Dropped()
		s.Silence = math.MaxInt64
		s.Health = peer.Health{Reason: peer.ReasonStarting, Detail: "the server is starting"}
		if h, lost := w.claim.LostCommits(); lost {
			s.Health = h
		} else if what := w.waits.Load(); what != nil {
			s.Health.Detail += ": " + *what
		}
		return s
	}

	status := x.storage.get()
	connections := x.server.Stats()
	written := x.node.Written()
	health := x.node.Health()
	leader, _, _ := x.node.Leader()

	s = admin.State{
		Health:     health,
		Leader:     peer.NameOf(leader),
		Leads:      x.node.Serving() && health.OK(),
		Lease:      x.node.Holds(),
		Silence:    x.node.Silence(),
		Term:       status.Term,
		LastIndex:  status.LastIndex,
		Commit:     status.Commit,
		Applied:    status.Applied,
		Snapshot:   status.Snapshot,
		Hold:       x.node.OnHold(),
		Stalled:    status.DiskFull,
		DiskFree:   status.free,
		DiskSize:   status.size,
		Sessions:   connections.Sessions,
		Pending:    connections.Pending,
		Accepted:   connections.Accepted,
		Errors:     x.directory.Sessions.Errors(),
		LogEntries: written.Records,
		LogBytes:   written.Bytes,
		LogSyncs:   written.Syncs,
	}

	comparison := x.node.Comparison()
	s.ReplicasCompared = comparison.Compared
	s.ReplicasDiffer = comparison.Difference != ""
	s.DataAtRisk = x.node.DataAtRisk() != ""
	s.LastBackup = x.node.LastBackup()
	s.DroppedLines = logsink.Stderr.Dropped()
	memory := x.directory.Sessions.Memory()
	s.SessionBytes = memory.Used
	s.SessionLimit = memory.Limit
	s.MemoryRejections = memory.Rejected
	s.MemoryVictims = memory.Canceled + memory.Terminated
	s.Statements, s.Values = x.directory.Sessions.Totals()
	s.Refills, s.Reserved = x.node.Refilled()
	rows, catalog := x.capacity.Usage(x.node.Contents())
	s.TableBytes = rows.Used
	s.TableLimit = rows.Limit
	s.MemoryLimit = x.memory
	s.CatalogBytes = catalog.Used
	s.CatalogLimit = catalog.Limit
	s.AuditBytes, s.AuditLimit = x.auditUsage()
	keys, keyLimit := x.node.KeyUsage()
	s.Keys = keys.Keys
	s.Requests = keys.Requests
	s.KeyBytes = keys.Bytes
	s.KeyLimit = keyLimit
	s.Sequences = x.exhaustion.metrics
	s.KeyStates = x.exhaustion.keys.metrics
	s.Offline, s.Archive, s.CatchingUp = x.offline, x.archiveState, !x.node.CaughtUp()

	if s.Leads { // A leader with a hung disk may have been replaced without noticing.
		s.Followers = followers(x.node.Followers())
	}
	if c := x.access.certificates; c != nil {
		s.Certificates = append(s.Certificates, admin.Certificate{For: "clients", Ends: c.Expiry()})
	}
	if c := x.access.member.port.certificates.Load(); c != nil {
		s.Certificates = append(s.Certificates, admin.Certificate{For: "cluster", Ends: c.expiring.NotAfter})
	}

	return s
}

// followers converts the leader's view of the other nodes for the metrics. A label must be unique, so members with the
// same name, which the stored membership of an old cluster can hold, are shown with their IDs.
func followers(all []node.Follower) (list []admin.Follower) {
	for _, f := range all {
		name := peer.NameOf(f.ID)
		if slices.ContainsFunc(all, func(o node.Follower) bool { return o.ID != f.ID && peer.NameOf(o.ID) == name }) {
			name = f.ID
		}
		list = append(list, admin.Follower{Node: name, Address: f.Addr, Answers: f.Answers, Behind: f.Behind})
	}

	return list
}
