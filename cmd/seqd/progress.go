package main

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

// progress returns a writer that shows a progress bar for the bytes written to it. The second argument is the
// expected number of bytes, or -1 if unknown. If errOut is not a terminal, no bar is shown.
func progress(what string, total int64, errOut io.Writer) (w io.Writer, done func()) {
	f, ok := errOut.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return io.Discard, func() {}
	}

	bar := progressbar.NewOptions64(total,
		progressbar.OptionSetDescription(what),
		progressbar.OptionSetWriter(f),
		progressbar.OptionShowBytes(true),
		progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionClearOnFinish(),
	)
	return bar, func() { _ = bar.Finish() } // A failure to draw the bar is harmless.
}

// counter shows the progress of a task that has many steps. On a terminal it draws a bar with the remaining time.
// Otherwise it prints a line every few seconds.
type counter struct {
	mu    sync.Mutex
	out   io.Writer
	bar   *progressbar.ProgressBar // Nil if out is not a terminal.
	began time.Time
	next  time.Time // Earliest time of the next progress line.
	// uneven is set if the steps differ so much in length that the remaining time cannot be estimated.
	uneven bool
}

// lineEvery is the interval between progress lines when the output is not a terminal.
const lineEvery = 5 * time.Second

func newCounter(out io.Writer, uneven bool) *counter {
	c := &counter{out: out, uneven: uneven}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		c.bar = progressbar.NewOptions(-1,
			progressbar.OptionSetWriter(f),
			progressbar.OptionShowCount(),
			progressbar.OptionSetPredictTime(!uneven),
			progressbar.OptionShowElapsedTimeOnFinish(),
			progressbar.OptionThrottle(100*time.Millisecond),
			progressbar.OptionClearOnFinish(),
			progressbar.OptionSetWidth(20),
		)
	}
	return c
}

// update refreshes the progress display. Its arguments are the number of completed steps, the total number
// of steps, and a description of the next step.
func (c *counter) update(done, total int, what string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.began.IsZero() {
		c.began = time.Now()
	}

	if c.bar != nil {
		c.bar.ChangeMax(total)
		c.bar.Describe(fit(what, columns(c.out)-barColumns))
		_ = c.bar.Set(done) // A failure to draw the bar is harmless.
		return
	}

	if now := time.Now(); !now.Before(c.next) {
		c.next = now.Add(lineEvery)
		rest := ""
		if done > 0 && !c.uneven {
			rest = fmt.Sprintf(", %v left", timeLeft(c.began, done, total))
		}
		fmt.Fprintf(c.out, "step %d of %d%s: %s\n", done, total, rest, what)
	}
}

// barColumns is the width of the progress bar without its description.
const barColumns = 48

// fit truncates the description of a progress bar to the given width, because a bar that wraps to a second line
// cannot be erased cleanly.
func fit(text string, columns int) string {
	runes := []rune(text)
	if len(runes) <= max(columns, 0) {
		return text
	}
	return string(runes[:max(columns-1, 0)]) + "…"
}

// say erases the progress bar and then prints a line of text.
func (c *counter) say(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bar != nil {
		_ = c.bar.Clear()
	}
	fmt.Fprintln(c.out, text)
}

func (c *counter) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bar != nil {
		_ = c.bar.Finish()
	}
}

// timeLeft estimates the remaining time from the average speed so far.
func timeLeft(began time.Time, done, total int) time.Duration {
	return (time.Since(began) * time.Duration(total-done) / time.Duration(done)).Round(time.Second)
}
