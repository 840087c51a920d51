package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// maxSilence is the time without output after which a run says what it is doing.
const maxSilence = 5 * time.Second

// progress is the output of a run. It is safe for concurrent use.
type progress struct {
	began time.Time

	mu        sync.Mutex // Protects the fields below.
	out       io.Writer
	lastWrite time.Time
	activity  func() string
}

func newProgress(out io.Writer) *progress {
	now := time.Now()
	return &progress{began: now, out: out, lastWrite: now, activity: func() string { return "listing the packages" }}
}

// Write implements io.Writer.
func (p *progress) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.lastWrite = time.Now()
	return p.out.Write(b)
}

// describe sets the function that says what the run is doing. It is called from another goroutine, without p.mu.
func (p *progress) describe(activity func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.activity = activity
}

// elapsed returns the duration of the run so far, in whole seconds.
func (p *progress) elapsed() time.Duration { return time.Since(p.began).Round(time.Second) }

// breakSilences prints the activity whenever nothing was written for maxSilence, until stop is called.
func (p *progress) breakSilences() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var printer sync.WaitGroup

	printer.Go(func() {
		for ctx.Err() == nil {
			p.mu.Lock()
			wait := maxSilence - time.Since(p.lastWrite)
			activity := p.activity
			p.mu.Unlock()

			if wait <= 0 {
				fmt.Fprintf(p, "... %v: %s\n", p.elapsed(), activity())
				continue
			}

			select {
			case <-time.After(wait):
			case <-ctx.Done():
			}
		}
	})

	return func() {
		cancel()
		printer.Wait()
	}
}
