package doctor

import (
	"log/slog"
	"strings"
	"testing"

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
		if got := Prometheus([]*Report{r}); !strings.Contains(got, want) {
			t.Errorf("the metrics lack %s:\n%s%s", want, got, r.Error)
		}
	}
}
