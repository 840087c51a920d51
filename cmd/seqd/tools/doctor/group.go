package doctor

import (
	"regexp"
	"slices"
	"strings"
)

const (
	// minGroup is the smallest number of findings that share an explanation in the text report.
	minGroup = 3
	// groupShown is the number of findings in a group that Print lists by default.
	groupShown = 20
)

// group holds findings that have the same level, kind and cautions.
type group struct {
	ending   string // Common ending of the texts, starting with its separator; "" if there is none.
	findings []Finding
}

// separator matches the places where the text of a finding can turn from its facts to their explanation.
var separator = regexp.MustCompile(`[:.] `)

// groups divides findings of one level and kind into groups, in the order of their first members. Each finding joins
// the group with the longest ending that enough findings share.
func groups(found []Finding) (all []*group) {
	type key struct {
		ending, risk string
		guarded      bool
	}

	keys := make([][]key, len(found))
	shared := map[key]int{}
	for i, f := range found {
		for _, at := range append(separator.FindAllStringIndex(f.Text, -1), []int{len(f.Text)}) {
			k := key{f.Text[at[0]:], f.Risk, f.unguarded != nil}
			keys[i] = append(keys[i], k)
			shared[k]++
		}
	}

	byKey := map[key]*group{}
	for i, f := range found {
		k := keys[i][slices.IndexFunc(keys[i], func(k key) bool { return shared[k] >= minGroup || k.ending == "" })]
		if byKey[k] == nil {
			byKey[k] = &group{ending: k.ending}
			all = append(all, byKey[k])
		}
		byKey[k].findings = append(byKey[k].findings, f)
	}

	return all
}

// group prints what the findings have in common once. Each finding then has only its facts and its SQL.
func (p *printer) group(g *group, all bool) {
	if len(g.findings) < minGroup {
		for _, f := range g.findings {
			p.line("")
			p.finding(f, all)
		}
		return
	}

	p.line("")
	if g.ending != "" {
		p.comment("For each of the next %d findings: %s", len(g.findings), strings.TrimLeft(g.ending, ":. "))
	}

	p.cautions(g.findings[0])
	if slices.ContainsFunc(g.findings, func(f Finding) bool { return len(f.Steps) > 0 }) {
		p.comment("To print a script that changes the columns to bigint online, add --widen and the name of the sequence.")
	}

	for i, f := range g.findings {
		if i == groupShown && !all {
			p.comment("and %d more. To list them with their SQL, add --notes.", len(g.findings)-i)
			return
		}
		p.headline(f, strings.TrimSuffix(f.Text, g.ending))
		p.fix(f, all)
	}
}
