package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"seqd/raftfsm/node/founding"
)

// A node may have to wait before it can serve. It logs the reason after the delay firstReportAfter, and then at
// increasing intervals. From then on it also calls Config.Waiting, so that the server can pass the reason on to clients.
const (
	firstReportAfter  = time.Second
	reportIntervalMin = 10 * time.Second // Doubles after each report.
	reportIntervalMax = 5 * time.Minute
)

// startupWait reports why a starting node is waiting.
type startupWait struct {
	latest atomic.Pointer[founding.Decision]
	end    func(succeeded bool)
}

// beginWait starts to report what startupWait.update has last received. To stop that, the caller must call the end
// function of the returned value once.
func (n *Node) beginWait() *startupWait {
	over := make(chan bool, 1)
	ended := make(chan struct{})
	w := &startupWait{}
	w.update(founding.Decision{Reason: "the node is looking for its cluster"})
	w.end = func(succeeded bool) {
		over <- succeeded
		<-ended
	}

	go func() {
		defer close(ended)
		n.reportWait(w, over)
	}()

	return w
}

func (w *startupWait) update(d founding.Decision) { w.latest.Store(&d) }

// interrupted returns the error for a wait that ctx has ended.
func (w *startupWait) interrupted(ctx context.Context) error {
	d := w.latest.Load()
	return fmt.Errorf("%v: %w", d, errors.Join(context.Cause(ctx), d.Cause))
}

// reportWait logs the state of a wait until over delivers its result.
func (n *Node) reportWait(w *startupWait, over <-chan bool) {
	began := time.Now()
	waited := func() string { return time.Since(began).Round(time.Second).String() }

	next := reportIntervalMin
	var due time.Time
	var seen, logged string // The remedies at the last check and in the last log message.
	var told string         // The last argument of Config.Waiting.
	for {
		select {
		case <-time.After(firstReportAfter):
		case succeeded := <-over:
			if !succeeded {
				return
			}
			if !due.IsZero() { // Otherwise "not ready yet" would remain the last word about a healthy node.
				n.config.Logger.Info("no longer waiting", "waited", waited())
			}
			if told != "" {
				n.config.Waiting("the node has found its cluster")
			}
			return
		}

		d := w.latest.Load()

		// A new remedy that has lasted does not wait.
		urgent := d.Remedy != "" && d.Remedy == seen && d.Remedy != logged
		seen = d.Remedy
		if urgent || !time.Now().Before(due) {
			due = time.Now().Add(next)
			next = min(2*next, reportIntervalMax)
			logged = d.Remedy
			n.logWait(d, waited())
		}

		if text := d.String(); text != told && n.config.Waiting != nil {
			told = text
			n.config.Waiting(text)
		}
	}
}

// logWait logs a wait, as a warning if the operator may have to intervene.
func (n *Node) logWait(d *founding.Decision, waited string) {
	level := slog.LevelInfo
	args := []any{"reason", d.Reason, "waited", waited}
	if d.Cause != nil {
		args = append(args, "error", strings.ReplaceAll(d.Cause.Error(), "\n", "; "))
	}
	if d.Remedy != "" {
		level = slog.LevelWarn
		args = append(args, "remedy", d.Remedy)
	}

	n.config.Logger.Log(context.Background(), level, "not ready yet", args...)
}
