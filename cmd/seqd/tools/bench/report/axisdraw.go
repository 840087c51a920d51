package report

import (
	"math"

	"gonum.org/v1/plot"
)

// apply configures the plot axis a to show the range from low to high with scale s.
func (s scale) apply(a *plot.Axis, low, high float64) {
	if s.form == logarithmic && low <= 0 { // A log scale cannot show zero, which occurs if a round received no values.
		s.form = logarithmic1p
	}

	switch s.form {
	case linear:
		a.Min = 0
		a.Max = high * 1.06
		if high <= 0 {
			a.Max = 1
		}
		a.Tick.Marker = relabeled{s.show}

	case gains:
		s.applyGain(a, low, high)

	case logarithmic:
		a.Scale = plot.LogScale{}
		a.Min = low
		a.Max = high
		if s.ticks == nil || math.Log(low) == math.Log(high) { // Huge sizes can coincide.
			a.Min = low / 1.15
			a.Max = high * 1.15
			a.Tick.Marker = plot.ConstantTicks(decades(a.Min, a.Max, s.show))
		}

	case logarithmic1p:
		a.Scale = log1pScale{}
		a.Min = 0
		a.Max = max(high*1.15, 1)
		ticks := append([]plot.Tick{{Value: 0, Label: s.show(0)}}, decades(1, a.Max, s.show)...)
		a.Tick.Marker = plot.ConstantTicks(ticks)

	case categorical:
		a.Min = -0.5
		a.Max = float64(len(s.ticks)) - 0.5

	case percentiles:
		a.Min, a.Max = nine(0.5), max(high, nine(0.99))
		var ticks []plot.Tick
		for _, q := range []float64{0.5, 0.9, 0.99, 0.999, 0.9999} {
			if nine(q) <= a.Max+1e-9 {
				ticks = append(ticks, plot.Tick{Value: nine(q), Label: formatQuantile(q)})
			}
		}
		a.Tick.Marker = plot.ConstantTicks(ticks)
	}

	if s.ticks != nil {
		var ticks []plot.Tick
		every := (len(s.ticks) + 9) / 10 // show at most ten labels
		for i, t := range s.ticks {
			label := t.label
			if i%every > 0 && s.form != categorical {
				label = ""
			}
			ticks = append(ticks, plot.Tick{Value: t.at, Label: label})
		}

		a.Tick.Marker = plot.ConstantTicks(ticks)
	}
}

// applyGain configures an axis for relative changes. The scale is logarithmic in the ratio, so that a large gain of
// one server does not hide the small gains of another.
func (s scale) applyGain(a *plot.Axis, low, high float64) {
	margin := math.Pow((1+high)/(1+low), 0.06)
	a.Scale = log1pScale{}
	a.Min = (1+low)/margin - 1
	a.Max = (1+high)*margin - 1
	a.Tick.Marker = relabeled{s.show}

	if (1+high)/(1+low) > 4 {
		ticks := decades(1+a.Min, 1+a.Max, func(ratio float64) string { return s.show(ratio - 1) })
		for i := range ticks {
			ticks[i].Value--
		}
		a.Tick.Marker = plot.ConstantTicks(ticks)
	}
}

// log1pScale is a log(1+x) scale, which unlike a log scale can show zero.
type log1pScale struct{}

func (log1pScale) Normalize(min, max, x float64) float64 {
	return (math.Log1p(x) - math.Log1p(min)) / (math.Log1p(max) - math.Log1p(min))
}

// relabeled is a plot.Ticker that keeps gonum's major ticks but formats their labels with a custom function.
type relabeled struct{ show func(float64) string }

func (r relabeled) Ticks(min, max float64) []plot.Tick {
	ticks := plot.DefaultTicks{}.Ticks(min, max)
	kept := ticks[:0]
	for _, t := range ticks {
		if !t.IsMinor() {
			t.Label = r.show(t.Value)
			kept = append(kept, t)
		}
	}

	return kept
}

// decades returns axis ticks at the powers of ten between low and high. If that gives fewer than three ticks, it
// adds ticks at multiples in between, such as 30 or 200.
func decades(low, high float64, show func(float64) string) []plot.Tick {
	for _, steps := range [][]float64{{1}, {1, 3}, {1, 2, 5}, {1, 1.5, 2, 3, 4, 5, 6, 7, 8, 9}} {
		var ticks []plot.Tick
		for e := math.Floor(math.Log10(low)); e <= math.Log10(high); e++ {
			for _, s := range steps {
				if at := s * math.Pow(10, e); at >= low && at <= high {
					ticks = append(ticks, plot.Tick{Value: at, Label: show(at)})
				}
			}
		}

		if len(ticks) >= 3 || len(steps) == 10 {
			return ticks
		}
	}

	return nil
}
