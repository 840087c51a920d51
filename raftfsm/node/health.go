package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A cluster that gets nothing done says so on every node: in the log, on /readyz, where load
// balancers ask, and in the errors of statements that have waited in vain. The leader finds out by
// looking at its log, and the others ask the leader.
//
// A leader that the others hear, but that gets nothing committed, keeps them from electing one
// that could. So it gives its leadership up. That helps where messages get lost because of their
// length, where raft is stuck in some state, and against causes that nobody has thought of.

// In election timeouts:
const (
	// tellAfter is how long the cluster may get nothing done before that is called trouble. It is
	// longer than an election takes.
	tellAfter = 4
	// resignAfter is how long a leader may get nothing done.
	resignAfter = 8
)

// trouble is the reason why the cluster gets nothing done; nil: it works.
type trouble struct{ why atomic.Pointer[string] }

// Trouble tells why this node can't serve clients, "" if it can as far as it knows.
func (n *Node) Trouble() string {
	if why := n.trouble.why.Load(); why != nil {
		return *why
	}
	return ""
}

// watchTrouble looks after the node until it ends, and tells the log of changes.
func (n *Node) watchTrouble() {
	look := time.NewTicker(n.timing.Election / 2)
	defer look.Stop()
	w := progressWatch{n: n, moved: time.Now(), led: time.Now()}
	var since time.Time
	for {
		select {
		case <-look.C:
		case <-n.down:
			return
		}
		w.tellDisk()
		switch why, before := w.look(), n.Trouble(); {
		case why == "" && before != "":
			n.trouble.why.Store(nil)
			n.config.Logger.Info("the cluster gets on again", "after", time.Since(since).Round(time.Millisecond))
		case why != "":
			n.trouble.why.Store(&why)
			if before == "" {
				since = time.Now()
				n.config.Logger.Warn("the cluster gets nothing done", "why", why)
			}
		}
	}
}

// progressWatch has what watchTrouble remembers between two looks.
type progressWatch struct {
	n      *Node
	commit uint64
	term   uint64
	moved  time.Time // the last time that the log got on, or had no need to
	led    time.Time // the last time that there was a leader
	full   bool      // the disk guard refused writes
}

// tellDisk tells the log when the disk guard begins to refuse writes, and when it ends to.
func (w *progressWatch) tellDisk() {
	full := w.n.disk.check() != nil
	switch logger := w.n.config.Logger; {
	case full && !w.full:
		logger.Error("the disk is full: nothing more is written to the log; reserved values are still handed out")
	case !full && w.full:
		logger.Info("there is disk space again: the log is written")
	}
	w.full = full
}

func (w *progressWatch) look() string {
	n := w.n
	if n.store != nil {
		if d := n.store.busyFor(); d > tellAfter*n.timing.Election {
			return fmt.Sprintf("a write to the log of node %q has not ended for %v", n.identity.Node, d.Round(time.Second))
		}
	}
	if n.raft.State() == raft.Leader {
		w.led = time.Now()
		return w.lead()
	}
	w.moved = time.Now()
	id, addr, _ := n.Leader()
	switch {
	case id != "":
		w.led = time.Now()
		return n.askTrouble(addr)
	case time.Since(w.led) > tellAfter*n.timing.Election && !n.ending.Load():
		return n.whyNobodyLeads()
	}
	return ""
}

// lead tells why nothing that this leader has logged gets committed, "" if it does. After
// resignAfter it gives the leadership up.
func (w *progressWatch) lead() string {
	n, now := w.n, time.Now()
	term, last, commit := n.raft.CurrentTerm(), n.raft.LastIndex(), n.raft.CommitIndex()
	if term != w.term || commit != w.commit || commit >= last || (n.config.Peer != nil && now.Before(n.config.Peer.Sending())) {
		w.term, w.commit, w.moved = term, commit, now
		return ""
	}
	stands := now.Sub(w.moved)
	if stands > resignAfter*n.timing.Election && !n.onlyVoter() {
		n.resign(term, "nothing gets committed")
	}
	if stands > tellAfter*n.timing.Election {
		return fmt.Sprintf("node %q leads, and has committed nothing for %v", n.identity.Node, stands.Round(time.Second))
	}
	return ""
}

// resign ends this node's leadership of a term for good. The node sends nothing more as its
// leader, until raft steps down and the others elect one of them.
func (n *Node) resign(term uint64, why string) {
	if n.trans.resigned.Swap(term) != term {
		n.config.Logger.Warn("this node gives its leadership up", "term", term, "why", why)
	}
}

// askTrouble asks the leader for its trouble. A leader that does not answer, or does not know the
// question, counts as having none.
func (n *Node) askTrouble(addr string) string {
	if n.config.Peer == nil || addr == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	why, err := n.config.Peer.Admin(addr).Trouble(ctx)
	if err != nil {
		return ""
	}
	return why
}

// Trouble implements peer.Admin.
func (a admin) Trouble(context.Context) (string, error) {
	if !a.n.started.Load() {
		return "", errors.New("the node has not found its cluster yet")
	}
	return a.n.Trouble(), nil
}

// whyNobodyLeads says which voters do not answer.
func (n *Node) whyNobodyLeads() string {
	missing, voters := n.missing()
	if len(missing) == 0 {
		return "there is no leader"
	}
	return fmt.Sprintf("there is no leader: of %d voters %s can't be reached", voters, strings.Join(missing, ", "))
}

// missing returns the voters that do not answer, and how many voters there are.
func (n *Node) missing() (missing []string, voters int) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	var answers []func()
	for _, x := range n.servers() {
		if x.Suffrage != raft.Voter {
			continue
		}
		if voters++; string(x.ID) == n.identity.Node || n.config.Peer == nil {
			continue
		}
		answered := make(chan bool, 1)
		go func() {
			_, err := n.config.Peer.Admin(string(x.Address)).StatusHere(ctx)
			answered <- err == nil
		}()
		answers = append(answers, func() {
			if !<-answered {
				missing = append(missing, string(x.ID))
			}
		})
	}
	for _, wait := range answers {
		wait()
	}
	return missing, voters
}
