package report

import (
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// The type "tags" is a plotter that draws the labels of data points so that they do not overlap. It tries to place
// each label above its point, then below it, then beside it, and omits a label that fits nowhere. Points that are
// highlighted with a circle get their labels first.
type tags []series

func tagStyle() text.Style {
	sty := plainInk
	sty.XAlign = draw.XCenter
	sty.YAlign = draw.YCenter
	return sty
}

func (t tags) Plot(c draw.Canvas, p *plot.Plot) {
	x, y := p.Transforms(&c)
	sty := tagStyle()
	taken := t.marked(x, y)
	for _, chosenNow := range []bool{true, false} {
		for _, s := range t {
			for _, m := range s.marks {
				if m.label == "" || m.chosen != chosenNow {
					continue
				}

				aside := sty.Width(m.label)/2 + 3*markerRadius
				for _, d := range []vg.Point{{Y: tagDistance}, {Y: -tagDistance}, {X: aside}, {X: -aside}} {
					at := vg.Point{X: x(m.x), Y: y(m.y)}.Add(d)
					box := sty.Rectangle(m.label).Add(at)
					if box.Min.Y < c.Min.Y || box.Min.X < c.Min.X-ringRadius || meets(box, taken) {
						continue
					}
					c.FillText(sty, at, m.label)
					taken = append(taken, box)
					break
				}
			}
		}
	}
}

const tagDistance = 5.2 * markerRadius

// marked returns the bounding boxes of all markers and of the circles that highlight them. Labels must not overlap
// these boxes.
func (t tags) marked(x, y func(float64) vg.Length) []vg.Rectangle {
	var list []vg.Rectangle
	for _, s := range t {
		for _, m := range s.marks {
			r := markerRadius
			if m.chosen {
				r = ringRadius
			}
			at := vg.Point{X: x(m.x), Y: y(m.y)}
			list = append(list, vg.Rectangle{Min: at.Sub(vg.Point{X: r, Y: r}), Max: at.Add(vg.Point{X: r, Y: r})})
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

// GlyphBoxes implements plot.GlyphBoxer. It reserves space for the labels above the data points.
func (t tags) GlyphBoxes(p *plot.Plot) []plot.GlyphBox {
	var list []plot.GlyphBox
	for _, s := range t {
		for _, m := range s.marks {
			if m.label != "" {
				box := tagStyle().Rectangle(m.label).Add(vg.Point{Y: tagDistance})
				list = append(list, plot.GlyphBox{X: p.X.Norm(m.x), Y: p.Y.Norm(m.y), Rectangle: box})
			}
		}
	}

	return list
}
