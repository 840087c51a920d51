package report

import (
	"bytes"
	"fmt"
	"image/png"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/browser"
)

// seen holds the layout measurements that the browser takes of a page.
type seen struct {
	Overflow float64  // pixels by which the page is wider than the window
	Outside  []string // labels that extend outside their plot
	Meeting  []string // labels that overlap each other
	Small    []string // plots that are too small
	Smallest float64  // smallest font size in any plot, in pixels
	Plots    int
	Unfolded int      // number of plots that are visible at first
	Nameless int      // number of plots without a title or a description
	Twice    []string // duplicate element IDs
	Line     string   // computed color of the first target's line
	Page     string   // computed background color of the page
}

const examine = `(() => {
 const r = {Overflow: document.documentElement.scrollWidth - window.innerWidth, Outside: [], Meeting: [], Small: [], Smallest: 99, Plots: 0, Nameless: 0, Twice: []};
 r.Unfolded = [...document.querySelectorAll("figure")].filter(f => !f.closest("details:not([open])")).length;
 document.querySelectorAll("details").forEach(d => d.open = true);
 for (const svg of document.querySelectorAll("figure svg")) {
  r.Plots++;
  const box = svg.getBoundingClientRect(), name = svg.closest("figure").id;
  if (box.width < 250 || box.height < 150) r.Small.push(name + " " + box.width + "x" + box.height);
  const said = svg.getAttribute("aria-labelledby").split(" ").map(id => document.getElementById(id)?.textContent || "");
  if (svg.getAttribute("role") != "img" || said.length != 2 || said.some(s => s.length < 5)) r.Nameless++;
  const texts = [...svg.querySelectorAll("text")].map(t => ({say: t.textContent, box: t.getBoundingClientRect()}));
  for (const t of texts) {
   r.Smallest = Math.min(r.Smallest, t.box.height / 1.15);
   if (t.box.left < box.left - 1 || t.box.right > box.right + 1 || t.box.top < box.top - 1 || t.box.bottom > box.bottom + 1) r.Outside.push(name + ": " + t.say);
   for (const o of texts) if (o !== t && t.box.left < o.box.right - 1 && o.box.left < t.box.right - 1 && t.box.top < o.box.bottom - 3 && o.box.top < t.box.bottom - 3) r.Meeting.push(name + ": " + t.say + " / " + o.say);
  }
 }
 const ids = [...document.querySelectorAll("[id]")].map(e => e.id);
 r.Twice = ids.filter((id, i) => ids.indexOf(id) != i);
 const line = [...document.querySelectorAll("figure svg path")].find(p => p.getAttribute("style")?.includes("--plot-1"));
 r.Line = line ? getComputedStyle(line).stroke + getComputedStyle(line).fill : "";
 r.Page = getComputedStyle(document.body).backgroundColor;
 return r;
})()`

// TestPageInBrowser renders the report in both themes, at desktop and mobile widths. The page must fit the window,
// be legible, make no network requests and log no browser errors.
func TestPageInBrowser(t *testing.T) {
	file := filepath.Join(t.TempDir(), "report.html")
	var doc bytes.Buffer
	if err := HTML(&doc, decidedRun()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, doc.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}

	b := browser.Start(t)
	views := 0
	for _, theme := range []string{"light", "dark"} {
		for _, width := range []int64{1280, 360} {
			views++
			name := fmt.Sprintf("%s-%d", theme, width)
			b.Open("file://"+file, theme, width)
			got := browser.Evaluate[seen](b, examine)
			picture := b.Picture(name)
			check(t, name, got)

			lit := brightness(t, picture)
			if (theme == "light") != (lit > 0.85) || (theme == "dark") != (lit < 0.25) {
				t.Errorf("%s: mean brightness of the screenshot is %.2f", name, lit)
			}

			want := hues[0].light
			if theme == "dark" {
				want = hues[0].dark
			}
			if rgb := fmt.Sprintf("rgb(%d, %d, %d)", want.R, want.G, want.B); !strings.Contains(got.Line, rgb) {
				t.Errorf("%s: the first target's line is %s, want %s", name, got.Line, rgb)
			}
		}
	}

	if complaints := b.Complaints(); len(complaints) > 0 {
		t.Errorf("the browser reported errors: %q", complaints)
	}

	requests := b.Requests()
	if len(requests) != views || slices.ContainsFunc(requests, func(u string) bool { return u != "file://"+file }) {
		t.Errorf("requests: %q", requests)
	}
}

func check(t *testing.T, name string, got seen) {
	t.Helper()

	if got.Overflow > 0 {
		t.Errorf("%s: the page is %.0f pixels too wide", name, got.Overflow)
	}
	if got.Plots != 21 || got.Unfolded != 1 || got.Nameless > 0 || len(got.Small) > 0 || len(got.Twice) > 0 {
		t.Errorf("%s: %d plots, %d unfolded, %d without a name; too small: %q; ids twice: %q",
			name, got.Plots, got.Unfolded, got.Nameless, got.Small, got.Twice)
	}
	if got.Smallest < 8 {
		t.Errorf("%s: the smallest text is %.1f pixels, want at least 8", name, got.Smallest)
	}
	if len(got.Outside) > 0 {
		t.Errorf("%s: elements extend outside their plot: %q", name, got.Outside)
	}
	if len(got.Meeting) > 0 {
		t.Errorf("%s: overlapping text: %q", name, got.Meeting)
	}
}

// brightness returns the mean brightness of a PNG image, from 0 to 1.
func brightness(t *testing.T, picture []byte) float64 {
	t.Helper()

	img, err := png.Decode(bytes.NewReader(picture))
	if err != nil {
		t.Fatal(err)
	}

	var sum, n float64
	for y := img.Bounds().Min.Y; y < img.Bounds().Max.Y; y += 3 {
		for x := img.Bounds().Min.X; x < img.Bounds().Max.X; x += 3 {
			r, g, b, _ := img.At(x, y).RGBA()
			sum += float64(r+g+b) / 3 / 0xFFFF
			n++
		}
	}

	return sum / n
}
