package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"seqd/raftfsm/peer"
)

// request returns the response of a server in the given state.
func request(state State, path string) (int, string) {
	w := httptest.NewRecorder()
	s := New(Config{State: func() State { return state }, Logger: slog.New(slog.DiscardHandler)})
	s.http.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w.Code, w.Body.String()
}

func offlineSequence(name string, lease, lasts time.Duration) OfflineSequence {
	return OfflineSequence{
		Database: "d",
		Schema:   "s",
		Name:     name,
		Period:   30 * time.Second,
		Lease:    lease * time.Second,
		Lasts:    lasts * time.Second,
		Cached:   uint64(lasts) * 100,
	}
}

func withOffline(s State, unconfirmed int, sequences ...OfflineSequence) State {
	s.Offline = func() Offline { return Offline{Sequences: sequences, Unconfirmed: unconfirmed} }
	return s
}

func TestOfflineReadiness(t *testing.T) {
	down := State{Health: peer.Health{Reason: peer.ReasonNoLeader, Detail: "no quorum"}}
	good := offlineSequence("good", 20, 35)
	for _, c := range []struct {
		state          State
		plain, offline string
	}{
		{down, "503 no quorum", "503 no quorum"},
		{withOffline(down, 0), "503 no quorum", "503 no quorum"},
		{withOffline(State{Leads: true}, 0, offlineSequence("new", 0, 0)), "200 ok: leads", "200 ok: leads"},
		{withOffline(down, 0, good), "503 no quorum", "200 ok: can serve offline sequences for 20s; no quorum"},
		{withOffline(down, 0, good, offlineSequence("low", 20, 3)), "503 no quorum",
			"200 ok: can serve offline sequences for 3s; no quorum"},
		{withOffline(down, 0, good, offlineSequence("expired", 0, 35)), "503 no quorum",
			`503 no quorum; sequence "s.expired" in database "d" has no valid offline lease`},
		{withOffline(down, 0, good, offlineSequence("\x1b\n", 20, 0)), "503 no quorum",
			`503 no quorum; sequence "s.\x1b\n" in database "d" has no cached values`},
		{withOffline(State{Health: peer.Health{Reason: peer.ReasonStopping, Detail: "the server is shutting down"}}, 0,
			good),
			"503 the server is shutting down", "503 the server is shutting down"},
		{withOffline(State{CatchingUp: true, Health: peer.Health{Reason: peer.ReasonNoLeader, Detail: "no leader"}}, 0,
			good),
			"503 no leader", "503 no leader"},
	} {
		for path, want := range map[string]string{
			"/readyz":          c.plain,
			"/readyz?offline":  c.offline,
			"/readyz?offline=": c.offline,
		} {
			if code, body := request(c.state, path); fmt.Sprint(code, " ", body) != want+"\n" {
				t.Errorf("%s: %d %q, want %q", path, code, body, want)
			}
		}
	}
}

// TestReadyNodeSkipsOfflineSequences checks that probing a ready node does not list the offline sequences.
func TestReadyNodeSkipsOfflineSequences(t *testing.T) {
	request(State{
		Leads: true,
		Offline: func() Offline {
			t.Error("listed the sequences")
			return Offline{}
		},
	}, "/readyz?offline")
}

var offlineSample = regexp.MustCompile(`(?m)^seqd_(sequence_)?offline_.*$`)

func offlineSamples(s State) []string {
	_, body := request(s, "/metrics")
	return offlineSample.FindAllString(body, -1)
}

func TestOfflineMetrics(t *testing.T) {
	if got := offlineSamples(withOffline(State{}, 0)); got != nil {
		t.Errorf("without the option: %q", got)
	}
	if got := offlineSamples(withOffline(State{}, 1)); !slices.Equal(got,
		[]string{"seqd_offline_unconfirmed_changes 1"}) {
		t.Errorf("after the last offline sequence was dropped: %q", got)
	}

	small := offlineSequence("small", 29, 4)
	enough := offlineSequence("enough", 29, 31)
	small.Limited = true
	enough.Limited = true
	state := withOffline(State{}, 2, small, enough, offlineSequence("refilling", 29, 9))
	got := offlineSamples(state)
	for _, want := range []string{
		"seqd_offline_sequences 3",
		"seqd_offline_remaining_seconds 4",
		"seqd_offline_caches_too_small 1",
		"seqd_offline_unconfirmed_changes 2",
		`seqd_sequence_offline_remaining_seconds{database="d",schema="s",sequence="small"} 4`,
		`seqd_sequence_offline_remaining_seconds{database="d",schema="s",sequence="enough"} 29`,
		`seqd_sequence_offline_cache_seconds{database="d",schema="s",sequence="enough"} 31`,
		`seqd_sequence_offline_cached_values{database="d",schema="s",sequence="enough"} 3100`,
		`seqd_sequence_offline_period_seconds{database="d",schema="s",sequence="enough"} 30`,
	} {
		if !slices.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}

	problems, err := testutil.CollectAndLint(collector{Config{State: func() State { return state }}})
	if err != nil || len(problems) > 0 {
		t.Error(problems, err)
	}
}

// TestOfflineCardinality checks that many sequences produce a bounded set of time series, which includes the
// sequences with a problem and does not change as the caches drain and refill.
func TestOfflineCardinality(t *testing.T) {
	var scrapes [2][]string
	for round := range scrapes {
		var all []OfflineSequence
		for i := range 10_000 {
			all = append(all, offlineSequence(fmt.Sprint("s", i), 29, time.Duration(20+(i+round)%17)))
		}

		all[9998].Cached = 0
		all[9999].Limited = true
		all[9999].Lasts = time.Second
		for _, sample := range offlineSamples(withOffline(State{}, 0, all...)) {
			scrapes[round] = append(scrapes[round], strings.Fields(sample)[0])
		}
	}

	series := strings.Join(scrapes[0], " ")
	if len(scrapes[0]) != 4+4*maxOfflineShown || !strings.Contains(series, "s9998") ||
		!strings.Contains(series, "s9999") {
		t.Errorf("%d time series: %s", len(scrapes[0]), series)
	}
	if !slices.Equal(scrapes[0], scrapes[1]) {
		t.Error("the second scrape has different time series")
	}
}
