package feed

import (
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// TestLabelSurvivesFailover checks that the metrics name the first host, whether the second one answers or none does.
func TestLabelSurvivesFailover(t *testing.T) {
	f := New(Options{To: []string{"postgres://127.0.0.1,127.0.0.2/shop"}})
	handler := f.Metrics()
	expect := func(metric string) {
		t.Helper()

		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		got := w.Body.String()
		if !strings.Contains(got, metric+`{database="shop on 127.0.0.1:5432"`) || strings.Contains(got, "127.0.0.2") {
			t.Errorf("%s must name the first host:\n%s", metric, got)
		}
	}

	f.metrics.set(&poll{targets: f.targets}, nil, false)
	expect("database_up")

	to := f.targets[0]
	to.name = "shop on 127.0.0.2:5432"
	members := planned(newSourceState(), func(db *database) {
		db.target = to
		db.name = to.name
	}, one(serial(1, "s", 5)))
	f.metrics.set(&poll{targets: f.targets, members: members}, []Line{members[0].line()}, false)
	expect("block_left_values")
}

// TestNewLeavesServiceFileUnread checks that the first connection can still read a service file that is a pipe.
func TestNewLeavesServiceFileUnread(t *testing.T) {
	r, w, err := os.Pipe()
	must.OK(t, err)
	defer r.Close()

	const service = "[shop]\nhost=127.0.0.1\n"
	_, err = w.WriteString(service)
	must.OK(t, err)
	must.OK(t, w.Close())

	New(Options{To: []string{fmt.Sprint("service=shop servicefile=/dev/fd/", r.Fd())}})
	if rest, err := io.ReadAll(r); string(rest) != service {
		t.Errorf("the pipe has %q, error %v", rest, err)
	}
}
