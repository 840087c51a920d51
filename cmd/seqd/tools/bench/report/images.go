package report

import (
	"bytes"
	"fmt"
	"html"
	"strings"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgsvg"

	"seqd/cmd/seqd/tools/bench/result"
)

// Image is a plot rendered as a file.
type Image struct {
	Name  string // file name, such as throughput-clients-8.png
	Title string
	Bytes []byte
}

// These are the supported image formats.
const (
	PNG = "png" // always uses the light theme
	SVG = "svg" // follows the viewer's light or dark theme
)

// pixelsPerInch is the resolution of PNG images. It makes a figure 1067 pixels wide, which is sharp on high-density
// screens.
const pixelsPerInch = 192

// Images renders each plot of a run as a separate image.
func Images(r *result.Run, format string) ([]Image, error) {
	var list []Image
	for _, s := range newPage(r).sections() {
		for _, f := range s.figures {
			i := Image{Name: f.id + "." + format, Title: f.title}
			if f.subtitle != "" {
				i.Title += ", " + f.subtitle
			}

			switch format {
			case SVG:
				i.Bytes = []byte(f.svg(true))
			case PNG:
				picture, err := f.png()
				if err != nil {
					return nil, fmt.Errorf("%s: %w", i.Name, err)
				}
				i.Bytes = picture
			default:
				return nil, fmt.Errorf("unknown image format %q: must be png or svg", format)
			}

			list = append(list, i)
		}
	}

	return list, nil
}

func (f figure) png() ([]byte, error) {
	c := vgimg.NewWith(vgimg.UseWH(figureWidth, figureHeight+40), vgimg.UseDPI(pixelsPerInch),
		vgimg.UseBackgroundColor(background.light))
	drawFigure(draw.New(c), f, true)
	var b bytes.Buffer
	_, err := vgimg.PngCanvas{Canvas: c}.WriteTo(&b)
	return b.Bytes(), err
}

// svg renders the figure as SVG. If the argument is true, the result is a standalone file with a title, a
// background and theme colors. Otherwise it omits these, and is meant for embedding in the HTML page.
func (f figure) svg(alone bool) string {
	height := figureHeight
	if alone {
		height += 40
	}

	canvas := vgsvg.New(figureWidth, height)
	spots := drawFigure(draw.New(canvas), f, alone)
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %g %g" role="img" aria-labelledby="%s-title %s-desc" font-family="%s">`,
		figureWidth.Points(), height.Points(), f.id, f.id, fonts)
	fmt.Fprintf(&b, `<title id="%s-title">%s</title><desc id="%s-desc">%s</desc>`,
		f.id, html.EscapeString(f.fullTitle()), f.id, html.EscapeString(f.altText()))

	if alone {
		fmt.Fprintf(&b, `<style>svg{%s}@media (prefers-color-scheme:dark){svg{%s}}</style>`,
			variables(false), variables(true))
		fmt.Fprintf(&b, `<rect width="100%%" height="100%%" fill="var(%s)"/>`, background.variable)
	}

	b.WriteString(stripFonts.Replace(themed(bodyOf(canvas))))
	for _, s := range spots {
		fmt.Fprintf(&b, `<circle cx="%.1f" cy="%.1f" r="9" fill="transparent"><title>%s</title></circle>`,
			s.X.Points(), (height - s.Y).Points(), html.EscapeString(s.tip))
	}

	b.WriteString("</svg>\n")
	return b.String()
}

// sampleSVG returns the symbol that represents a server in the legend: a short line with the server's marker.
func sampleSVG(target int) string {
	const width, height = 36, 14
	canvas := vgsvg.New(width, height)
	c := draw.New(canvas)
	k := styleOf(target)
	c.StrokeLine2(k.line(), 0, height/2, width, height/2)
	c.DrawGlyph(k.marker(), vg.Point{X: width / 2, Y: height / 2})

	return fmt.Sprintf(`<svg viewBox="0 0 %d %d" aria-hidden="true">%s</svg>`, width, height, themed(bodyOf(canvas)))
}

// bodyOf returns the canvas's SVG without gonum's header, which has a fixed size in points and an XML declaration
// that is invalid in HTML.
func bodyOf(canvas *vgsvg.Canvas) string {
	var drawn bytes.Buffer
	if _, err := canvas.WriteTo(&drawn); err != nil {
		panic(err) // writing to a bytes.Buffer cannot fail
	}

	_, body, ok := strings.Cut(drawn.String(), `xmlns:xlink="http://www.w3.org/1999/xlink">`)
	if !ok {
		panic("unexpected SVG header from gonum/plot")
	}

	return strings.TrimSuffix(strings.TrimSpace(body), "</svg>")
}

// fonts is the CSS font list for SVG text. The layout is computed with Liberation Sans, and the other fonts have
// the same character widths.
const fonts = "Liberation Sans,Arimo,Arial,Helvetica,sans-serif"

// stripFonts removes the font attributes that gonum repeats on every text element.
var stripFonts = strings.NewReplacer(
	"font-family:Liberation Sans;", "", "font-variant:normal;", "", "font-style:normal;", "",
	"font-weight:normal;", "", "font-style:normal", "")

func (f figure) fullTitle() string {
	if f.subtitle == "" {
		return f.title
	}
	return f.title + ", " + f.subtitle
}

// altText returns a description of the figure for screen readers: its axes and the value of each data point.
func (f figure) altText() string {
	var b strings.Builder
	if f.x.label != "" {
		fmt.Fprintf(&b, "X axis: %s. ", f.x.label)
	}

	fmt.Fprintf(&b, "Y axis: %s.", f.y.label)
	for _, s := range f.series {
		for _, m := range s.marks {
			b.WriteString(" " + m.tip)
			if m.chosen {
				b.WriteString(" (recommended)")
			}
			b.WriteString(".")
		}
	}

	return b.String()
}
