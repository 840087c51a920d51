package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"seqd/cmd/seqd/tools/bench/result"
	"seqd/protocol/phrase"
)

func (v *page) firstName() string {
	if len(v.Targets) == 0 {
		return ""
	}
	return v.Targets[0].Name
}

// about returns the report's header lines, which describe the settings, the machine and the targets.
func (v *page) about() []string {
	s := v.Settings
	how := fmt.Sprintf("seqd bench %s, %s: %s of %s s per target and workload",
		v.Seqd, v.Started.UTC().Format("2006-01-02 15:04 MST"),
		v.rounds(), brief(s.SecondsPerCell))
	if s.WarmupSeconds > 0 {
		how += fmt.Sprintf(" after %s s of warm-up", brief(s.WarmupSeconds))
	}
	if s.Preset != "" {
		how += ", preset " + s.Preset
	}

	lines := []string{how + ".", "Machine: " + v.machine() + "."}
	for _, t := range v.Targets {
		lines = append(lines, "Target "+t.Name+": "+describeTarget(t)+".")
	}

	if len(v.Points) > 0 && len(v.axes.fixed) > 0 {
		lines = append(lines, "Fixed parameters: "+describe(v.Points[0], v.axes.fixed)+".")
	}

	return lines
}

// rounds describes the number of rounds, which can differ between workloads.
func (v *page) rounds() string {
	text := phrase.GroupedCount(int64(v.Settings.Rounds), "round")
	if slices.ContainsFunc(v.cells, func(c cell) bool { return c.rounds < v.Settings.Rounds }) {
		return "up to " + text
	}
	return text
}

func (v *page) machine() string {
	m := v.Machine
	parts := []string{phrase.GroupedCount(int64(m.CPUs), "CPU")}
	if m.Model != "" {
		parts[0] += " (" + m.Model + ")"
	}
	if m.MemoryBytes > 0 {
		parts = append(parts, humanize.IBytes(uint64(m.MemoryBytes))+" of memory")
	}

	parts = append(parts, m.OS)
	if m.Kernel != "" {
		parts = append(parts, "kernel "+m.Kernel)
	}

	return strings.Join(parts, ", ")
}

// displayName returns a target's name for people. If the name is only an address, it adds what runs there.
func displayName(t result.Target) string {
	if !strings.ContainsAny(t.Name, ":/") || t.Kind == "" {
		return t.Name
	}
	return strings.TrimSpace(t.Kind+" "+t.Role) + " at " + t.Name
}

// shortName returns a name that keeps a table narrow. It omits the address, unless two targets differ only in that.
func (v *page) shortName(target int) string {
	what, address, _ := strings.Cut(v.Targets[target].Name, " at ")
	for i, other := range v.Targets {
		if i != target && address != "" && (other.Name == what || strings.HasPrefix(other.Name, what+" at ")) {
			return address
		}
	}

	return what
}

// unit returns what the throughput counts.
func (v *page) unit() string {
	if slices.ContainsFunc(v.Points, func(p result.Point) bool { return p.Insert }) {
		return "rows"
	}
	return "values"
}

func describeTarget(t result.Target) string {
	if t.Kind == "" {
		return "unreachable at " + t.DSN
	}

	what := strings.TrimSpace(t.Kind + " " + t.Version)
	if strings.Contains(t.Version, t.Kind) {
		what = t.Version // the version string already contains the product name
	}
	if t.Kind == "seqd" {
		what = t.Kind // Its version is that of the PostgreSQL whose behavior it has.
	}

	what = strings.TrimSpace(what + " " + t.Role)
	switch {
	case t.Own:
		what += ", started for this run"
		if t.Nodes > 1 {
			what += ", " + phrase.GroupedCount(int64(t.Nodes), "node")
		}
	case t.Local:
		what += ", on this machine"
	default:
		what += ", on another machine"
	}

	if t.PrelogMax != nil {
		what += ", pre-logs at most " + phrase.GroupedCount(int64(min(*t.PrelogMax, 1<<62)), "value")
	}
	if shown, _, ok := strings.Cut(t.Name, " at "); ok {
		return strings.TrimPrefix(what, shown+", ") // The name already says that much.
	}

	return what
}

func pluralOf(f float64, word string) string {
	if s := brief(f); s != "1" {
		return s + " " + word + "s"
	}
	return "1 " + word
}

// notes returns the caveats of the run: interruptions, failures and missing measurements.
func (v *page) notes() []string {
	var list []string
	if v.Interrupted {
		list = append(list, "The run was interrupted, so some rounds or workloads are missing.")
	} else if n := v.unmeasuredWorkloads(); n > 0 {
		list = append(list, fmt.Sprintf("The run ended before %s could be measured.",
			phrase.GroupedCount(int64(n), "workload")))
	}

	for t, target := range v.Targets {
		if target.Problem != "" {
			list = append(list, fmt.Sprintf("%s failed: %s. %s",
				target.Name, strings.TrimSuffix(target.Problem, "."), v.describeKept(t)))
		}
	}

	for _, target := range v.Targets {
		if target.Kind == "" {
			continue // the server was unreachable, and the previous loop has already reported that
		}
		if target.CPUUnknown != "" {
			list = append(list, fmt.Sprintf("%s: CPU time not measured (%s).", target.Name, target.CPUUnknown))
		}
		if target.LogUnknown != "" {
			list = append(list, fmt.Sprintf("%s: log records and flushes not measured (%s).",
				target.Name, target.LogUnknown))
		}
	}

	for i := range v.cells {
		c := &v.cells[i]
		where := v.Targets[c.target].Name
		if len(v.axes.varying) > 0 {
			where += ", " + describe(v.Points[c.point], v.axes.varying)
		}
		for _, e := range c.errors {
			list = append(list, fmt.Sprintf("%s: %s: %s",
				where, phrase.GroupedCount(e.Count, "error"), strings.TrimSpace(e.SQLState+" "+e.Message)))
		}
	}

	return list
}

// unmeasuredWorkloads returns the number of workloads that were not measured on any server.
func (v *page) unmeasuredWorkloads() int {
	measured := map[int]bool{}
	for _, c := range v.cells {
		measured[c.point] = true
	}
	return len(v.Points) - len(measured)
}

// describeKept returns a sentence that states how many measurements were completed on a server that failed.
func (v *page) describeKept(target int) string {
	have := 0
	for i := range v.Samples {
		if v.Samples[i].Target == target {
			have++
		}
	}

	if have == 0 {
		return "Nothing was measured."
	}

	return fmt.Sprintf("The report includes the %s that completed.", phrase.GroupedCount(int64(have), "measurement"))
}
