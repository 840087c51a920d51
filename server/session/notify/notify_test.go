package notify

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

const database = engine.OID(5)

type noArchive struct{ Archive }

func (noArchive) Archived() uint64 { return math.MaxUint64 }

// listener stands in for a session. It records its wakeups and the reason for its eviction.
type listener struct {
	*Listener
	woken chan struct{}
	ended chan *sqlstate.Error
}

func listen(q *Queue, in engine.OID, channels ...string) *listener {
	l := &listener{woken: make(chan struct{}, 1000), ended: make(chan *sqlstate.Error, 1)}
	l.Listener = q.Listener(in, noArchive{}, func() { l.woken <- struct{}{} },
		func(reason *sqlstate.Error) { l.ended <- reason })
	l.Listen(channels)
	return l
}

func (l *listener) read() (texts []string) {
	for n, _, ok := l.Next(); ok; n, _, ok = l.Next() {
		texts = append(texts, n.Channel+"="+n.Payload)
	}
	return texts
}

func send(q *Queue, in engine.OID, texts ...string) {
	c := &engine.Commit{Database: in, Sender: q.Sender(7)}
	for _, text := range texts {
		channel, payload, _ := strings.Cut(text, "=")
		c.Notifications = append(c.Notifications, engine.Notification{Channel: channel, Payload: payload})
	}
	q.Add(1, c)
}

func expect(t *testing.T, l *listener, want ...string) {
	t.Helper()
	if got := l.read(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestListeners(t *testing.T) {
	q := New()
	send(q, database, "a=nobody listens")
	one := listen(q, database, "a")
	two := listen(q, database, "a", "b")
	other := listen(q, database+1, "a")
	send(q, database, "b=1", "a=2", "c=3")
	send(q, database+1, "a=4")
	expect(t, one, "a=2")
	expect(t, two, "b=1", "a=2")
	expect(t, other, "a=4")
	expect(t, one)
	send(q, database, "c=5", "a=6")
	one.Listen([]string{"c"})
	send(q, database, "c=7")
	expect(t, one, "a=6", "c=7") // c=5 was sent before the subscription.
	send(q, database, "a=8", "c=9")
	one.Unlisten([]string{"a", "unknown"})
	expect(t, one, "c=9")
	expect(t, two, "a=6", "a=8")
	two.Close()
	send(q, database, "a=10", "b=11")
	expect(t, two)

	for _, l := range []*listener{one, other} {
		l.Close()
	}

	if len(q.all)+len(q.channels) > 0 || q.open || q.stop != nil {
		t.Errorf("after the last listener left, the queue has %d listeners and %d channels, open %t",
			len(q.all), len(q.channels), q.open)
	}
}

// TestWoken checks that a listener is woken only once until it reads, however many notifications arrive.
func TestWoken(t *testing.T) {
	q := New()
	l := listen(q, database, "a")
	defer l.Close()

	for round := range 3 {
		send(q, database, "b")
		send(q, database, "a=1")
		<-l.woken
		send(q, database, "a=2")
		expect(t, l, "a=1", "a=2")
		if len(l.woken) > 0 {
			t.Errorf("round %d: woken again", round)
		}
	}
}

// TestSlowListener checks that a listener that does not read is evicted when the queue is full, and that other
// listeners miss nothing.
func TestSlowListener(t *testing.T) {
	q := New()
	slow := listen(q, database, "a")
	quick := listen(q, database, "a")
	defer quick.Close()

	payload := strings.Repeat("x", 7999)
	n := Capacity/len(payload) + 10
	for i := range n {
		send(q, database, "a="+payload)
		if got := quick.read(); len(got) != 1 {
			t.Fatalf("notification %d: got %d", i, len(got))
		}

		if i == n/2 {
			if u := q.Usage(); u < 0.4 || u > 0.6 {
				t.Errorf("Usage = %g, want about 0.5", u)
			}
		}
	}

	if e := <-slow.ended; e.Code != sqlstate.ProgramLimitExceeded || e.Severity != sqlstate.SeverityFatal {
		t.Errorf("%v", e)
	}

	expect(t, slow)
	if q.Usage() != 0 || len(quick.ended) > 0 {
		t.Errorf("%g of the queue is used, %d ended", q.Usage(), len(quick.ended))
	}
}

// TestMissed checks that a listener that may have missed notifications is evicted with an error.
func TestMissed(t *testing.T) {
	q := New()
	q.Missed() // This has no effect while there are no listeners.
	l := listen(q, database, "a")
	expect(t, l)

	if len(l.ended) > 0 {
		t.Error("the listener was terminated although it missed no notification")
	}

	q.Missed()
	select {
	case e := <-l.ended:
		if e.Code != sqlstate.CrashShutdown {
			t.Errorf("%v", e)
		}
	case <-time.After(10 * time.Second):
		t.Error("the listener was not terminated after missed notifications")
	}
}

// TestConcurrentListeners checks that listeners receive every notification in order while other listeners subscribe
// and close.
func TestConcurrentListeners(t *testing.T) {
	const senders, each, readers = 4, 500, 8
	q := New()
	var listeners []*listener
	for range readers {
		listeners = append(listeners, listen(q, database, "a"))
	}

	var wg sync.WaitGroup
	for s := range senders {
		wg.Go(func() {
			for i := range each {
				send(q, database, fmt.Sprintf("a=%d/%03d", s, i))
				if i%50 == 0 {
					l := listen(q, database, "a", fmt.Sprint(s))
					l.read()
					l.Close()
				}
			}
		})
	}

	for _, l := range listeners {
		wg.Go(func() {
			last := map[string]string{}
			for n := 0; n < senders*each; {
				for _, text := range l.read() {
					sender, i, _ := strings.Cut(text, "/")
					n++
					if i <= last[sender] {
						t.Errorf("%s after %s", text, last[sender])
					}
					last[sender] = i
				}

				if n < senders*each {
					<-l.woken
				}
			}

			l.Close()
		})
	}

	wg.Wait()
}

// TestWaitingWhileDistributed checks that Waiting reports an unread notification at every stage of its
// distribution. A session relies on this to receive its own notifications before ReadyForQuery.
func TestWaitingWhileDistributed(t *testing.T) {
	duration := testskip.Size(t, 200*time.Millisecond, 2*time.Second)
	q := New()
	l := q.Listener(database, noArchive{}, func() {}, nil)
	l.Listen([]string{"a"})
	defer l.Close()

	for round, end := 0, time.Now().Add(duration); time.Now().Before(end); round++ {
		send(q, database, "a=1")
		for looks := 0; looks < 100_000 && q.position.Load() != q.newest.end; looks++ {
			for range 1000 {
				if !l.Waiting() {
					t.Fatalf("round %d: Waiting = false although a notification is unread", round)
				}
			}
		}

		expect(t, &listener{Listener: l}, "a=1")
	}
}
