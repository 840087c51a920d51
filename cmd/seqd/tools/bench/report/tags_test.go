package report

import (
	"math/rand/v2"
	"testing"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/recorder"
)

// TestLabelsAvoidErrorBars checks that noisy runs keep all their labels, within the figure and clear of the error bars.
func TestLabelsAvoidErrorBars(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for run := range 20 {
		v := newPage(noisyRun(random, 0.3*random.Float64(), []float64{1, 1, 1, 1}, []float64{0.9, 1.6, 1.6, 1.6}))
		f := v.tradeOff(v.families(cacheAxis)[0])
		p := newPlot(f)

		var drawn recorder.Canvas
		c := p.DataCanvas(draw.NewCanvas(&drawn, figureWidth, figureHeight))
		tagPlotter(f.series).Plot(c, p)

		x, y := p.Transforms(&c)
		var bars []vg.Rectangle
		missing := 0
		for _, s := range f.series {
			for _, m := range s.marks {
				bottom := vg.Point{X: x(m.x), Y: y(m.low)}
				top := vg.Point{X: x(m.x), Y: y(m.high)}
				bars = append(bars, vg.Rectangle{Min: bottom, Max: top})
				if m.label != "" {
					missing++
				}
			}
		}

		for _, action := range drawn.Actions {
			label, ok := action.(*recorder.FillString)
			if !ok {
				continue
			}

			missing--
			size := vg.Point{X: plainInk.Width(label.String), Y: 0.72 * plainInk.Font.Size} // height of a digit
			box := vg.Rectangle{Max: size}.Add(label.Point)
			if meets(box, bars) || box.Max.X > figureWidth {
				t.Errorf("run %d: label %s crosses an error bar or the edge of the figure", run, label.String)
			}
		}

		if missing != 0 {
			t.Errorf("run %d: %d labels are missing", run, missing)
		}
	}
}
