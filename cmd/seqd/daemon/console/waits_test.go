package console

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestBlockedSessions(t *testing.T) {
	waits := []Wait{{PID: 2, For: "advisory lock 42", Since: 3 * time.Second}}
	idle := Session{PID: 1, Application: "cron", Role: "joe", Database: "shop", State: "idle", InState: time.Minute}
	offline := Session{PID: 1, State: "active", WaitEvent: "OfflineLease"}
	for _, c := range []struct {
		block     Block
		want      string
		terminate bool
	}{
		{Block{Root: idle, Holds: "advisory lock 42", Blocked: 1, Waits: waits},
			"1 session is blocked by session 1 (cron) It holds advisory lock 42. The session belongs to role joe in database shop, and has been idle for 60 s. To", true},
		{Block{Root: idle, Shared: true, Blocked: 40, Waits: waits}, "Other sessions hold that lock too.", true},
		{Block{Root: offline, Blocked: 1, Waits: waits}, "itself waiting, with the wait event OfflineLease", false},
		{Block{Root: Session{PID: 1}, Blocked: 1, Waits: waits}, "its node is unreachable", false},
		{Block{Deadlock: true, Blocked: 2, Waits: waits}, "2 sessions are blocked by a deadlock", false},
		{Block{Blocked: 1, Waits: waits}, "blocked by lock contention The longest wait is for advisory lock 42.", false},
	} {
		d := &Data{Now: now, Leader: "a", Blocks: []Block{c.block}}
		page := fetch(t, served(t, func() *Data { return d }).URL)
		if text := summaryOf(d); !strings.Contains(text, c.want) ||
			strings.Contains(page, "pg_terminate_backend") != c.terminate {
			t.Errorf("got %q, want %q and advice=%t", text, c.want, c.terminate)
		}
	}

	many := slices.Repeat([]Block{{Root: idle, Blocked: 7, Waits: waits}}, blocksMax+1)
	d := &Data{Now: now, Leader: "a", Blocks: many}
	text, _ := elements(t, fetch(t, served(t, func() *Data { return d }).URL))
	for _, want := range []string{"56 more sessions are", "7 more sessions are",
		"Not shown: 6 more waiting sessions."} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
		}
	}
}
