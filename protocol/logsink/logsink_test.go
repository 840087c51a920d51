package logsink

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// output is a log whose writes first call a function that can delay them or make them fail.
type output struct {
	mu     sync.Mutex
	before func(n int) error
	text   bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	before := o.before
	o.mu.Unlock()

	if before != nil {
		if err := before(len(p)); err != nil {
			return 0, err
		}
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) set(before func(n int) error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.before = before
}

func (o *output) block() (release func()) {
	released := make(chan struct{})
	o.set(func(int) error {
		<-released
		return nil
	})
	return func() { close(released) }
}

func (o *output) delay(d time.Duration) {
	o.set(func(int) error {
		time.Sleep(d)
		return nil
	})
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// inBubble runs a test of a new Sink in virtual time.
func inBubble(t *testing.T, test func(t *testing.T, s *Sink, out *output)) {
	synctest.Test(t, func(t *testing.T) {
		out := &output{}
		test(t, New(out), out)
	})
}

func timed(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

func TestLineIsWrittenBeforeWriteReturns(t *testing.T) {
	inBubble(t, func(t *testing.T, s *Sink, out *output) {
		for i := range 1000 {
			out.delay(perWrite / 10)
			if i%200 == 0 {
				out.delay(maxWait / 2)
			}

			line := fmt.Sprintln("line", i)
			fmt.Fprint(s, line)
			if !strings.HasSuffix(out.String(), line) {
				t.Fatalf("line %d is not written yet", i)
			}
		}
	})
}

func TestBlockedOutput(t *testing.T) {
	inBubble(t, func(t *testing.T, s *Sink, out *output) {
		json := func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, nil) }
		logger := s.Logger(json, func(r slog.Record) bool { return r.Message == "essential" }).With("pid", 7)
		release := out.block()

		const lines = 2000
		text := strings.Repeat("x", 10<<10)
		waited := timed(func() {
			for range lines {
				logger.Info("flood", "text", text)
			}
			logger.Warn("warning")
			for range lines {
				logger.Warn("flood", "text", text)
			}
			logger.Info("essential")
		})
		if waited > maxWait {
			t.Errorf("the caller waited for %v", waited)
		}

		if s.size > int(Warning)+2*len(text) {
			t.Errorf("the queue holds %d bytes", s.size)
		}
		if waited := timed(func() { s.Finish() }); waited != stallTimeout {
			t.Errorf("Flush waited for %v", waited)
		}

		release()
		s.Finish()
		log := out.String()

		missing := 2*lines - strings.Count(log, "flood")
		if missing == 0 || s.Dropped() != uint64(missing) {
			t.Errorf("%d lines are missing, and %d were counted", missing, s.Dropped())
		}

		for _, want := range []string{
			`"warning","pid":7`,
			`"essential"`,
			fmt.Sprintf(`"log lines were dropped","lines":%d,`, missing),
		} {
			if n := strings.Count(log, want); n != 1 {
				t.Errorf("the log has %s %d times", want, n)
			}
		}

		out.delay(maxWait / 2)
		logger.Info("recovered")
		if !strings.Contains(out.String(), "recovered") {
			t.Error("callers do not wait for an output that has recovered")
		}
	})
}

func TestSlowOutputDoesNotSlowCallers(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Millisecond, 60 * time.Millisecond} {
		inBubble(t, func(t *testing.T, s *Sink, out *output) {
			out.delay(50 * time.Millisecond)

			const lines = 1000
			var waited time.Duration
			var want strings.Builder
			for i := range lines {
				waited += timed(func() { fmt.Fprintln(io.MultiWriter(s, &want), "line", i) })
				time.Sleep(pause)
			}

			if waited > 2*maxWait+lines*pause/50 {
				t.Errorf("with a line every %v, the caller waited for %v", pause, waited)
			}

			s.Finish()
			if out.String() != want.String() {
				t.Errorf("with a line every %v, lines are missing or out of order", pause)
			}
		})
	}
}

// The reader takes 20 MB per second and sometimes pauses. The burst is several times as large as the queue.
func TestBurstLosesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, s *Sink, out *output) {
		writes := 0
		out.set(func(n int) error {
			time.Sleep(time.Duration(n) * 50)
			writes++
			if writes%50 == 0 {
				time.Sleep(maxLongWait / 2)
			}
			return nil
		})

		logger := s.Logger(Text, nil)
		text := strings.Repeat("x", 256<<10)
		var sessions sync.WaitGroup
		for range 4 {
			sessions.Go(func() {
				for range 30 {
					logger.Info("part", "text", text)
				}
			})
		}

		for range 100 {
			if waited := timed(func() { logger.Info("short") }); waited > maxWait {
				t.Errorf("a short line waited for %v", waited)
			}
		}

		sessions.Wait()
		s.Finish()
		if n := strings.Count(out.String(), "\n"); n != 220 || s.Dropped() != 0 {
			t.Errorf("%d lines were written and %d were dropped", n, s.Dropped())
		}
	})
}

func TestFailingOutput(t *testing.T) {
	inBubble(t, func(t *testing.T, s *Sink, out *output) {
		results := []error{
			syscall.ENOSPC, syscall.EPIPE, nil, syscall.ENOSPC /* the report */, syscall.EAGAIN, nil, nil,
		}
		out.set(func(int) error {
			err := results[0]
			results = results[1:]
			return err
		})

		for i := range 4 {
			fmt.Fprintln(s, i)
			s.Finish()
		}

		log := out.String()
		if !strings.HasPrefix(log, "2\n3\n") || !strings.Contains(log, " lines=2 ") || s.Dropped() != 2 {
			t.Errorf("%d lines were dropped, and the log is:\n%s", s.Dropped(), log)
		}
	})
}

// TestFinishCountsWhatASlowOutputMisses checks that every line arrives or is counted, although the exit is bounded.
func TestFinishCountsWhatASlowOutputMisses(t *testing.T) {
	inBubble(t, func(t *testing.T, s *Sink, out *output) {
		const lines = 100

		out.delay(stallTimeout / 2)
		for range lines {
			fmt.Fprintln(s, strings.Repeat("x", batchSize))
		}

		if waited := timed(s.Finish); waited < exitTimeout || waited > exitTimeout+2*stallTimeout {
			t.Errorf("Finish waited for %v", waited)
		}

		text := out.String()
		missing := lines - strings.Count(text, "xxx\n")
		if want := fmt.Sprintf("lines=%d ", missing); missing == 0 || !strings.Contains(text, want) {
			t.Errorf("%d lines are missing, and the log ends with %q", missing, text[len(text)-200:])
		}
	})
}

func TestWaitOutlastsAPager(t *testing.T) {
	inBubble(t, func(t *testing.T, s *Sink, out *output) {
		time.AfterFunc(time.Hour, out.block())
		fmt.Fprintln(s, "first")
		fmt.Fprintln(s, "last")

		s.Wait()
		if got := out.String(); got != "first\nlast\n" {
			t.Errorf("got %q", got)
		}
	})
}
