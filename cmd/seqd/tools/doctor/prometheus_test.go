package doctor

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"seqd/cmd/e2e/harness/must"
	"seqd/server/session/sessiontest"
)

// TestLabelSurvivesFailover checks that the metrics name the first host, whether the second one answers or none does.
func TestLabelSurvivesFailover(t *testing.T) {
	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	must.OK(t, err)

	down := t.TempDir() // A socket directory without a server.
	host, port, _ := strings.Cut(server.Addr(), ":")
	dsn := "user=postgres sslmode=disable host=" + down + "," + host + " port=" + port

	answered := Examine(t.Context(), dsn, Options{})
	must.OK(t, server.Close())
	failed := Examine(t.Context(), dsn, Options{})

	if want := "postgres on " + host + ":" + port; answered.Database != want {
		t.Errorf("the report names %q, want %q", answered.Database, want)
	}

	for up, r := range map[string]*Report{"1": answered, "0": failed} {
		want := `seqd_doctor_up{database="postgres on ` + down + ":" + port + `"} ` + up
		file := filepath.Join(t.TempDir(), "doctor.prom")
		must.OK(t, prometheus.WriteToTextfile(file, Metrics([]*Report{r})))
		if got, _ := os.ReadFile(file); !strings.Contains(string(got), want) {
			t.Errorf("the metrics lack %s:\n%s%s", want, got, r.Error)
		}
	}
}

// TestServiceFileCanBePipe checks that finding the label does not use up a file such as PGSERVICEFILE=<(…).
func TestServiceFileCanBePipe(t *testing.T) {
	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	must.OK(t, err)
	defer server.Close()

	r, w, err := os.Pipe()
	must.OK(t, err)
	defer r.Close()

	host, port, _ := strings.Cut(server.Addr(), ":")
	_, err = fmt.Fprintf(w, "[shop]\nhost=%s\nport=%s\nuser=postgres\nsslmode=disable\n", host, port)
	must.OK(t, err)
	must.OK(t, w.Close())

	report := Examine(t.Context(), fmt.Sprint("service=shop servicefile=/dev/fd/", r.Fd()), Options{})
	if report.Error != "" || report.name != "postgres on "+server.Addr() {
		t.Errorf("got the label %q and the error %q", report.name, report.Error)
	}
}
