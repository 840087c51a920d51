// Package digest detects replicas whose states differ.
//
// The leader appends a marker to the Raft log when a member has started, joined or missed the last marker, and
// otherwise once per Interval. Each node copies its state at the marker in constant time, computes a digest in the
// background, and compares it with those of the other members that run the same build.
//
// Invariants:
//   - The leader keeps no schedule and collects no results, so a change of leader loses nothing.
//   - A difference of digests is only reported, because it does not show which side is wrong. Package containment acts
//     on the differences that it finds, and has them reported here too.
//   - A difference lasts as long as the node's data. States can become equal again when a leader's positions or its
//     snapshot overwrite those of a follower, but the overwritten state may have been the correct one.
package digest

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"seqd/raftfsm/peer"
)

const (
	// Interval is the time between two comparisons while the members stay the same.
	Interval = time.Hour
	// pollInterval is the time between two requests for a member's digest, and the timeout of each.
	pollInterval = 2 * time.Second
	// firstPoll is the time that a node gives the others to finish, after it has computed its own digest.
	firstPoll = 200 * time.Millisecond
	// restFactor is the minimum time between two digests, in multiples of the time that the first took. It limits the
	// work that a member causes by restarting repeatedly.
	restFactor = 5
)

// Config connects a Checker to its node.
type Config struct {
	Cluster, Node, Build string
	Logger               *slog.Logger
	Difference           string // The difference that an earlier process has recorded, if any.

	Applied    func() uint64
	Serving    func() bool // Reports whether the node is serving as leader.
	EachMember func(func(id, addr string))
	Ask        func(ctx context.Context, addr string, r peer.DigestRequest) (peer.DigestReply, error)
	Mark       func()                        // Tries to append a marker to the Raft log.
	Record     func(difference string) error // Stores a difference durably.
}

// Result is the outcome of a node's comparisons.
type Result struct {
	Compared   time.Time // When this process last compared its state with another node's; zero if it never has.
	Difference string    // Description of the first difference; empty if there has been none.
}

// Checker compares the state of one node with those of the other members.
type Checker struct {
	config  Config
	marked  chan struct{} // Signals that pending is set.
	found   chan struct{} // Signals that a difference has been reported.
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Only the Checker's goroutine uses these fields.
	compared []string // IDs of the members that have been compared with sum.
	recorded bool     // result.Difference is stored.

	mu           sync.Mutex
	after        uint64 // Index up to which markers are history that the node replays; 0 until the leader has said so.
	index        uint64 // Index of the latest marker.
	pending      State  // State at that marker, until the computation begins.
	sum          string // Digest at that marker; empty until it has been computed.
	rested, next time.Time
	result       Result
}

// New returns a Checker that does nothing until it is started.
func New(c Config) *Checker {
	return &Checker{
		config:   c,
		marked:   make(chan struct{}, 1),
		found:    make(chan struct{}, 1),
		cancel:   func() {},
		result:   Result{Difference: c.Difference},
		recorded: c.Difference != "",
	}
}

// Start begins the comparisons.
func (c *Checker) Start() {
	if c.config.Difference != "" {
		c.logDifference(c.config.Difference)
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.running.Go(func() { c.run(ctx) })
}

// Stop ends the comparisons. No function of the Config is running when it returns.
func (c *Checker) Stop() {
	c.cancel()
	c.running.Wait()
}

// Result returns the outcome of the comparisons so far. It never waits for the disk or the network.
func (c *Checker) Result() Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.result
}

// Marked receives the state at a marker. It does not block.
func (c *Checker) Marked(index uint64, state State) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.after == 0 || index <= c.after {
		return
	}

	c.index = index
	c.pending = state
	c.sum = ""
	c.rested = time.Now().Add(Interval) // The end of the computation sets the real time.
	select {
	case c.marked <- struct{}{}:
	default:
	}
}

// Answer returns this node's latest digest.
func (c *Checker) Answer(r peer.DigestRequest) peer.DigestReply {
	applied, now := c.config.Applied(), time.Now() // Read first, so that the reply reflects every marker up to here.
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.after == 0 {
		c.after = r.After
	}

	return peer.DigestReply{
		ClusterID: c.config.Cluster,
		Node:      c.config.Node,
		Build:     c.config.Build,
		Applied:   applied,
		Index:     c.index,
		Sum:       c.sum,
		Busy:      now.Before(c.rested),
		Due:       now.After(c.next),
	}
}

func (c *Checker) run(ctx context.Context) {
	timer := time.NewTimer(pollInterval)
	defer timer.Stop()
	defer c.record()

	for {
		select {
		case <-c.found:
			c.record()
		case <-c.marked:
			c.compute(ctx)
			timer.Reset(firstPoll)
		case <-timer.C:
			c.poll(ctx)
			timer.Reset(pollInterval)
		case <-ctx.Done():
			return
		}
	}
}

// compute replaces the pending state with its digest.
func (c *Checker) compute(ctx context.Context) {
	c.mu.Lock()
	index := c.index
	state := c.pending
	c.pending = nil
	c.mu.Unlock()

	if state == nil {
		return
	}

	began := time.Now()
	sum, err := Sum(ctx, state)
	if err != nil && ctx.Err() == nil {
		c.config.Logger.Warn("could not compute the digest of this replica", "index", index, "error", err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if now := time.Now(); c.index == index {
		c.sum = sum
		c.compared = nil
		c.next = now.Add(Interval)
		// The other members need time to fetch the digest.
		c.rested = now.Add(2*pollInterval + restFactor*now.Sub(began))
	}
}

// poll compares this node's digest with those of the other members. On the leader, it also starts the next comparison.
func (c *Checker) poll(ctx context.Context) {
	var request peer.DigestRequest
	leads := c.config.Serving()
	if leads {
		request.After = c.config.Applied()
	}

	own := c.Answer(request)
	others := c.ask(ctx, request, func(id string) bool {
		return leads || (own.Sum != "" && !slices.Contains(c.compared, id))
	})
	c.compare(own, others)
	c.record()

	if leads && due(append(others, own)) {
		c.config.Mark()
	}
}

// ask returns the replies of the wanted members, sorted by ID. It omits the members that are down or run an earlier
// release.
func (c *Checker) ask(
	ctx context.Context, request peer.DigestRequest, wanted func(id string) bool,
) (replies []peer.DigestReply) {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()

	var all sync.WaitGroup
	var mu sync.Mutex
	c.config.EachMember(func(id, addr string) {
		if id == c.config.Node || !wanted(id) {
			return
		}

		all.Go(func() {
			r, err := c.config.Ask(ctx, addr, request)
			if err == nil && r.Node == id && r.ClusterID == c.config.Cluster {
				mu.Lock()
				defer mu.Unlock()
				replies = append(replies, r)
			}
		})
	})

	all.Wait()
	slices.SortFunc(replies, func(a, b peer.DigestReply) int { return strings.Compare(a.Node, b.Node) })
	return replies
}

// compare reports the outcome for each member whose digest has become comparable with this node's.
func (c *Checker) compare(own peer.DigestReply, others []peer.DigestReply) {
	for _, r := range others {
		if r.Build != own.Build || r.Index != own.Index || r.Sum == "" || own.Sum == "" ||
			slices.Contains(c.compared, r.Node) {
			continue
		}

		c.compared = append(c.compared, r.Node)
		if r.Sum == own.Sum {
			c.config.Logger.Info("replicas match", "node", r.Node, "index", r.Index)
		} else {
			c.Report(peer.Difference(own.Node, r.Node, r.Index))
		}

		c.mu.Lock()
		c.result.Compared = time.Now()
		c.mu.Unlock()
	}
}

// Report logs a difference, and keeps it if it is the first. It does not wait for the disk.
func (c *Checker) Report(difference string) {
	c.mu.Lock()
	c.result.Difference = cmp.Or(c.result.Difference, difference)
	c.mu.Unlock()

	select {
	case c.found <- struct{}{}:
	default:
	}

	c.logDifference(difference)
}

// record stores the first difference. If the disk is full, the next poll tries again.
func (c *Checker) record() {
	if difference := c.Result().Difference; difference != "" && !c.recorded {
		c.recorded = c.config.Record(difference) == nil
	}
}

func (c *Checker) logDifference(difference string) {
	c.config.Logger.Error("replicas differ", "detail", difference, "remedy", peer.DifferenceRemedy)
}

// due reports whether the leader should append a marker, given the replies of all reachable members.
func due(replies []peer.DigestReply) bool {
	var latest uint64
	builds := map[string]int{}
	for _, r := range replies {
		if r.Busy {
			return false
		}
		latest = max(latest, r.Index)
		builds[r.Build]++
	}

	// Another marker would not help a member that has yet to reach the latest one.
	return slices.ContainsFunc(replies, func(r peer.DigestReply) bool {
		return builds[r.Build] > 1 && r.Applied >= latest && (r.Due || r.Index < latest)
	})
}
