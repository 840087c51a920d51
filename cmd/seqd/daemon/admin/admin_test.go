package admin

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"seqd/cmd/e2e/harness/otheruser"
	"seqd/raftfsm/peer"
)

func TestServer(t *testing.T) {
	state := State{
		Term:         3,
		Commit:       9,
		Applied:      7,
		Leads:        true,
		Sessions:     2,
		Values:       41,
		Errors:       map[string]uint64{"42": 5},
		Leader:       "a",
		TableBytes:   12,
		DiskFree:     5,
		DiskSize:     9,
		Followers:    []Follower{{Node: "b", Answers: true, Behind: 4}},
		Certificates: []Certificate{{For: "clients", Ends: time.Unix(77, 0)}},
	}

	s := New(Config{Version: "1", State: func() State { return state }, Logger: slog.New(slog.DiscardHandler)})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()

	get := func(path string) (int, string) {
		t.Helper()

		r, err := http.Get("http://" + l.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()

		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Fatal(err)
		}

		return r.StatusCode, string(body)
	}

	s.LogWritten(3 * time.Millisecond)
	_, body := get("/metrics")
	for _, want := range []string{
		"seqd_raft_term 3\n",
		"seqd_raft_apply_lag 2\n",
		"seqd_raft_leader 1\n",
		"seqd_sessions 2\n",
		"seqd_values_total 41\n",
		`seqd_errors_total{class="42"} 5` + "\n",
		`seqd_info{leader="a",version="1"} 1` + "\n",
		"seqd_log_write_seconds_count 1\n",
		"seqd_table_memory_bytes 12\n",
		"seqd_table_memory_limit_bytes +Inf\n",
		"go_goroutines ",
		"seqd_disk_free_bytes 5\n",
		`seqd_follower_answers{node="b"} 1`,
		`seqd_follower_behind_entries{node="b"} 4`,
		`seqd_certificate_expiry_timestamp_seconds{for="clients"} 77` + "\n",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("no %q in the metrics", want)
		}
	}

	for host, want := range map[string]int{"127.0.0.1:9433": 200, "[::1]:9433": 200, "localhost": 200, "": 200,
		"rebound.example.org:9433": 403} {
		r, err := http.NewRequest("GET", "http://"+l.Addr().String()+"/debug/pprof/cmdline", nil)
		if err != nil {
			t.Fatal(err)
		}

		r.Host = host
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}

		_ = answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("profiles of %q: %d, want %d", host, answer.StatusCode, want)
		}
	}

	for _, tt := range []struct {
		path string
		set  func()
		code int
		text string
	}{
		{"/healthz", func() {}, 200, "ok\n"},
		{"/readyz", func() {}, 200, "ok: leads\n"},
		{"/readyz", func() { state.Leads = false }, 200, "ok: follows a\n"},
		{"/readyz", func() { state.Leader = "" }, 200, "ok: waits for an election\n"},
		{"/debug/pprof/goroutine?debug=1", func() {}, 200, ""},
		{"/else", func() {}, 404, ""},
	} {
		tt.set()
		if code, text := get(tt.path); code != tt.code || (tt.text != "" && text != tt.text) {
			t.Errorf("%s: %d %q, want %d %q", tt.path, code, text, tt.code, tt.text)
		}
	}

	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// TestProfilesAreOwnerOnly checks that another local user can read metrics and health but not profiles, and that
// remote clients cannot read profiles either.
func TestProfilesAreOwnerOnly(t *testing.T) {
	var away []string
	s := New(Config{
		State:      func() State { return State{Leads: true} },
		Logger:     slog.New(slog.DiscardHandler),
		TurnedAway: func(from string, _ error) { away = append(away, from) },
	})

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	defer func() {
		if err := errors.Join(s.Close(), <-served); err != nil {
			t.Error(err)
		}
	}()

	var conn net.Conn
	otheruser.Do(t, func() { conn, err = net.Dial("tcp", l.Addr().String()) })
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	answers := bufio.NewReader(conn)
	for _, tt := range []struct {
		path string
		code int
	}{
		{"/healthz", 200},
		{"/readyz", 200},
		{"/metrics", 200},
		{"/debug/pprof/", 403},
		{"/debug/pprof/cmdline", 403},
		{"/debug/pprof/heap", 403},
		{"/debug/pprof/profile?seconds=1", 403},
		{"/debug/pprof/symbol", 403},
		{"/debug/pprof/trace", 403},
	} {
		if _, err := io.WriteString(conn, "GET "+tt.path+" HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}

		r, err := http.ReadResponse(answers, nil)
		if err != nil {
			t.Fatal(err)
		}

		body, err := io.ReadAll(r.Body)
		if r.StatusCode != tt.code || err != nil ||
			(tt.code == 403 && !strings.Contains(string(body), "not for user "+otheruser.Nobody.String())) {
			t.Errorf("%s: %d %q, want %d", tt.path, r.StatusCode, body, tt.code)
		}
	}

	if len(away) != 6 || away[0] != conn.LocalAddr().String() {
		t.Errorf("rejected connections: %q, want 6, starting with this client's", away)
	}

	w := httptest.NewRecorder()

	// The request appears to come from another machine.
	s.http.Handler.ServeHTTP(w, httptest.NewRequest("GET", "/debug/pprof/cmdline", nil))
	if w.Code != 403 {
		t.Errorf("a request whose OS user cannot be determined got status %d, want 403", w.Code)
	}
}

// TestSignalsFollowHealth checks that /readyz and the gauge report the node's answer, whatever the other fields say.
func TestSignalsFollowHealth(t *testing.T) {
	for _, reason := range append([]peer.Reason{""}, peer.Reasons...) {
		state := State{Leader: "a", Stalled: true, Silence: time.Hour}
		wantCode := 200
		wantBody := "ok: follows a\n"
		if reason != "" {
			state = State{Leader: "a", Health: peer.Health{Reason: reason, Detail: "why"}}
			wantCode = 503
			wantBody = "why\n"
		}
		if code, body := request(state, "/readyz"); code != wantCode || body != wantBody {
			t.Errorf("%q: /readyz is %d %q, want %d %q", reason, code, body, wantCode, wantBody)
		}

		_, body := request(state, "/metrics")
		for _, r := range peer.Reasons {
			want := fmt.Sprintf("seqd_unavailable{reason=%q} %v\n", r, boolValue(r == reason))
			if !strings.Contains(body, want) {
				t.Errorf("%q: the metrics lack %s", reason, want)
			}
		}
	}
}

func TestMetricsAreWellNamed(t *testing.T) {
	state := State{
		Errors:       map[string]uint64{"42": 1},
		DiskSize:     1,
		Followers:    []Follower{{Node: "b"}},
		Certificates: []Certificate{{For: "clients"}},
	}
	problems, err := testutil.CollectAndLint(collector{Config{State: func() State { return state }}})
	if err != nil || len(problems) > 0 {
		t.Error(problems, err)
	}
}

// TestReadinessLeavesSequencesAlone checks that /readyz does not list the sequences, which is too slow for a probe
// if there are many.
func TestReadinessLeavesSequencesAlone(t *testing.T) {
	asked := 0
	state := State{
		Leads: true,
		Sequences: func() ([]Sequence, int) {
			asked++
			return nil, 0
		},
	}

	s := New(Config{State: func() State { return state }, Logger: slog.New(slog.DiscardHandler)})
	for want, path := range []string{"/readyz", "/metrics"} {
		w := httptest.NewRecorder()
		s.http.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if w.Code != http.StatusOK || asked != want {
			t.Errorf("%s: status %d, and sequences were asked for %d times", path, w.Code, asked)
		}
	}
}

func TestReadinessNamesTheHold(t *testing.T) {
	for _, path := range []string{"/readyz", "/readyz?offline"} {
		code, body := request(State{Leads: true, Hold: true}, path)
		if code != http.StatusOK || !strings.HasPrefix(body, "ok: leads; on hold") {
			t.Errorf("%s: got %d %q, want 200 and the hold", path, code, body)
		}
	}
}
