package admin

import (
	"math"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/peer"
)

func TestArchiveMetrics(t *testing.T) {
	outage := peer.ArchiveStatus{State: peer.ArchiveAttached, Age: time.Minute, Unavailable: true, Problem: "down"}
	for want, a := range map[string]*Archive{
		"":                     nil,
		"attached 0,problem 1": {ArchiveStatus: peer.ArchiveStatus{State: peer.ArchiveAttaching, Problem: "denied"}},
		"age_seconds 0,attached 1,margin_seconds +Inf,problem 0,unavailable 0": {
			ArchiveStatus: peer.ArchiveStatus{State: peer.ArchiveAttached},
			Lasts:         math.Inf(1),
		},
		"age_seconds 60,attached 1,margin_seconds 90,problem 1,unavailable 1": {ArchiveStatus: outage, Lasts: 90},
	} {
		state := State{Archive: func() *Archive { return a }}
		_, text := request(state, "/metrics")
		lines := regexp.MustCompile(`(?m)^seqd_archive_.*`).FindAllString(text, -1)
		if got := strings.ReplaceAll(strings.Join(lines, ","), "seqd_archive_", ""); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if status, text := request(state, "/readyz"); status != http.StatusOK {
			t.Errorf("%s: the node is not ready: %s", want, text)
		}
	}
}
