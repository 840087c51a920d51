package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/bench/result"
)

// figure describes a plot in data coordinates, before it is drawn.
type figure struct {
	id         string // identifier used in file names and HTML anchors
	title      string
	subtitle   string // the parameter values that distinguish this figure from similar ones
	x, y       scale
	series     []series
	thresholds []float64 // gains that get a dashed horizontal line
}

// section is a group of figures on one topic.
type section struct {
	id, title, about string
	figures          []figure
}

// series holds the data points of one server in a figure, from left to right.
type series struct {
	target int
	name   string
	marks  []mark
}

type mark struct {
	x, y      float64
	low, high float64 // ends of the error bar; both equal y if there is none
	label     string  // text drawn next to the data point; usually empty
	tip       string  // tooltip that describes the data point
	chosen    bool    // whether the data point is circled as the recommended CACHE
}

// form is the type of an axis scale.
type form int

const (
	linear        form = iota // linear, starting at zero
	gains                     // relative changes, which are above -1
	logarithmic               // log(x), for positive values only
	logarithmic1p             // log(1+x), so that zero can be shown
	categorical               // one position per category
	percentiles               // percentiles, with 90%, 99%, 99.9% and so on evenly spaced
)

type scale struct {
	label string
	form  form
	ticks []tick // if not nil, replaces the default ticks
	show  func(float64) string
}

type tick struct {
	at    float64
	label string
}

// sections returns all figures for the run, grouped by topic.
func (v *page) sections() []section {
	cacheAbout := "Each marker is the median over all rounds. Error bars extend from the slowest round to the fastest."
	list := []section{
		{gainSection, "Gain from a larger CACHE", "", v.gainFigure()},
		{"throughput", "Throughput vs. CACHE", cacheAbout, v.alongCache(v.throughputAlongCache)},
		{"trade", "Cost of a larger CACHE",
			"Each marker is one CACHE setting, and CACHE increases from left to right. The vertical axis is the throughput. The horizontal axis is the number of values lost when a session disconnects or runs DISCARD ALL.",
			v.alongCache(v.tradeOff)},
		{"loss", "Values lost vs. CACHE",
			"When a session disconnects or runs DISCARD ALL, its unused cached values are lost and leave a gap in the sequence.",
			append(v.alongCache(v.lossAlongCache), v.alongCache(v.killsAlongCache)...)},
	}

	for _, x := range []axis{clientsAxis, batchAxis, protocolAxis, sessionAxis} {
		list = append(list, section{
			x.id,
			"Throughput by " + axisNames[x.id],
			"Each marker is the median over all rounds. Error bars extend from the slowest round to the fastest.",
			v.along(x, v.throughputAlong(x)),
		})
	}

	if len(v.axes.varying) == 0 && len(v.cells) > 0 {
		list = append(list, section{
			"targets",
			"Throughput",
			"Each marker is the median over all rounds. Error bars extend from the slowest round to the fastest.",
			v.throughputByTarget(),
		})
	}

	list = append(list,
		section{
			"latency",
			"Latency",
			"Statement latency by percentile, over all rounds. A percentile above the median is shown only if at least ten statements were slower than that percentile.",
			v.latencies(),
		},
		section{
			"cpu",
			"Server CPU time",
			"User and system CPU time of all server processes.",
			v.alongCache(v.cpuAlongCache),
		})

	return slices.DeleteFunc(list, func(s section) bool { return len(s.figures) == 0 })
}

var axisNames = map[string]string{
	"clients":  "clients",
	"batch":    "values per statement",
	"protocol": "protocol",
	"session":  "session style",
}

// alongCache returns one figure for each set of workloads that differ only in CACHE.
func (v *page) alongCache(f func(family) figure) []figure { return v.along(cacheAxis, f) }

func (v *page) along(x axis, f func(family) figure) []figure {
	if !v.axes.varies(x) {
		return nil
	}

	var list []figure
	for _, fam := range v.families(x) {
		if len(fam.points) < 2 {
			continue
		}

		fig := f(fam)
		fig.series = slices.DeleteFunc(fig.series, func(s series) bool { return len(s.marks) == 0 })
		if len(fig.series) == 0 {
			continue
		}

		fig.subtitle = describe(v.Points[fam.points[0]], fam.rest)
		for _, r := range fam.rest {
			fig.id += "-" + r.id + "-" + r.label(v.Points[fam.points[0]])
		}

		fig.id = slug(fig.id)
		list = append(list, fig)
	}

	return list
}

// slug converts s to a string that is safe in a file name.
func slug(s string) string {
	return strings.Map(func(c rune) rune {
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '-':
			return c
		case c == ' ' || c == '.':
			return '-'
		}
		return -1
	}, strings.ToLower(s))
}

// eachTarget returns one data series per server under test. For each workload in f, it calls the given function to
// convert the server's results to a data point.
func (v *page) eachTarget(f family, of func(i int, c *cell) (mark, bool)) []series {
	var list []series
	for t, target := range v.Targets {
		s := series{target: t, name: target.Name}
		for i, p := range f.points {
			if c := v.cellAt(t, p); c != nil {
				if m, ok := of(i, c); ok && known(m.x) && known(m.y) {
					s.marks = append(s.marks, m)
				}
			}
		}

		list = append(list, s)
	}

	return list
}

func (v *page) tip(c *cell, what string) string {
	where := v.Targets[c.target].Name
	if len(v.axes.varying) > 0 {
		where += ", " + describe(v.Points[c.point], v.axes.varying)
	}
	return where + ": " + what
}

func (v *page) rateMark(c *cell, x float64) mark {
	return mark{
		x:    x,
		y:    c.rate.median,
		low:  c.rate.low,
		high: c.rate.high,
		tip:  v.tip(c, whole(c.rate.median)+" "+v.unit()+"/s"+c.rate.formatSpread()),
	}
}

func (v *page) rates(list []series) scale {
	// Switch to a log scale if the smallest value would be too small to see on a linear one.
	lowest := math.Inf(1)
	highest := 0.0
	for _, s := range list {
		for _, m := range s.marks {
			lowest = min(lowest, m.y)
			highest = max(highest, m.y)
		}
	}

	y := scale{label: v.unit() + " per second", show: short}
	if lowest > 0 && highest > 30*lowest {
		y.form = logarithmic
	}

	return y
}

func (v *page) cacheScale(f family) scale {
	x := scale{label: "CACHE", form: logarithmic, show: short}
	for _, p := range f.points {
		x.ticks = append(x.ticks, tick{cacheAxis.number(v.Points[p]), cacheAxis.label(v.Points[p])})
	}
	return x
}

func (v *page) throughputAlongCache(f family) figure {
	fig := figure{id: "throughput", title: "Throughput vs. CACHE", x: v.cacheScale(f)}
	fig.series = v.eachTarget(f, func(_ int, c *cell) (mark, bool) {
		m := v.rateMark(c, float64(v.Points[c.point].Cache))
		m.chosen = v.recommended(c)
		return m, true
	})

	fig.y = v.rates(fig.series)
	return fig
}

func (v *page) tradeOff(f family) figure {
	fig := figure{
		id:    "trade-off",
		title: "Throughput vs. values lost",
		x:     scale{label: "values lost per disconnect or DISCARD ALL", form: logarithmic1p, show: short},
	}
	fig.series = v.eachTarget(f, func(i int, c *cell) (mark, bool) {
		m := v.rateMark(c, c.perLoss)
		m.tip += ", loses " + pluralOf(c.perLoss, "value")
		m.chosen = v.recommended(c)
		if m.chosen || i == 0 || i == len(f.points)-1 {
			m.label = cacheAxis.label(v.Points[c.point])
		}
		return m, true
	})

	fig.y = v.rates(fig.series)
	fig.y.label += " (marker labels show CACHE)"
	return fig
}

// markWithoutErrorBar returns a data point without an error bar. It is used for a value that is computed once from the
// totals of all rounds, and so has no minimum or maximum to show.
func (v *page) markWithoutErrorBar(c *cell, y float64, what string) (mark, bool) {
	return mark{x: float64(v.Points[c.point].Cache), y: y, low: y, high: y, tip: v.tip(c, what)}, true
}

func (v *page) lossAlongCache(f family) figure {
	return figure{
		id:    "loss",
		title: "Values lost vs. CACHE",
		x:     v.cacheScale(f),
		y:     scale{label: "values lost per disconnect or DISCARD ALL", form: logarithmic1p, show: short},
		series: v.eachTarget(f, func(_ int, c *cell) (mark, bool) {
			return v.markWithoutErrorBar(c, c.perLoss, "loses "+pluralOf(c.perLoss, "value"))
		}),
	}
}

func (v *page) killsAlongCache(f family) figure {
	return figure{
		id:    "kill",
		title: "Values lost when the server is killed",
		x:     v.cacheScale(f),
		y:     scale{label: "values lost per kill (kill -9) under this load", form: logarithmic1p, show: short},
		series: v.eachTarget(f, func(_ int, c *cell) (mark, bool) {
			return v.markWithoutErrorBar(c, c.perKill, "a kill loses "+pluralOf(c.perKill, "value"))
		}),
	}
}

func (v *page) cpuAlongCache(f family) figure {
	return figure{
		id:    "cpu",
		title: "Server CPU time",
		x:     v.cacheScale(f),
		y:     scale{label: "CPU seconds per million " + v.unit(), show: short},
		series: v.eachTarget(f, func(_ int, c *cell) (mark, bool) {
			return v.markWithoutErrorBar(c, c.cpu, digits(c.cpu)+" CPU seconds per million "+v.unit())
		}),
	}
}

func (v *page) throughputAlong(x axis) func(family) figure {
	return func(f family) figure {
		fig := figure{
			id:    x.id,
			title: "Throughput by " + axisNames[x.id],
			x:     scale{label: axisNames[x.id], form: categorical},
		}
		if x.number != nil {
			fig.x.form = logarithmic
		}

		for i, p := range f.points {
			fig.x.ticks = append(fig.x.ticks, tick{float64(i), x.label(v.Points[p])})
			if x.number != nil {
				fig.x.ticks[i].at = x.number(v.Points[p])
			}
		}

		fig.series = v.eachTarget(f, func(i int, c *cell) (mark, bool) {
			return v.rateMark(c, fig.x.ticks[i].at), true
		})
		fig.y = v.rates(fig.series)
		return fig
	}
}

// throughputByTarget returns the throughput figure for a run that has only one workload. The figure has one data
// point per server.
func (v *page) throughputByTarget() []figure {
	fig := figure{
		id:       "targets",
		title:    "Throughput",
		subtitle: describe(v.Points[0], v.axes.fixed),
		x:        scale{form: categorical},
	}
	for i := range v.cells {
		c := &v.cells[i]
		fig.x.ticks = append(fig.x.ticks, tick{float64(i), v.Targets[c.target].Name})
		fig.series = append(fig.series, series{c.target, v.Targets[c.target].Name, []mark{v.rateMark(c, float64(i))}})
	}

	fig.y = v.rates(fig.series)
	return []figure{fig}
}

// quantiles are the quantiles shown in latency figures.
var quantiles = []float64{0.5, 0.75, 0.9, 0.95, 0.99, 0.995, 0.999, 0.9995, 0.9999}

// latencies returns the latency figures. For each combination of the parameters other than CACHE, there are two
// figures: one for the smallest CACHE and one for the largest.
func (v *page) latencies() []figure {
	var points []int
	for _, f := range v.families(cacheAxis) {
		points = append(points, f.points[0])
		if last := f.points[len(f.points)-1]; last != f.points[0] {
			points = append(points, last)
		}
	}

	var list []figure
	for _, p := range points {
		fig := figure{
			id:       "latency",
			title:    "Statement latency",
			subtitle: describe(v.Points[p], v.axes.varying),
			x:        scale{label: "percentile", form: percentiles},
			y:        scale{label: "latency", form: logarithmic, show: roundTime},
		}
		for _, x := range v.axes.varying {
			fig.id += "-" + x.id + "-" + x.label(v.Points[p])
		}

		fig.id = slug(fig.id)
		for t, target := range v.Targets {
			if c := v.cellAt(t, p); c != nil && c.latency.TotalCount() > 0 {
				fig.series = append(fig.series, series{t, target.Name, latencyMarks(target.Name, c.latency)})
			}
		}

		if len(fig.series) > 0 {
			list = append(list, fig)
		}
	}

	return list
}

func latencyMarks(name string, l *result.Latency) []mark {
	var list []mark
	for _, q := range quantiles {
		if q > 0.5 && float64(l.TotalCount())*(1-q) < 10 {
			break
		}
		y := l.Quantile(q).Seconds()
		list = append(list, mark{
			x:    nine(q),
			y:    y,
			low:  y,
			high: y,
			tip:  fmt.Sprintf("%s: %s of statements took at most %s", name, formatQuantile(q), formatSeconds(y)),
		})
	}

	return list
}

// nine returns the position of quantile q on a percentile axis: 1 for 90%, 2 for 99%, and so on.
func nine(q float64) float64 { return -math.Log10(1 - q) }

func formatQuantile(q float64) string { return fmt.Sprintf("%.4g%%", 100*q) }
