package report

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"seqd/cmd/seqd/tools/bench/result"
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
	how := fmt.Sprintf("seqd bench %s, %s: %s of %s s per target and workload", v.Seqd, v.Started.UTC().Format("2006-01-02 15:04 MST"),
		plural(int64(s.Rounds), "round"), brief(s.SecondsPerCell))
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

func (v *page) machine() string {
	m := v.Machine
	parts := []string{plural(int64(m.CPUs), "CPU")}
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

func describeTarget(t result.Target) string {
	if t.Kind == "" {
		return "unreachable at " + t.DSN
	}
	what := strings.TrimSpace(t.Kind + " " + t.Version)
	if strings.Contains(t.Version, t.Kind) {
		what = t.Version // the version string already contains the product name
	}
	switch {
	case t.Own:
		what += ", started for this run"
		if t.Nodes > 1 {
			what += ", " + plural(int64(t.Nodes), "node")
		}
	case t.Local:
		what += ", on this machine"
	default:
		what += ", on another machine"
	}
	if t.PrelogMax != nil {
		what += ", pre-logs at most " + plural(int64(min(*t.PrelogMax, 1<<62)), "value")
	}
	return what
}

// finding is a sentence for the report. It names the smallest CACHE at which one server comes close to its best
// throughput.
type finding struct{ Name, Where, Text string }

// findings returns sentences that name the smallest CACHE that comes close to the best throughput (see kneeRule).
// There is one sentence per server for each set of workloads that differ only in CACHE.
func (v *page) findings() []finding {
	if !v.axes.varies(cacheAxis) {
		return nil
	}
	var list []finding
	for _, f := range v.families(cacheAxis) {
		for t := range v.Targets {
			curve := v.curve(t, f)
			if text := v.describeKnee(curve, v.kneeAlong(curve)); text != "" {
				list = append(list, finding{v.Targets[t].Name, describe(v.Points[f.points[0]], f.rest), text})
			}
		}
	}
	return list
}

// describeKnee describes the throughput gained and the values lost at the knee, which is the smallest CACHE that
// comes close to the best throughput.
func (v *page) describeKnee(curve []*cell, k knee) string {
	if k.at < 0 || len(curve) < 2 {
		return ""
	}
	at, first := curve[k.at], curve[0]
	if k.at == 0 {
		s := fmt.Sprintf("CACHE %s is sufficient. It is the smallest setting measured, and it already gives at least %.0f%% of the best throughput", v.cacheOf(at), 100*kneeShare)
		if k.high > k.at {
			s += v.inRounds(curve, k)
		}
		return s + "."
	}
	s := fmt.Sprintf("CACHE %s is sufficient%s. It gives %s values/s, which is %s the throughput at CACHE %s", v.cacheOf(at), v.inRounds(curve, k),
		whole(at.rate.median), ratio(at.rate.median/first.rate.median), v.cacheOf(first))
	if known(at.perLoss) {
		s += fmt.Sprintf(". It loses %s per disconnect or DISCARD ALL", pluralOf(at.perLoss, "value"))
	}
	if k.open {
		s += ". No larger CACHE was measured, so a larger CACHE may be even faster"
	}
	return s + "."
}

func (v *page) inRounds(curve []*cell, k knee) string {
	if k.low == k.high {
		return ""
	}
	return fmt.Sprintf(" (individual rounds needed a CACHE between %s and %s)", v.cacheOf(curve[k.low]), v.cacheOf(curve[k.high]))
}

func pluralOf(f float64, word string) string {
	if s := brief(f); s != "1" {
		return s + " " + word + "s"
	}
	return "1 " + word
}

// notes returns the caveats of the run: interruptions, noise, failures and missing measurements.
func (v *page) notes() []string {
	var list []string
	if v.Interrupted {
		list = append(list, "The run was interrupted, so some rounds or workloads are missing.")
	}
	if s := v.noise(); s > noiseThreshold {
		list = append(list, fmt.Sprintf("The results are noisy: for a typical workload, throughput deviates from its median by up to %s between rounds. The machine was probably busy with other work, so trust only large differences.", percent(s)))
	}
	for t, target := range v.Targets {
		if target.Problem != "" {
			list = append(list, fmt.Sprintf("%s failed: %s. %s", target.Name, strings.TrimSuffix(target.Problem, "."), v.describeKept(t)))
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
			list = append(list, fmt.Sprintf("%s: log records and flushes not measured (%s).", target.Name, target.LogUnknown))
		}
	}
	for i := range v.cells {
		c := &v.cells[i]
		where := v.Targets[c.target].Name
		if len(v.axes.varying) > 0 {
			where += ", " + describe(v.Points[c.point], v.axes.varying)
		}
		for _, e := range c.errors {
			list = append(list, fmt.Sprintf("%s: %s: %s", where, plural(e.Count, "error"), strings.TrimSpace(e.SQLState+" "+e.Message)))
		}
	}
	return list
}

// noiseThreshold is the noise level above which the report warns that the results are noisy. Noise is the typical
// deviation of a round's throughput from the median, as a fraction of the median. On an otherwise idle machine,
// rounds stay within 10% of their median.
const noiseThreshold = 0.15

// noise measures how noisy the run was. For each server and workload, it finds the round whose throughput is
// farthest from the median. It returns the median of these relative deviations.
func (v *page) noise() float64 {
	var spreads []float64
	for _, c := range v.cells {
		if s := c.rate.spread(); known(s) {
			spreads = append(spreads, s)
		}
	}
	return median(spreads)
}

// describeKept returns a sentence that states how many measurements were completed on a server that failed.
func (v *page) describeKept(target int) string {
	have, of := 0, len(v.Points)*v.Settings.Rounds
	for i := range v.Samples {
		if v.Samples[i].Target == target {
			have++
		}
	}
	if have == 0 {
		return "Nothing was measured."
	}
	return fmt.Sprintf("The report includes the %d of %d measurements that completed.", have, of)
}
