package texts

import (
	"flag"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"seqd/cmd/seqd/daemon/admin"
	"seqd/cmd/seqd/tools/advance"
	"seqd/cmd/seqd/tools/doctor"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference.md")

// descriptor matches the text of a prometheus.Desc, which has no accessors.
var descriptor = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*").*variableLabels: \{([\w,]*)\}`)

// metrics returns the metrics of the server, of seqd advance and of seqd doctor.
func metrics(t *testing.T) (list []Metric) {
	t.Helper()

	server := admin.New(admin.Config{Logger: slog.New(slog.DiscardHandler)})
	descs := make(chan *prometheus.Desc, 1000)
	server.Collector().Describe(descs)
	close(descs)

	for desc := range descs {
		m := descriptor.FindStringSubmatch(desc.String())
		if m == nil {
			t.Fatalf("cannot parse %s", desc)
		}
		help, _ := strconv.Unquote(m[2])
		if strings.HasPrefix(m[1], "seqd_") {
			list = append(list, Metric{m[1], m[3], help})
		}
	}

	slices.SortFunc(list, func(a, b Metric) int { return strings.Compare(a.Name, b.Name) })

	for _, g := range advance.Gauges {
		list = append(list, Metric{Name: "seqd_advance_" + g[0], Help: g[1]})
	}

	for _, g := range doctor.Gauges {
		list = append(list, Metric{Name: "seqd_doctor_" + g[0], Help: g[1]})
	}

	return list
}

func TestReferenceIsUpToDate(t *testing.T) {
	const file = "../../../docs/reference.md"
	want := Reference(seqd(t), metrics(t))
	if *rewrite {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("docs/reference.md is out of date (read error: %v); run: go test ./cmd/packaging/texts -rewrite", err)
	}
}

// The help must state each default. It must describe a default that only stands for something else, such as 0.
func TestHelpStatesEveryDefault(t *testing.T) {
	root := seqd(t)
	for _, c := range all(root) {
		for _, f := range flagsOf(root, c.Name) {
			_, stated := splitDefault(f.Help)
			symbolic := f.Default == "0" || f.Default == "auto" || strings.HasPrefix(f.Default, "-")
			if f.Default != "" && (stated == "" || (stated == f.Default) == symbolic) {
				t.Errorf("seqd %s --%s: the help shows the default %q as %q", c.Name, f.Name, f.Default, stated)
			}
		}
	}
}
