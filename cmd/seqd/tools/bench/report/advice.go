package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"seqd/cmd/seqd/tools/bench/decide"
	"seqd/cmd/seqd/tools/bench/result"
	"seqd/protocol/phrase"
)

// rule explains the decision of package decide to the reader of a report.
var rule = fmt.Sprintf("A larger CACHE is recommended only if it is more than %.0f%% faster than the smallest size. No size is recommended unless every larger one is at most %.0f%% faster. "+
	"The error bars are %.0f%% confidence intervals, widened because the benchmark compares several sizes and evaluates the results repeatedly while it runs.",
	100*decide.MinGain, 100*decide.MaxGain, 100*decide.Confidence)

// cache returns the name of a decision's i-th size, such as "CACHE 100".
func (v *page) cache(d decision, i int) string { return cacheAxis.phrase(v.Points[d.points[i]]) }

// workload describes a decision's workload. It omits the protocol and the batch size if they are the usual ones.
func (v *page) workload(d decision) string {
	p := v.Points[d.points[0]]
	var list []axis
	if p.Insert {
		list = append(list, workloadAxis)
	}

	list = append(list, clientsAxis)
	if p.Batch > 1 || v.axes.varies(batchAxis) {
		list = append(list, batchAxis)
	}
	if p.Protocol != result.Prepared || v.axes.varies(protocolAxis) {
		list = append(list, protocolAxis)
	}

	return describe(p, append(list, sessionAxis))
}

// mainWorkload describes the workload that decides the recommendations, or returns "" if there is none.
func (v *page) mainWorkload() string {
	if list := v.mainDecisions(); len(list) > 0 {
		return v.workload(list[0])
	}
	return ""
}

func (v *page) adviceTitle() string {
	if w := v.mainWorkload(); w != "" {
		return "Recommendation for " + w + ":"
	}
	return "Recommendation:"
}

// advice is the recommendation for one target, in words.
type advice struct {
	Target, What, Verdict string
	Inconclusive          bool
	Facts                 []fact
}

// advice returns the recommendation for each target.
func (v *page) advice() []advice {
	var list []advice
	main := v.mainDecisions()
	for i, t := range v.Targets {
		a := advice{Target: t.Name, What: describeTarget(t), Verdict: "Inconclusive", Inconclusive: true}
		switch {
		case len(main) > 0 && main[i].Choice != decide.Inconclusive:
			d := main[i]
			a.Verdict = "Use " + v.cache(d, d.Choice)
			a.Inconclusive = false
			a.Facts = slices.Concat([]fact{{"Gain", v.describeGain(d)}}, v.saving(d, d.Choice),
				v.costs(d, d.Choice), v.exceptions(d))
		case t.Problem != "":
			a.Facts = []fact{
				{"Reason", "The target could not be measured completely."},
				{"Next step", "Fix the reported error, and run the benchmark again."},
			}
		case len(main) == 0:
			a.Facts = []fact{
				{"Reason", "The run does not compare CACHE sizes."},
				{"Next step", "To get a recommendation, pass --cache 1,10,100."},
			}
		case v.bounds(main[i]) != "":
			d := main[i]
			a.Verdict = "Use " + v.bounds(d)
			a.Inconclusive = false
			a.Facts = slices.Concat(v.describeBounds(d), v.saving(d, d.AtLeast),
				[]fact{{"To narrow it", v.nextStep(d)}}, v.exceptions(d))
		default:
			d := main[i]
			a.Facts = slices.Concat([]fact{{"Reason", v.describeDoubt(d)}, {"Next step", v.nextStep(d)}},
				v.exceptions(d))
		}

		list = append(list, a)
	}

	return list
}

// change formats a ratio as a signed percentage, such as +12%. The function round converts to whole percent.
func change(ratio float64, round func(float64) float64) string {
	switch p := round(100 * (ratio - 1)); {
	case !known(p):
		return unmeasured
	case p > 0:
		return "+" + whole(p) + "%"
	default:
		return whole(p) + "%"
	}
}

// span formats a confidence interval, rounded outward.
func span(g decide.Interval) string {
	if !g.Bounded() {
		return unmeasured
	}
	return change(g.Low, math.Floor) + " to " + change(g.High, math.Ceil)
}

func withInterval(g decide.Interval) string {
	return fmt.Sprintf("(%.0f%% confidence interval: %s)", 100*decide.Confidence, span(g))
}

func (v *page) describeGain(d decision) string {
	most := math.Ceil(100 * (d.Headroom - 1))
	if d.Choice == 0 {
		measured := fmt.Sprintf("(%.0f%% confidence, measured up to %s)",
			100*decide.Confidence, v.cache(d, len(d.points)-1))
		if most <= 0 {
			return "A larger CACHE gains nothing " + measured + "."
		}
		best := d.fastest()
		return fmt.Sprintf("The choice matters little: the fastest larger size, %s, measured %s. A larger CACHE gains at most %.0f%% %s, so that is the most that %s can cost you.",
			v.cache(d, best), change(d.Gains[best].Ratio, math.Round), most, measured, v.cache(d, 0))
	}

	g := d.Gains[d.Choice]
	text := fmt.Sprintf("%s throughput over %s %s. ", change(g.Ratio, math.Round), v.cache(d, 0), withInterval(g))
	switch {
	case d.Choice == len(d.points)-1:
		return text + "A larger CACHE may be faster still; to find out, add a larger size to --cache."
	case most <= 0:
		return text + "A larger CACHE gains nothing more."
	}

	return text + fmt.Sprintf("A larger CACHE gains at most another %.0f%%.", most)
}

// saving states the gain of a decision's i-th size as time, which users can compare with the time of their inserts. For
// the smallest size, it describes the fastest other one. It returns nothing if the run has measured inserts.
func (v *page) saving(d decision, i int) []fact {
	p, base := v.Points[d.points[0]], v.at(d.target, d.points[0])
	if i == 0 {
		i = d.fastest()
	}
	if p.Insert || base == nil || !(base.rate.median > 0) || !d.Gains[i].Bounded() {
		return nil
	}

	each := 1e6 * float64(p.Clients) / base.rate.median // microseconds
	saved := "no time"
	if ratio := d.Gains[i].Ratio; ratio > 1 {
		saved = "about " + digits(each-each/ratio) + " µs"
	}

	return []fact{{"Inserts", fmt.Sprintf("With %s, a client waits %s µs for each value, and %s saves it %s. "+
		"An insert spends most of its time on other work, so inserts gain less. To measure them, add --workload insert.",
		v.cache(d, 0), digits(each), v.cache(d, i), saved)}}
}

// bounds describes the sizes that an inconclusive decision leaves open. It returns "" if it has excluded none.
func (v *page) bounds(d decision) string {
	switch hasMost := d.AtMost < len(d.points)-1; {
	case d.AtLeast > 0 && hasMost:
		return v.cache(d, d.AtLeast) + " to " + cacheAxis.label(v.Points[d.points[d.AtMost]])
	case d.AtLeast > 0:
		return "at least " + v.cache(d, d.AtLeast)
	case hasMost:
		return "at most " + v.cache(d, d.AtMost)
	}

	return ""
}

// describeBounds gives the evidence for the result of bounds, and the costs of the smallest size that it allows.
func (v *page) describeBounds(d decision) []fact {
	text := v.describeDoubt(d)
	if d.AtMost < len(d.points)-1 {
		text += fmt.Sprintf(" A size above %s gains at most another %.0f%%.", v.cache(d, d.AtMost), 100*decide.MaxGain)
	}

	facts := []fact{{"Gain", text}}
	if d.AtLeast > 0 && v.at(d.target, d.points[d.AtLeast]) != nil {
		for _, f := range v.costs(d, d.AtLeast) {
			first, size := utf8.DecodeRuneInString(f.Value)
			facts = append(facts, fact{
				f.Name,
				"With " + v.cache(d, d.AtLeast) + ", " + string(unicode.ToLower(first)) + f.Value[size:],
			})
		}
	}

	return facts
}

// costs describes the values that a decision's i-th size loses and returns out of order.
func (v *page) costs(d decision, i int) []fact {
	c := v.at(d.target, d.points[i])
	p := v.Points[d.points[i]]
	lost := "No values are lost when a session closes."
	if p.Cache > 1 {
		lost = "Up to " + whole(float64(p.Cache-1)) + " each time a session closes or runs DISCARD ALL."
	}

	// Long sessions lose few values, so the loss is quoted from the workload that loses the most.
	var worst *cell
	for j := range v.cells {
		o := &v.cells[j]
		at := v.Points[o.point]
		if o.target == d.target && at.Cache == p.Cache && at.Every > 0 && o.lost > 0 &&
			(worst == nil || o.lost > worst.lost) {
			worst = o
		}
	}

	if worst != nil {
		lost += fmt.Sprintf(" With %s, %s of the sequence's values were lost.",
			sessionPhrase(v.Points[worst.point]), percent(worst.lost/(1000+worst.lost)))
	}
	if known(c.perKill) {
		lost += " A crash lost " + pluralOf(c.perKill, "value") + " on average."
	}

	order := "No value was returned out of order."
	switch {
	case c.outOfOrder > 0:
		order = percent(c.outOfOrder) + " of the values were returned out of order."
		if v.Points[d.points[0]].Cache == 1 && i > 0 {
			order += " If values must be in order, use CACHE 1."
		}
	case p.Cache > 1:
		order += " With several concurrent sessions, expect values out of order."
	}

	return []fact{{"Lost values", lost}, {"Ordering", order}}
}

// exceptions lists the other workloads that have a clear answer, if it differs from that of the main workload.
func (v *page) exceptions(main decision) []fact {
	var list []string
	for _, d := range v.decisions {
		if d.target != main.target || d.Choice == decide.Inconclusive {
			continue
		}
		if main.Choice == decide.Inconclusive || v.cache(d, d.Choice) != v.cache(main, main.Choice) {
			list = append(list, fmt.Sprintf("With %s, use %s.", v.workload(d), v.cache(d, d.Choice)))
		}
	}

	if len(list) == 0 {
		return nil
	}

	return []fact{{"Other loads", strings.Join(list, " ")}}
}

// describeDoubt explains an inconclusive result, and states what the measurements do show.
func (v *page) describeDoubt(d decision) string {
	best := d.fastest()
	rounds := 0
	for _, g := range d.Gains[1:] {
		rounds = max(rounds, g.Rounds)
	}

	g := d.Gains[best]
	if !g.Bounded() {
		return "Too few rounds for a confidence interval: " + whole(float64(rounds)) + " completed."
	}

	text := fmt.Sprintf("After %s, the gain of %s over %s is %s %s. ",
		phrase.GroupedCount(int64(g.Rounds), "round"), v.cache(d, best), v.cache(d, 0),
		change(g.Ratio, math.Round), withInterval(g))
	if d.TooSmall[0] {
		return text + "A size below " + v.cache(d, d.AtLeast) +
			" is clearly slower or gains little, but the measurements are too noisy to choose among the others."
	}

	return text + "The measurements are too noisy to show whether a larger CACHE is worthwhile, so keep " +
		v.cache(d, 0) + " for now."
}

func (v *page) nextStep(d decision) string {
	switch {
	case v.Interrupted:
		return "Run the benchmark again, and let it finish."
	case d.RoundsNeeded == 0 || d.RoundsNeeded > decide.LastCheckpoint:
		return "Stop other work on the client and server machines, or pass a longer --duration. More rounds alone will probably not help."
	}

	needed := v.Finished.Sub(v.Started).Minutes() * float64(d.RoundsNeeded) / float64(max(d.Gains[0].Rounds, 1))
	how := fmt.Sprintf("Pass --time-limit %.0fm, or stop other work on the machine.", max(1, math.Ceil(needed)))
	if slices.ContainsFunc(v.Command, func(arg string) bool { return strings.HasPrefix(arg, "--rounds") }) {
		how = "Omit --rounds, so that the benchmark measures until the answer is clear."
	}

	return fmt.Sprintf("About %s may be enough. %s", phrase.GroupedCount(int64(d.RoundsNeeded), "round"), how)
}
