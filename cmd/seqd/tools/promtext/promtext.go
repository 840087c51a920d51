// Package promtext writes gauges in the text format of Prometheus, for node_exporter's textfile collector.
package promtext

import (
	"fmt"
	"strconv"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// Samples holds the samples of each gauge, without the gauge's name.
type Samples map[string][]string

// Add appends a sample. The labels are pairs of a name and a value.
func (m Samples) Add(name string, value float64, labels ...string) {
	var pairs []string
	for i := 0; i < len(labels); i += 2 {
		escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(pgsql.Printable(labels[i+1]))
		pairs = append(pairs, labels[i]+`="`+escaped+`"`)
	}

	sample := " " + strconv.FormatFloat(value, 'g', -1, 64)
	if len(pairs) > 0 {
		sample = "{" + strings.Join(pairs, ",") + "}" + sample
	}

	m[name] = append(m[name], sample)
}

// Text formats the samples. Each element of gauges is a name, which gets the prefix, and a help text.
func (m Samples) Text(prefix string, gauges [][2]string) string {
	var b strings.Builder
	for _, g := range gauges {
		if len(m[g[0]]) > 0 {
			fmt.Fprintf(&b, "# HELP %s %s\n# TYPE %[1]s gauge\n", prefix+g[0], g[1])
		}
		for _, sample := range m[g[0]] {
			b.WriteString(prefix + g[0] + sample + "\n")
		}
	}

	return b.String()
}
