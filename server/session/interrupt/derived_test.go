package interrupt

import (
	"context"
	"errors"
	"log"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// asInServer makes a violation behave as it does outside tests, and returns the server log.
func asInServer(t *testing.T) *strings.Builder {
	serverLog := new(strings.Builder)
	log.SetOutput(serverLog)
	exitIfDerived = false

	t.Cleanup(func() {
		log.SetOutput(os.Stderr)
		exitIfDerived = true
		derived.Store(false)
	})

	return serverLog
}

func wrap(ctx context.Context) context.Context {
	type key struct{}
	return context.WithValue(ctx, key{}, 1)
}

func derive(ctx context.Context) {
	_, cancel := context.WithTimeout(ctx, time.Hour)
	cancel()
}

func TestDerivationIsReportedOnce(t *testing.T) {
	for _, row := range []struct {
		name    string
		use     func(context.Context)
		reports int
	}{
		{"WithTimeout", derive, 1},
		{"wrapped", func(ctx context.Context) { derive(wrap(ctx)) }, 1},
		{"AfterFunc", func(ctx context.Context) { context.AfterFunc(ctx, func() {})() }, 1},
		{"WithoutCancel", func(ctx context.Context) { derive(context.WithoutCancel(ctx)) }, 0},
		{"WithValue", func(ctx context.Context) { _ = wrap(ctx).Value(0) }, 0},
		{"Cause", func(ctx context.Context) { _ = context.Cause(ctx) }, 0},
	} {
		for _, state := range []string{"running", "canceled"} {
			t.Run(row.name+"/"+state, func(t *testing.T) {
				serverLog := asInServer(t)
				synctest.Test(t, func(*testing.T) {
					c := new(Context)
					c.Begin()
					if state == "canceled" {
						c.Cancel(errStop)
					}

					row.use(c)
					row.use(c)
				})

				if got := strings.Count(serverLog.String(), "ERROR BUG: "); got != row.reports {
					t.Errorf("got %d reports, want %d:\n%s", got, row.reports, serverLog)
				}
			})
		}
	}
}

func TestDerivationStopsATest(t *testing.T) {
	const childVariable = "DERIVE_CONTEXT"
	if os.Getenv(childVariable) != "" {
		defer func() { _ = recover() }()
		derive(new(Context))
		return
	}

	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = []string{childVariable + "=1"}
	output, err := child.CombinedOutput()
	if err == nil || !strings.Contains(string(output), derivedMessage) {
		t.Errorf("want a failure with a report, got %v:\n%s", err, output)
	}
}

func TestDerivedContextDoesNotFlushOnOtherGoroutines(t *testing.T) {
	asInServer(t)
	synctest.Test(t, func(t *testing.T) {
		waits := 0
		c := &Context{OnWait: func() { waits++ }}
		c.Begin()

		child, cancel := context.WithTimeout(wrap(c), time.Second)
		defer cancel()
		before := waits

		<-child.Done()
		synctest.Wait()
		if before == 0 || waits != before {
			t.Errorf("OnWait was called %d times for the derivation, and %d times afterward", before, waits-before)
		}

		c.Done()
		if waits != before+1 {
			t.Error("the session's own call of Done did not call OnWait")
		}
	})
}

// TestDerivedContextSurvivesAReset withdraws a cancellation before package context has asked for its error.
func TestDerivedContextSurvivesAReset(t *testing.T) {
	asInServer(t)
	synctest.Test(t, func(t *testing.T) {
		c := new(Context)
		c.Begin()
		child, cancel := context.WithCancel(c)
		defer cancel()
		synctest.Wait()

		c.mu.Lock()
		c.cancelLocked(errStop)
		c.forget()
		c.mu.Unlock()

		<-child.Done()
		if !errors.Is(child.Err(), context.Canceled) || c.Err() != nil {
			t.Errorf("the child has the error %v, and the session %v", child.Err(), c.Err())
		}
	})
}
