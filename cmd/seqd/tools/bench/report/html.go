package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"regexp"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/bench/result"
	"seqd/protocol/phrase"
)

//go:embed page.html
var pageText string

var pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{"flags": markFlags}).Parse(pageText))

var flagPattern = regexp.MustCompile(`--[a-z-]+`)

// markFlags escapes text for HTML and marks its command-line flags as code, so that no line break splits a flag.
func markFlags(text string) template.HTML {
	return template.HTML(flagPattern.ReplaceAllString(template.HTMLEscapeString(text), "<code>$0</code>"))
}

// pageData is the input of the HTML template.
type pageData struct {
	Light, Dark    template.CSS
	Seqd           string
	When, Took     string
	Started        string // start time in RFC 3339 format
	How            []fact
	Targets        []pageTarget
	Workload       string // workload that decides the recommendations
	Advice         []advice
	Rule           string
	Plot           *pageFigure // the figure that supports the recommendations
	EvidenceHeader []string
	Evidence       [][]string
	EvidenceNote   string
	Notes          []string
	Sections       []pageSection
	Table          pageTable
	Command        string
}

type fact struct{ Name, Value string }

type pageTarget struct {
	Name, What, Problem string
	First               bool
	Sample              template.HTML // SVG symbol that represents this server in the legend
}

type pageSection struct {
	ID, Title, About string
	Figures          []pageFigure
}

type pageFigure struct {
	ID, Title, Subtitle string
	SVG                 template.HTML
}

type pageTable struct {
	Before  int    // number of leading columns (the parameters and the server name) before the metric columns
	Groups  []fact // title and column count of each group
	Axes    []string
	Columns []fact // header and explanation of each column
	Rows    []pageRow
}

type pageRow struct {
	Axes   []string
	Target string
	Cells  []string
	First  bool // whether this is the first row of its workload
}

// HTML writes a run as a self-contained web page, with no scripts and no external fonts or images.
func HTML(w io.Writer, r *result.Run) error {
	v := newPage(r)
	p := pageData{
		Light:    template.CSS(variables(false)),
		Dark:     template.CSS(variables(true)),
		Seqd:     v.Seqd,
		When:     r.Started.UTC().Format("2 January 2006, 15:04 MST"),
		Started:  r.Started.UTC().Format(time.RFC3339),
		Took:     r.Finished.Sub(r.Started).Round(time.Second).String(),
		How:      v.how(),
		Targets:  v.pageTargets(),
		Workload: v.mainWorkload(),
		Advice:   v.advice(),
		Rule:     rule,
		Notes:    v.notes(),
		Table:    v.pageTable(),
		Command:  command(v.Command),
	}

	p.EvidenceHeader, p.Evidence = v.evidence()
	p.EvidenceNote = evidenceNote

	for _, s := range v.sections() {
		section := pageSection{ID: s.id, Title: s.title, About: s.about}
		for _, f := range s.figures {
			section.Figures = append(section.Figures, pageFigure{
				f.id,
				f.title,
				f.subtitle,
				template.HTML(f.svg(false)),
			})
		}

		if s.id == gainSection {
			p.Plot = &section.Figures[0]
		} else {
			p.Sections = append(p.Sections, section)
		}
	}

	return pageTemplate.Execute(w, p)
}

func (v *page) how() []fact {
	s := v.Settings
	m := v.Machine
	list := []fact{{"Machine", v.machine()}}
	measured := fmt.Sprintf("%s of %s s per target and workload, alternating between targets",
		v.rounds(), brief(s.SecondsPerCell))
	if s.WarmupSeconds > 0 {
		measured += fmt.Sprintf(", each after %s s of warm-up", brief(s.WarmupSeconds))
	}
	if s.Kill {
		measured += "; servers started by seqd bench were killed (kill -9) under load after each measurement"
	}

	list = append(list, fact{"Method", measured})
	if len(v.Points) > 0 {
		if len(v.axes.fixed) > 0 {
			list = append(list, fact{"Fixed parameters", describe(v.Points[0], v.axes.fixed)})
		}

		if len(v.axes.varying) > 0 {
			var names []string
			for _, x := range v.axes.varying {
				names = append(names, x.header)
			}
			list = append(list, fact{
				"Varied parameters",
				fmt.Sprintf("%s (%s)",
					strings.Join(names, ", "), phrase.GroupedCount(int64(len(v.Points)), "workload")),
			})
		}
	}

	return append(list, fact{"Load generator", fmt.Sprintf("seqd %s, built with %s", v.Seqd, m.Go)})
}

func (v *page) pageTargets() []pageTarget {
	var list []pageTarget
	for i, t := range v.Targets {
		list = append(list, pageTarget{
			t.Name,
			describeTarget(t),
			t.Problem,
			i == 0 && len(v.Targets) > 1,
			template.HTML(sampleSVG(i)),
		})
	}
	return list
}

func (v *page) pageTable() pageTable {
	t := pageTable{Before: len(v.axes.varying) + 1}
	list := withoutEmptyColumns(v.groups(), v.cells)
	for _, x := range v.axes.varying {
		t.Axes = append(t.Axes, x.header)
	}

	for _, g := range list {
		t.Groups = append(t.Groups, fact{g.title, fmt.Sprint(len(g.columns))})
		for _, c := range g.columns {
			t.Columns = append(t.Columns, fact{c.header, c.about})
		}
	}

	last := -1
	for i := range v.cells {
		c := &v.cells[i]
		row := pageRow{Target: v.Targets[c.target].Name, First: c.point != last}
		for _, x := range v.axes.varying {
			row.Axes = append(row.Axes, x.label(v.Points[c.point]))
		}

		last = c.point
		for _, g := range list {
			for _, col := range g.columns {
				row.Cells = append(row.Cells, col.text(c))
			}
		}

		t.Rows = append(t.Rows, row)
	}

	return t
}

// command returns the shell command that repeats the run.
func command(args []string) string {
	var line strings.Builder
	line.WriteString("seqd bench")
	for _, a := range args {
		line.WriteString(" " + phrase.ShellArgument(a))
	}

	return line.String()
}
