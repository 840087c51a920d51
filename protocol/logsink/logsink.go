// Package logsink writes diagnostics to an output that may be slow or blocked, such as a pipe that nobody reads or a
// file on a hung disk. Everything that a server prints goes through a Sink.
//
// A Sink queues lines, and one goroutine writes them in order. The caller waits until its line is written, so the line
// survives a crash that follows. That wait is short, and stops altogether while the output is slow or blocked. If the
// queue then fills up, the Sink drops lines, counts them, and logs their number when the output works again.
package logsink

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"sync"
	"syscall"
	"time"
)

// Priority decides which lines are dropped first. Its value is the size of the queue, in bytes, from which lines of
// that priority are dropped. Lines of a lower priority therefore never take the room of a higher one.
type Priority int

// These are the priorities.
const (
	Ordinary  Priority = 8 << 20
	Warning   Priority = 10 << 20
	Essential Priority = 16 << 20
)

const (
	// batchSize is the size in bytes up to which queued lines are combined into one write.
	batchSize = 64 << 10
	// reportInterval is the time between two reports of dropped lines while the queue does not become empty.
	reportInterval = 10 * time.Second
	// retryPause is the time until the next write to a full output in non-blocking mode.
	retryPause = 10 * time.Millisecond
)

// Sink is an io.Writer that never blocks for long and never fails. Each call of Write must pass whole lines. A Sink is
// safe for concurrent use, and has no goroutine while its queue is empty.
type Sink struct {
	out io.Writer

	mu         sync.Mutex
	queue      []*batch // The first batch is being written. The goroutine runs if and only if there is one.
	size       int      // Bytes in the queue.
	pace       pace
	format     Format // Format of the reports of dropped lines.
	dropped    uint64
	unreported uint64 // Dropped lines that no report has counted yet.
	reportedAt time.Time
}

// batch holds the lines for one write.
type batch struct {
	text    []byte
	reports uint64        // If the batch is a report, the number of dropped lines that it counts.
	done    chan struct{} // Closed when the write has returned.
}

// New returns a Sink that writes to out.
func New(out io.Writer) *Sink {
	return &Sink{out: out, pace: newPace(), format: Text}
}

// Write writes lines with the priority Essential.
func (s *Sink) Write(lines []byte) (int, error) { return s.At(Essential).Write(lines) }

// At returns a writer for lines of the given priority.
func (s *Sink) At(p Priority) io.Writer { return writer{s, p} }

type writer struct {
	sink     *Sink
	priority Priority
}

func (w writer) Write(lines []byte) (int, error) {
	written, timeout := w.sink.add(lines, w.priority)
	if timeout > 0 {
		await(written, timeout)
	}

	return len(lines), nil
}

// await reports whether done is closed within the timeout.
func await(done <-chan struct{}, timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()

	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}

// add queues or drops lines. It returns a channel that is closed when they are written, and how long to wait for that.
func (s *Sink) add(lines []byte, p Priority) (written <-chan struct{}, timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.size >= int(p) {
		s.countDropped(lines)
		return nil, 0
	}

	idle := len(s.queue) == 0
	if idle {
		s.pace.resume()
		go s.drain()
	}

	last := len(s.queue) - 1
	fits := last > 0 && s.queue[last].reports == 0 && len(s.queue[last].text)+len(lines) <= batchSize
	if !fits {
		s.queue = append(s.queue, &batch{done: make(chan struct{})})
	}

	b := s.queue[len(s.queue)-1]
	b.text = append(b.text, lines...)
	s.size += len(lines)

	return b.done, s.pace.timeout(len(lines), idle)
}

// countDropped counts the lines of a text as dropped. The caller must hold mu.
func (s *Sink) countDropped(text []byte) {
	n := uint64(bytes.Count(text, []byte("\n")))
	s.dropped += n
	s.unreported += n
}

// countLost counts the unwritten part of a batch. A lost report must be repeated. The caller must hold mu.
func (s *Sink) countLost(b *batch, lost []byte) {
	if b.reports > 0 {
		s.unreported += b.reports
	} else {
		s.countDropped(lost)
	}
}

// drain writes batches until the queue is empty.
func (s *Sink) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for len(s.queue) > 0 {
		b := s.queue[0]
		s.mu.Unlock()

		lost := s.write(b.text)

		s.mu.Lock()

		s.queue[0] = nil
		s.queue = s.queue[1:]
		s.size -= len(b.text)
		s.pace.wrote(len(b.text))

		reportDue := s.unreported > 0 && (len(s.queue) == 0 || time.Since(s.reportedAt) >= reportInterval)
		if len(lost) > 0 {
			s.countLost(b, lost)
		} else if reportDue {
			s.queueReport()
		}

		close(b.done)
	}
}

// write writes text to the output. After an error, such as a closed pipe or a full disk, it returns the unwritten part.
func (s *Sink) write(text []byte) (lost []byte) {
	for {
		n, err := s.out.Write(text)
		text = text[n:]
		if !errors.Is(err, syscall.EAGAIN) {
			return text
		}

		time.Sleep(retryPause) // Another process that shares the output has made it non-blocking.
	}
}

// queueReport queues a line with the number of dropped lines. The caller must hold mu.
func (s *Sink) queueReport() {
	var line bytes.Buffer
	slog.New(s.format(&line)).Error("log lines were dropped", "lines", s.unreported,
		"hint", "the log's reader or disk was blocked, too slow or failing")

	s.queue = append(s.queue, &batch{text: line.Bytes(), reports: s.unreported, done: make(chan struct{})})
	s.size += line.Len()
	s.unreported = 0
	s.reportedAt = time.Now()
}

// Dropped returns the number of lines that were dropped, or that the output failed to write.
func (s *Sink) Dropped() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.dropped
}

const (
	// exitTimeout is how long Finish waits for a slow output. Kubernetes allows 30 seconds for the whole shutdown.
	exitTimeout = 20 * time.Second
	// stallTimeout is the time after which Flush takes a write for blocked.
	stallTimeout = time.Second
)

// Finish must be called before the process exits. If the output is too slow for the remaining lines, Finish drops them,
// so that the log still ends with their number.
func (s *Sink) Finish() {
	began := time.Now()
	s.Flush(exitTimeout)

	if time.Since(began) >= exitTimeout {
		s.dropWaiting()
		s.Flush(2 * stallTimeout) // This covers the current write and the report.
	}
}

// dropWaiting drops the batches whose write has not begun.
func (s *Sink) dropWaiting() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.queue) == 0 {
		return
	}

	for _, b := range s.queue[1:] {
		s.size -= len(b.text)
		s.countLost(b, b.text)
		close(b.done)
	}

	s.queue = s.queue[:1]
}

// Flush waits until the queue is empty. It gives up after the timeout, or as soon as the output is blocked.
func (s *Sink) Flush(timeout time.Duration) {
	deadline := time.Now().Add(timeout)
	for b := s.writing(); b != nil; b = s.writing() {
		left := time.Until(deadline)
		if left <= 0 || !await(b.done, min(left, stallTimeout)) {
			return
		}
	}
}

// Wait waits until the queue is empty, however long that takes. It is for an output whose reader may be a pager.
func (s *Sink) Wait() {
	for b := s.writing(); b != nil; b = s.writing() {
		<-b.done
	}
}

// writing returns the batch that is being written, or nil.
func (s *Sink) writing() *batch {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.queue) == 0 {
		return nil
	}

	return s.queue[0]
}
