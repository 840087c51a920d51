package report

import (
	"fmt"
	"math"
	"slices"

	"seqd/cmd/seqd/tools/bench/decide"
)

// evidenceNote explains why the gains in the table of evidence do not follow from its rates.
const evidenceNote = "Each rate is the median over all rounds. Each gain compares the sizes round by round, so it can differ from the ratio of the rates, " +
	"especially on a noisy machine."

// evidence returns a table of the results on which the recommendations are based.
func (v *page) evidence() (header []string, rows [][]string) {
	header = []string{"target", "CACHE", v.unit() + "/s", "gain", fmt.Sprintf("%.0f%% interval", 100*decide.Confidence),
		"unordered", "rounds"}

	for _, d := range v.mainDecisions() {
		name := v.shortName(d.target)
		for i, point := range d.points {
			c := v.cellAt(d.target, point)
			if c == nil {
				continue
			}

			gain := ""
			interval := ""
			if i > 0 {
				gain = change(d.Gains[i].Ratio, math.Round)
				interval = span(d.Gains[i])
			}

			rows = append(rows, []string{name, cacheAxis.label(v.Points[point]), whole(c.rate.median),
				gain, interval, percent(c.outOfOrder), whole(float64(c.rounds))})
			name = ""
		}
	}

	return header, rows
}

// gainSection is the ID of the section whose only figure supports the recommendations.
const gainSection = "gain"

// gainFigure returns the figure of each target's gain over the smallest CACHE. It returns no figure if there are too
// few rounds for confidence intervals.
func (v *page) gainFigure() []figure {
	main := v.mainDecisions()
	if len(main) == 0 {
		return nil
	}

	fig := figure{
		id:         gainSection,
		title:      "Gain from a larger CACHE",
		subtitle:   v.mainWorkload(),
		thresholds: []float64{decide.MinGain, decide.MaxGain},
		x:          v.cacheScale(family{points: main[0].points}),
		y:          scale{label: "throughput gain over " + v.cache(main[0], 0), form: gains, show: gainLabel},
	}

	main = slices.DeleteFunc(main, func(d decision) bool { return !slices.ContainsFunc(d.Gains[1:], plottable) })
	width := fig.x.ticks[len(fig.x.ticks)-1].at / fig.x.ticks[0].at
	for n, d := range main {
		s := series{target: d.target, name: v.Targets[d.target].Name}

		// Shift the targets sideways, so that their error bars do not cover each other.
		shift := math.Pow(width, 0.025*(float64(n)-float64(len(main)-1)/2))
		for i, g := range d.Gains {
			if !plottable(g) {
				continue
			}
			tip := fmt.Sprintf("%s, %s: %s", s.name, v.cache(d, i), change(g.Ratio, math.Round))
			if i > 0 {
				tip += " (" + span(g) + ")"
			}
			s.marks = append(s.marks, mark{
				x:      fig.x.ticks[i].at * shift,
				y:      g.Ratio - 1,
				low:    g.Low - 1,
				high:   g.High - 1,
				tip:    tip,
				chosen: d.chose(i),
			})
		}

		fig.series = append(fig.series, s)
	}

	if len(fig.series) == 0 {
		return nil
	}

	return []figure{fig}
}

// plottable reports whether an interval is finite, and within the range that a logarithmic axis can show.
func plottable(g decide.Interval) bool { return g.Low > 1e-9 && g.High < 1e9 }

// gainLabel formats a relative change as an axis label, such as +2.5%.
func gainLabel(f float64) string {
	f = math.Round(1e5*f) / 1e3
	if f > 0 {
		return "+" + brief(f) + "%"
	}
	return brief(f) + "%"
}
