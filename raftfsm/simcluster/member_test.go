package simcluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/forward"
	"seqd/raftfsm/internal/sabotage"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// member is one machine of the cluster, with its address, disk and clock.
type member struct {
	c     *cluster
	index int
	name  string
	addr  string

	mu       sync.Mutex
	image    *image   // The disk's content while no process is running.
	process  *process // The running process, or nil.
	boot     int      // Number of times the machine has rebooted.
	removed  bool     // The machine is being replaced, and starts no process.
	join     []string // The addresses at which a process with an empty disk joins the cluster.
	rate     float64
	offset   time.Duration
	retiring atomic.Bool  // The member is being removed, so its process may exit.
	skew     atomic.Int64 // Error of the wall clock, in nanoseconds.
	saboteur sabotage.Saboteur
	// mishaps, if set, decides the fate of each incoming Raft request.
	mishaps atomic.Pointer[func(*process, any) mishap]
}

// process is one run of seqd on a member.
type process struct {
	m    *member
	host *host
	disk *disk
	// The io gate pauses all of the process except its sessions, which the sessions gate pauses.
	io, sessions gate
	proposals    gate            // Pauses proposals just before they are passed to raft.
	ctx          context.Context // Canceled when the process ends.
	end          context.CancelCauseFunc
	port         *peer.Transport
	identity     atomic.Pointer[peer.Identity]
	server       atomic.Pointer[served]    // Nil until the node is open.
	raft         atomic.Pointer[raft.Raft] // Nil until Raft has started.
	over         atomic.Bool
	gone         chan struct{} // Closed when the process has shut down completely.
}

// served is an open node with its backend.
type served struct {
	node    *node.Node
	backend *forward.Backend
}

// clock returns the machine's boot clock. The caller must hold mu.
func (m *member) clock() func() time.Duration {
	begun := m.c.begun
	offset := m.offset
	rate := m.rate
	return func() time.Duration { return offset + time.Duration(float64(time.Since(begun))*rate) }
}

// running returns the member's running process, or nil if there is none.
func (m *member) running() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.process
}

// open returns the running process and its open node. Either may be nil.
func (m *member) open() (*process, *served) {
	l := m.running()
	if l == nil {
		return nil, nil
	}
	return l, l.server.Load()
}

// ready reports whether the member would pass a readiness probe.
func (m *member) ready() bool {
	l, s := m.open()
	return s != nil && !l.over.Load() && s.node.Health().OK()
}

// start starts a process, which opens its node in the background.
func (m *member) start(join ...string) *process {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.process != nil || m.removed {
		return m.process
	}
	if join != nil {
		m.join = join
	}

	l := &process{m: m, gone: make(chan struct{})}
	l.ctx, l.end = context.WithCancelCause(context.Background())
	l.disk = newDisk(m.c.random(), m.image, m.c.rules)
	l.disk.gate = &l.io
	l.disk.written = m.c.log.snapshot
	l.disk.changed = func(i *image) { m.c.rejoin.Load().observe(l, i) }
	l.host = m.c.net.boot(m.addr, &l.io)
	l.identity.Store(&peer.Identity{NodeID: m.name})
	logger := slog.New(&logHandler{l: l})

	port, err := peer.Listen(peer.Config{
		Listen:   m.addr,
		Network:  l.host,
		Logger:   logger,
		Identity: func() peer.Identity { return *l.identity.Load() },
	})
	if err != nil {
		panic(err)
	}

	l.port = port
	m.process = l
	m.image = nil

	m.c.mu.Lock()
	m.c.processes = append(m.c.processes, l)
	m.c.mu.Unlock()

	config := node.Config{
		NodeID:            m.name,
		PrelogMax:         m.c.prelogMax,
		Peer:              port,
		Join:              m.join,
		Timing:            m.c.timing,
		Logger:            logger,
		SnapshotThreshold: m.c.snapshotThreshold,
		SnapshotInterval:  time.Second,
		TrailingLogs:      m.c.trailingLogs,
		Identified:        func(id peer.Identity) { l.identity.Store(&id) },
		Fatal:             l.fatal,
		Seams: seams.Node{
			Clock:       m.clock(),
			Wall:        m.wall,
			Boot:        fmt.Sprint(m.name, "-", m.boot),
			Disk:        l.disk,
			Proposing:   l.proposing,
			Applying:    l.applying,
			WrapNetwork: l.newWire,
			WrapFSM:     m.saboteur.Wrap,
			Started:     l.started,
		},
	}

	if m.c.archive != nil {
		config.Archive = m.c.archive(l)
	}

	go l.run(config)
	return l
}

// createAsBefore writes a cluster to a stopped member's disk as releases before 2.0.0 did. It has no snapshot, so its
// log begins at entry 1.
func (m *member) createAsBefore() error {
	d := newDisk(m.c.random(), m.image, m.c.rules)
	d.gate = new(gate)
	d.changed = func(*image) {}

	store, err := storage.OpenSimulated(d, storage.Config{Node: m.name})
	if err != nil {
		return err
	}
	log, err := store.Log()
	if err != nil {
		return err
	}

	self := raft.Server{ID: raft.ServerID(m.name), Address: raft.ServerAddress(m.addr)}
	members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}})
	return errors.Join(
		storage.SetTerm(log.Stable, 1),
		log.Entries.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: members}),
		d.SetIdentity(seams.Identity{Cluster: store.Identity.Cluster, Node: m.name}),
		store.Close())
}

// create runs seqd init or seqd restore on an empty disk. Like an operator, it repeats the command after a failure.
func (l *process) create(c node.Config) {
	for l.disk.Identity() == (seams.Identity{}) && l.ctx.Err() == nil {
		l.disk.set(func(d *disk) { d.image = newImage() }) // The command removes the files of an earlier attempt.
		if _, err := node.Create(l.ctx, c); err != nil {
			l.m.c.note("%s fails to create the cluster: %v", l.m.name, err)
			_ = sleep(l.ctx, 200*time.Millisecond) // The loop checks the context.
		}
	}
}

// run opens the node, and closes it when the process ends. A member that has nowhere to join first creates the cluster.
func (l *process) run(c node.Config) {
	defer close(l.gone)

	if len(c.Join) == 0 {
		l.create(c)
	}

	c.Archive.Restore = "" // Only the command has this option.
	n, err := node.Open(l.ctx, c)
	if err == nil {
		s := &served{node: n, backend: forward.New(forward.Config{Node: n, Dial: l.dial})}
		forward.NewServer(n).Register(l.port)
		l.server.Store(s)

		select {
		case <-n.Yielded(): // No run gives a node a reason for that.
			l.m.c.fail("%s stops: %v", l.m.name, n.YieldError())
		case <-l.ctx.Done():
		}

		s.backend.Close()
		end, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()

		_ = n.Close(end) // This may fail if no other node can take over.
		if addr := n.Successor(); addr != "" {
			s.backend.Depart(end, addr)
		}
	} else if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EIO) {
		l.m.c.note("%s exits at its start: %v", l.m.name, err)
		l.crash(false)
		l.m.start()
	} else if l.ctx.Err() == nil {
		l.m.c.fail("%s does not start: %v", l.m.name, err)
	}

	_ = l.port.Close()
}

// crash kills a process immediately. If silent is true, the machine crashes too, so its connections are not reset
// and its clock restarts.
func (l *process) crash(silent bool) {
	m := l.m
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.process != l {
		return
	}

	l.over.Store(true)
	m.image = l.disk.crash()
	m.c.net.kill(l.host, silent)
	m.process = nil

	if silent {
		m.boot++
		m.offset = time.Second - time.Duration(float64(time.Since(m.c.begun))*m.rate)
	}

	l.end(errGone)
	l.thaw() // Let the remaining goroutines exit. They no longer have any visible effect.
}

// stop shuts a process down cleanly and waits for it to exit.
func (l *process) stop() {
	l.over.Store(true)
	l.end(errGone)
	<-l.gone
	m := l.m

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.process == l {
		m.image = l.disk.crash()
		m.c.net.kill(l.host, false)
		m.process = nil
	}
}

// fatal simulates the process exiting on a fatal error. Like a real exit, it does not return, because raft would
// panic on the failed write. While the node is opening, it does return, so that Open can release its resources.
func (l *process) fatal(err error) {
	if l.over.Load() {
		return
	}

	l.disk.mu.Lock()
	broken := l.disk.broken || l.disk.failed
	l.disk.mu.Unlock()

	if !broken && !l.m.retiring.Load() {
		l.m.c.fail("%s ends itself: %v", l.m.name, err)
	}

	l.m.c.note("%s ends itself: %v", l.m.name, err)
	l.crash(false)
	if l.server.Load() != nil {
		runtime.Goexit()
	}
}

// freeze pauses a process and, if sessions is true, also its sessions.
func (l *process) freeze(sessions bool) {
	l.io.set(true)
	if sessions {
		l.sessions.set(true)
	}
}

// thaw resumes a paused process, starting with its sessions.
func (l *process) thaw() {
	l.sessions.set(false)
	l.proposals.set(false)
	l.io.set(false)
}

// applying records an entry, unless the process has crashed. A sole voter can go on committing to its discarded disk.
func (l *process) applying(entry *raft.Log) {
	if l.m == l.m.c.wrong {
		return
	}
	if l.disk.check(func(w *watcher, i *image) { w.applies(i, entry) }) {
		l.m.c.log.applying(entry)
	}
}

func (l *process) started(r *raft.Raft) {
	l.raft.Store(r)
	l.disk.check(func(w *watcher, _ *image) { w.raft = r })
}

// proposing occasionally delays a proposal, as a busy machine would.
func (l *process) proposing() {
	l.io.wait()
	l.proposals.wait()
	if d := l.m.c.proposalDelay(); d > 0 {
		time.Sleep(d)
		l.io.wait()
	}
}

// dial returns the client through which package forward calls another node. The client counts failed calls, which
// may have skipped values.
func (l *process) dial(addr string) forward.Client {
	return &caller{l: l, to: l.port.Client(addr, peer.StreamRPC)}
}

type caller struct {
	l  *process
	to *peer.Client
}

func (x *caller) Call(ctx context.Context, kind byte, body []byte) ([]byte, error) {
	b, err := x.to.Call(ctx, kind, body)
	if err != nil {
		x.l.m.c.lostCalls.Add(1)
	}
	return b, err
}

// logHandler blocks any goroutine that logs in a frozen process. raft logs before it steps down or starts an
// election, so a frozen node does neither.
type logHandler struct {
	l    *process
	part string
}

func (h *logHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h *logHandler) Handle(_ context.Context, r slog.Record) error {
	h.l.io.wait()
	if j := h.l.m.c.rejoin.Load(); j != nil && r.Message == replacingMessage {
		j.reach(requested)
	}

	// This is a false alarm or a real fault, unless the run has asked for it.
	m := h.l.m
	if (r.Message == "replicas differ" && m.c.wrong == nil) ||
		(r.Message == "serving as leader" && m.saboteur.Struck()) {
		m.c.fail("%s logs: %s", m.name, attributes(r))
	}
	if h.l.m.c.verbose && r.Level >= slog.LevelWarn {
		h.l.m.c.note("%s logs: %s%s", h.l.m.name, h.part, attributes(r))
	}

	return nil
}

func attributes(r slog.Record) string {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		text += fmt.Sprintf(" %s=%v", a.Key, a.Value)
		return true
	})
	return text
}

func (h *logHandler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h *logHandler) WithGroup(string) slog.Handler      { return h }

// thawLater resumes the sessions immediately, and the rest of the process after d.
func (l *process) thawLater(d time.Duration) {
	l.sessions.set(false)
	time.Sleep(d)
	l.io.set(false)
}
