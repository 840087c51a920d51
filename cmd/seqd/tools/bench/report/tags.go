package report

import (
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// tagPlotter draws the labels of data points. A label never overlaps a marker, an error bar or another label, and is
// omitted if it fits nowhere. Points that are highlighted with a circle get their labels first.
type tagPlotter []series

func tagStyle() text.Style {
	sty := plainInk
	sty.XAlign = draw.XCenter
	sty.YAlign = draw.YCenter
	return sty
}

func (t tagPlotter) Plot(c draw.Canvas, p *plot.Plot) {
	x, y := p.Transforms(&c)
	sty := tagStyle()
	taken := t.marked(x, y)
	lines := t.lines(x, y)

	for _, chosenNow := range []bool{true, false} {
		for _, s := range t {
			for _, m := range s.marks {
				if m.label == "" || m.chosen != chosenNow {
					continue
				}

				point := vg.Point{X: x(m.x), Y: y(m.y)}
				if at, ok := placeTag(c, m.label, point, taken, lines); ok {
					c.FillText(sty, at, m.label)
					taken = append(taken, tagBox(m.label, at))
				}
			}
		}
	}
}

// tagBox returns the bounding box of a label with the given center, including a margin on each side.
func tagBox(label string, center vg.Point) vg.Rectangle {
	half := vg.Point{X: tagStyle().Width(label)/2 + 1.5, Y: tagStyle().Height(label) / 2}
	return vg.Rectangle{Min: center.Sub(half), Max: center.Add(half)}
}

// tagOffsets returns the possible centers of a label relative to its point, in order of preference.
func tagOffsets(label string) []vg.Point {
	half := tagBox(label, vg.Point{}).Max
	x := half.X + ringRadius + 1
	y := half.Y + ringRadius + 1
	near := half.X + markerRadius

	return []vg.Point{
		{X: x}, {X: -x}, {Y: y}, {Y: -y},
		{X: near, Y: y}, {X: -near, Y: y}, {X: near, Y: -y}, {X: -near, Y: -y},
	}
}

// placeTag returns a center for a point's label that avoids the taken boxes, and also the lines if possible.
func placeTag(c draw.Canvas, label string, point vg.Point, taken, lines []vg.Rectangle) (vg.Point, bool) {
	for _, obstacles := range [][]vg.Rectangle{slices.Concat(taken, lines), taken} {
		for _, offset := range tagOffsets(label) {
			at := point.Add(offset)
			if box := tagBox(label, at); box.Min.Y >= c.Min.Y && !meets(box, obstacles) {
				return at, true
			}
		}
	}

	return vg.Point{}, false
}

// lines returns closely spaced points, as empty boxes, along the lines that connect the markers.
func (t tagPlotter) lines(x, y func(float64) vg.Length) []vg.Rectangle {
	const steps = 100
	var list []vg.Rectangle
	for _, s := range t {
		for i := 1; i < len(s.marks); i++ {
			from := vg.Point{X: x(s.marks[i-1].x), Y: y(s.marks[i-1].y)}
			to := vg.Point{X: x(s.marks[i].x), Y: y(s.marks[i].y)}
			for step := range steps {
				at := from.Add(to.Sub(from).Scale(vg.Length(step) / steps))
				list = append(list, vg.Rectangle{Min: at, Max: at})
			}
		}
	}

	return list
}

// marked returns the bounding boxes of all markers, their error bars, and the circles that highlight them.
func (t tagPlotter) marked(x, y func(float64) vg.Length) []vg.Rectangle {
	var list []vg.Rectangle
	for _, s := range t {
		for _, m := range s.marks {
			r := markerRadius
			if m.chosen {
				r = ringRadius
			}
			at := vg.Point{X: x(m.x), Y: y(m.y)}
			marker := vg.Rectangle{Min: at.Sub(vg.Point{X: r, Y: r}), Max: at.Add(vg.Point{X: r, Y: r})}
			bar := vg.Rectangle{Min: vg.Point{X: at.X, Y: y(m.low)}, Max: vg.Point{X: at.X, Y: y(m.high)}}
			list = append(list, marker, bar)
		}
	}

	return list
}

func meets(box vg.Rectangle, others []vg.Rectangle) bool {
	for _, o := range others {
		if box.Min.X < o.Max.X && o.Min.X < box.Max.X && box.Min.Y < o.Max.Y && o.Min.Y < box.Max.Y {
			return true
		}
	}
	return false
}

// GlyphBoxes implements plot.GlyphBoxer. It reserves space for the labels around the data points.
func (t tagPlotter) GlyphBoxes(p *plot.Plot) []plot.GlyphBox {
	var list []plot.GlyphBox
	for _, s := range t {
		for _, m := range s.marks {
			if m.label == "" {
				continue
			}

			for _, offset := range tagOffsets(m.label) {
				box := tagBox(m.label, offset)
				list = append(list, plot.GlyphBox{X: p.X.Norm(m.x), Y: p.Y.Norm(m.y), Rectangle: box})
			}
		}
	}

	return list
}
