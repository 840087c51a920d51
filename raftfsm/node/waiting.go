package node

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"seqd/protocol/sqlstate"
)

// A node may have to wait for other nodes before it can serve. It logs the reason after the delay firstReportAfter,
// and then at increasing intervals. Each time it also calls Config.Waiting, so that the server can pass the reason
// on to clients.
const (
	firstReportAfter  = time.Second
	reportIntervalMin = 10 * time.Second // Doubles after each report.
	reportIntervalMax = 5 * time.Minute
)

// startupWait describes what a starting node is waiting for, such as a cluster to join, and why its last attempt
// failed.
type startupWait struct {
	what string
	end  func()

	mu  sync.Mutex
	err error // Error of the last attempt.
}

// beginWait starts to log periodically what the node is waiting for. To stop the logging, the caller must call the
// end function of the returned value.
func (n *Node) beginWait(what string) *startupWait {
	over := make(chan struct{})
	ended := make(chan struct{})
	began := time.Now()
	w := &startupWait{what: what}
	waited := func() string { return time.Since(began).Round(time.Second).String() }

	w.end = sync.OnceFunc(func() {
		close(over)
		<-ended
	})

	go func() {
		defer close(ended)

		next := reportIntervalMin
		var due time.Time
		var seen, reported string // The remedies at the last check and in the last report.
		for {
			select {
			case <-time.After(firstReportAfter):
			case <-over:
				if !due.IsZero() { // Otherwise "not ready yet" would remain the last word about a healthy node.
					n.config.Logger.Info("no longer waiting for other nodes", "waited", waited())
				}
				return
			}

			refusal, remedy := w.rejection()
			// A new remedy that has lasted does not wait.
			urgent := remedy != "" && remedy == seen && remedy != reported
			seen = remedy

			if !urgent && time.Now().Before(due) {
				continue
			}

			due = time.Now().Add(next)
			next = min(2*next, reportIntervalMax)
			reported = remedy
			args := []any{"reason", what, "waited", waited()}
			if reason := w.reason(); reason != "" {
				args = append(args, "error", reason)
			}

			level := slog.LevelInfo
			description := what

			// Another node rejected the attempt with a hint, so the operator has to intervene. Log it as a warning.
			if remedy != "" {
				level = slog.LevelWarn
				args = append(args, "remedy", remedy)
				description = what + ", but " + refusal + ". " + remedy
			}

			n.config.Logger.Log(context.Background(), level, "not ready yet", args...)
			if n.config.Waiting != nil {
				n.config.Waiting(description)
			}
		}
	}()

	return w
}

func (w *startupWait) failed(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = err
}

// rejection returns the message and the hint with which another node rejected the last attempt. Both are empty if
// the attempt failed in another way.
func (w *startupWait) rejection() (why, remedy string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := new(sqlstate.Error); errors.As(w.err, &e) {
		return e.Message, e.Hint
	}
	return "", ""
}

func (w *startupWait) reason() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		return ""
	}
	return strings.ReplaceAll(w.err.Error(), "\n", "; ")
}
