package report

import (
	"image/color"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Figures are drawn with gonum/plot, which supports logarithmic and custom scales, error bars, markers and dashed
// lines, and renders the same drawing as SVG and PNG. Web chart libraries such as go-analyze/charts have only
// categorical x axes and no error bars. gonum/plot adds 9 MB to the binary, half of it fonts.

// Sizes are in points. One figure fits a mobile screen without scaling, and two fit side by side on a desktop.
const (
	figureWidth  = vg.Length(400)
	figureHeight = vg.Length(280)
	markerRadius = vg.Length(3.2)
	ringRadius   = 2.1 * markerRadius
)

var (
	typeface = font.Font{Typeface: "Liberation", Variant: "Sans"}
	small    = style(typeface, 11.5, muted.light)
	plainInk = style(typeface, 11.5, foreground.light)
	heading  = style(bold(typeface), 13, foreground.light)

	thresholdLine = draw.LineStyle{Color: muted.light, Width: 1, Dashes: []vg.Length{1.5, 3}}
)

func bold(f font.Font) font.Font {
	f.Weight = 3
	return f
}

func style(f font.Font, size vg.Length, c color.Color) text.Style {
	return text.Style{Color: c, Font: font.From(f, size), Handler: plot.DefaultTextHandler}
}

// spot is the canvas position of a plotted data point. The SVG shows the point's tooltip there.
type spot struct {
	vg.Point
	tip string
}

// drawFigure draws the legend and the plot of f on a canvas, and returns the positions of the data points. The last
// argument says whether to draw the title. Figures in the HTML page need no title, because the page has its own
// captions.
func drawFigure(c draw.Canvas, f figure, headed bool) []spot {
	c = draw.Crop(c, 4, -8, 4, -4)
	if headed {
		c.FillText(heading, vg.Point{X: c.Min.X, Y: c.Max.Y - 11}, f.title)
		c.Max.Y -= 18
		if f.subtitle != "" {
			c.FillText(small, vg.Point{X: c.Min.X, Y: c.Max.Y - 9}, f.subtitle)
			c.Max.Y -= 16
		}
		c.Max.Y -= 4
	}

	c.Max.Y -= drawLegend(c, f)
	c.FillText(small, vg.Point{X: c.Min.X, Y: c.Max.Y - 9}, f.y.label)
	c.Max.Y -= 17
	p := newPlot(f)
	if f.x.label != "" {
		// Draw the x-axis label here instead of leaving it to gonum/plot, which centers it correctly only on a
		// linear axis.
		below := small
		below.XAlign = draw.XCenter
		plotted := p.DataCanvas(c)
		c.FillText(below, vg.Point{X: plotted.Center().X, Y: c.Min.Y + 2}, f.x.label)
		c.Min.Y += 15
	}

	p.Draw(c)
	return spots(p.DataCanvas(c), p, f)
}

// drawLegend draws the legend, in as many rows as needed, and returns its height.
func drawLegend(c draw.Canvas, f figure) vg.Length {
	const row, sample, gap = 15, 22, 14
	x, y := c.Min.X, c.Max.Y-9
	put := func(name string, sampleOf func(from, to vg.Length, y vg.Length)) {
		width := sample + 5 + 1.12*plainInk.Width(name) // The viewer may substitute a wider font.
		if x > c.Min.X && x+width > c.Max.X {
			x, y = c.Min.X, y-row
		}
		sampleOf(x, x+sample, y+3.5)
		c.FillText(plainInk, vg.Point{X: x + sample + 5, Y: y}, name)
		x += width + gap
	}

	for _, s := range f.series {
		k := styleOf(s.target)
		put(s.name, func(from, to, y vg.Length) {
			if f.x.form != categorical {
				c.StrokeLine2(k.line(), from, y, to, y)
			}
			c.DrawGlyph(k.marker(), vg.Point{X: (from + to) / 2, Y: y})
		})
	}

	var levels []string
	for _, threshold := range f.thresholds {
		levels = append(levels, percent(threshold))
	}

	if len(levels) > 0 {
		name := strings.Join(levels, " and ") + " gain"
		put(name, func(from, to, y vg.Length) { c.StrokeLine2(thresholdLine, from, y, to, y) })
	}
	if slices.ContainsFunc(f.series,
		func(s series) bool { return slices.ContainsFunc(s.marks, func(m mark) bool { return m.chosen }) }) {
		put("recommended", func(from, to, y vg.Length) { ring(&c, vg.Point{X: (from + to) / 2, Y: y}) })
	}

	return c.Max.Y - 9 - y + row + 4
}

// ring draws a circle around a data point. It highlights the recommended CACHE.
func ring(c *draw.Canvas, at vg.Point) {
	c.SetLineStyle(draw.LineStyle{Color: foreground.light, Width: 1.4})
	var p vg.Path
	p.Move(vg.Point{X: at.X + ringRadius, Y: at.Y})
	p.Arc(at, ringRadius, 0, 2*math.Pi)
	p.Close()
	c.Stroke(p)
}

func newPlot(f figure) *plot.Plot {
	p := plot.New()
	p.BackgroundColor = nil
	p.Title.Text = ""

	for _, a := range []*plot.Axis{&p.X, &p.Y} {
		a.Color = gridLines.light
		a.Width = 1
		a.Padding = 0
		a.Tick.Length = 4
		a.Tick.Color = gridLines.light
		a.Tick.Width = 1
		a.Tick.Label.Color, a.Tick.Label.Font = muted.light, font.From(typeface, 11.5)
	}

	p.Y.Tick.Length = 3
	p.Y.Width = 0
	p.Y.Tick.Width = 0
	p.Y.Padding = 7
	grid := plotter.NewGrid()
	grid.Vertical.Width = 0
	grid.Horizontal.Color = gridLines.light
	grid.Horizontal.Width = 0.8
	p.Add(grid)

	xlow, xhigh, ylow, yhigh := f.extent()
	for _, threshold := range f.thresholds {
		p.Add(&plotter.Line{
			XYs:       plotter.XYs{{X: xlow, Y: threshold}, {X: xhigh, Y: threshold}},
			LineStyle: thresholdLine,
		})
		yhigh = max(yhigh, threshold)
	}

	for _, s := range f.series {
		p.Add(plottersOf(f, s)...)
	}

	for _, s := range f.series {
		p.Add(rings(s.marks))
	}

	p.Add(tagPlotter(f.series))
	f.x.apply(&p.X, xlow, xhigh)
	f.y.apply(&p.Y, ylow, yhigh)
	return p
}

// extent returns the data range that the axes must cover.
func (f figure) extent() (xlow, xhigh, ylow, yhigh float64) {
	xlow = math.Inf(1)
	ylow = math.Inf(1)
	xhigh = math.Inf(-1)
	yhigh = math.Inf(-1)
	for _, s := range f.series {
		for _, m := range s.marks {
			xlow = min(xlow, m.x)
			xhigh = max(xhigh, m.x)
			ylow = min(ylow, m.y, m.low)
			yhigh = max(yhigh, m.y, m.high)
		}
	}

	for _, t := range f.x.ticks {
		xlow = min(xlow, t.at)
		xhigh = max(xhigh, t.at)
	}

	return xlow, xhigh, ylow, yhigh
}

// plottersOf returns the plotters that draw one server's data: error bars, a connecting line and markers.
func plottersOf(f figure, s series) []plot.Plotter {
	k := styleOf(s.target)
	var list []plot.Plotter
	list = append(list, bars{s.marks, k.light})
	var points plotter.XYs
	for _, m := range s.marks {
		points = append(points, plotter.XY{X: m.x, Y: m.y})
	}

	if f.x.form != categorical && len(points) > 1 {
		list = append(list, &plotter.Line{XYs: points, LineStyle: k.line()})
	}

	return append(list, &plotter.Scatter{XYs: points, GlyphStyle: k.marker()})
}

// bars is a plotter that draws a vertical line through each data point. The line shows a range or a confidence
// interval. gonum's error bars are not used, because their caps would hide the small markers.
type bars struct {
	marks []mark
	color color.Color
}

func (b bars) Plot(c draw.Canvas, p *plot.Plot) {
	x, y := p.Transforms(&c)
	for _, m := range b.marks {
		if m.low < m.high {
			c.StrokeLine2(draw.LineStyle{Color: b.color, Width: 1}, x(m.x), y(m.low), x(m.x), y(m.high))
		}
	}
}

// rings is a plotter that circles the recommended CACHE.
type rings []mark

func (k rings) Plot(c draw.Canvas, p *plot.Plot) {
	x, y := p.Transforms(&c)
	for _, m := range k {
		if m.chosen {
			ring(&c, vg.Point{X: x(m.x), Y: y(m.y)})
		}
	}
}

func spots(c draw.Canvas, p *plot.Plot, f figure) []spot {
	x, y := p.Transforms(&c)
	var list []spot
	for _, s := range f.series {
		for _, m := range s.marks {
			if m.tip != "" {
				list = append(list, spot{vg.Point{X: x(m.x), Y: y(m.y)}, m.tip})
			}
		}
	}

	return list
}
