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
	"For a gain between these limits, either size is acceptable. "+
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
	Statement             string // The SQL that applies the verdict; empty if that is inconclusive.
}

// advice returns the recommendation for each target.
func (v *page) advice() []advice {
	var list []advice
	main := v.mainDecisions()
	for i, t := range v.Targets {
		a := advice{Target: t.Name, What: describeTarget(t), Verdict: "Inconclusive", Inconclusive: true}
		switch {
		case len(main) > 0 && (t.Problem == "" || main[i].certainty == decided):
			d := main[i]
			a.Verdict = v.headline(d)
			a.Inconclusive = d.certainty < narrowed
			a.Facts = slices.Concat(v.otherRuns(d), v.explain(d), v.exceptions(d))
			if !a.Inconclusive {
				a.Statement = "ALTER SEQUENCE your_sequence " + v.cache(d, d.size) + ";"
			}
		case t.Problem != "":
			a.Facts = []fact{
				{"Reason", "The target could not be measured completely."},
				{"Next step", "Fix the reported error, and run the benchmark again."},
			}
		default:
			a.Facts = []fact{
				{"Reason", "The run does not compare CACHE sizes."},
				{"Next step", "To get a recommendation, pass --cache 1,10,100."},
			}
		}

		a.Facts = append(a.Facts, v.measuredNode(t)...)
		list = append(list, a)
	}

	return list
}

// measuredNode says which node of a seqd cluster a target is. It adds that the other role needs its own measurement,
// unless the run has one.
func (v *page) measuredNode(t result.Target) []fact {
	if t.Kind != "seqd" || t.Role == "" {
		return nil
	}

	text := fmt.Sprintf("This is the answer for %s (%s).", t.DSN, t.Role)
	hasRole := func(role string) bool {
		return slices.ContainsFunc(v.Targets, func(other result.Target) bool {
			return other.Role == role && other.Problem == ""
		})
	}
	switch {
	case t.Role == "leader" && !hasRole("follower"):
		text += " A follower needs its own answer, because it asks the leader for each refill, so its clients gain more from a CACHE. " +
			"To measure one, connect to it, or list all nodes with target_session_attrs=standby."
	case t.Role == "follower" && !hasRole("leader"):
		text += " The leader needs its own answer, because its clients gain less from a CACHE. " +
			"To measure it, list all nodes with target_session_attrs=primary."
	}

	return []fact{{"Node", text}}
}

// explain returns the evidence for a decision's verdict, and its costs or the next step.
func (v *page) explain(d decision) []fact {
	switch d.certainty {
	case decided:
		return slices.Concat([]fact{{"Gain", v.describeGain(d)}}, v.saving(d), v.costs(d))
	case narrowed:
		return slices.Concat(v.describeBounds(d), v.saving(d), []fact{{"To narrow it", v.nextStep(d)}})
	}

	return []fact{{"Reason", v.describeDoubt(d)}, {"Next step", v.nextStep(d)}}
}

// otherRuns explains why another run may have a different verdict. It returns nothing if the measurements exclude that.
func (v *page) otherRuns(d decision) []fact {
	others := v.alternatives(d)
	if others == "" || d.certainty == noEvidence {
		return nil
	}

	return []fact{{"Other runs", fmt.Sprintf("The measurements do not rule out a gain of %s to %s between two sizes. In that range, either size is acceptable, so another run may recommend %s.",
		percent(decide.MinGain), percent(decide.MaxGain), others)}}
}

// alternatives names the plausible sizes outside a decision's verdict, such as "CACHE 10 or 100", or returns "".
func (v *page) alternatives(d decision) string {
	var sizes []string
	for _, i := range d.Plausible {
		if !d.includes(i) {
			sizes = append(sizes, cacheAxis.label(v.Points[d.points[i]]))
		}
	}

	switch len(sizes) {
	case 0:
		return ""
	case 1:
		return "CACHE " + sizes[0]
	}

	last := len(sizes) - 1
	return "CACHE " + strings.Join(sizes[:last], ", ") + " or " + sizes[last]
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
	if d.size == 0 {
		measured := fmt.Sprintf("(%.0f%% confidence, measured up to %s)",
			100*decide.Confidence, v.cache(d, len(d.points)-1))
		if most <= 0 {
			return "A larger CACHE gains nothing " + measured + "."
		}
		best := d.fastest()
		return fmt.Sprintf("The choice matters little: the fastest larger size, %s, measured %s. A larger CACHE gains at most %.0f%% %s, so that is the most that %s can cost you.",
			v.cache(d, best), change(d.Gains[best].Ratio, math.Round), most, measured, v.cache(d, 0))
	}

	g := d.Gains[d.size]
	text := fmt.Sprintf("%s throughput over %s %s. ", change(g.Ratio, math.Round), v.cache(d, 0), withInterval(g))
	switch {
	case d.size == len(d.points)-1:
		return text + "A larger CACHE may be faster still; to find out, add a larger size to --cache."
	case most <= 0:
		return text + "A larger CACHE gains nothing more."
	}

	return text + fmt.Sprintf("A larger CACHE gains at most another %.0f%%.", most)
}

// saving states the gain of the recommended size as time, which users can compare with the time of their inserts. For
// the smallest size, it describes the fastest other one. It returns nothing if the run has measured inserts.
func (v *page) saving(d decision) []fact {
	p, base := v.Points[d.points[0]], v.cellAt(d.target, d.points[0])
	i := d.size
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

// describeBounds gives the evidence for a narrowed verdict, and the costs of the smallest size that it allows.
func (v *page) describeBounds(d decision) []fact {
	facts := []fact{{"Gain", v.describeDoubt(d)}}
	if v.cellAt(d.target, d.points[d.size]) != nil {
		for _, f := range v.costs(d) {
			first, size := utf8.DecodeRuneInString(f.Value)
			facts = append(facts, fact{
				f.Name,
				"With " + v.cache(d, d.size) + ", " + string(unicode.ToLower(first)) + f.Value[size:],
			})
		}
	}

	return facts
}

// costs describes the values that the recommended size loses and returns out of order.
func (v *page) costs(d decision) []fact {
	c := v.cellAt(d.target, d.points[d.size])
	p := v.Points[d.points[d.size]]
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
		lost += fmt.Sprintf(" With %s, %s of the sequence's values are lost.",
			sessionPhrase(v.Points[worst.point]), percent(worst.lost/(1000+worst.lost)))
	}
	if known(c.perKill) {
		lost += " A crash lost " + pluralOf(c.perKill, "value") + " on average."
	}

	order := "No value was returned out of order."
	switch {
	case c.outOfOrder > 0:
		order = percent(c.outOfOrder) + " of the values were returned out of order."
		if v.Points[d.points[0]].Cache == 1 && d.size > 0 {
			order += " Only CACHE 1 guarantees their order."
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
		same := main.certainty == decided && v.cache(d, d.size) == v.cache(main, main.size)
		if d.target != main.target || d.certainty != decided || same {
			continue
		}

		text := fmt.Sprintf("With %s, use %s", v.workload(d), v.cache(d, d.size))
		if others := v.alternatives(d); others != "" {
			text += " (" + others + " may also be acceptable)"
		}
		list = append(list, text+".")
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
	if d.certainty == noisy {
		return text + "The measurements are too noisy to show whether a larger CACHE is worthwhile."
	}

	if own := d.Gains[d.size]; d.size != best && own.Bounded() {
		text += fmt.Sprintf("The gain of %s is %s (%s). ", v.cache(d, d.size), change(own.Ratio, math.Round), span(own))
	}

	text += fmt.Sprintf("A larger size is more than %s faster than %s, but the measurements are too noisy to choose one.",
		percent(decide.MinGain), v.cache(d, 0))
	if d.limit < len(d.points)-1 {
		text += fmt.Sprintf(" A size above %s gains at most another %.0f%%.", v.cache(d, d.limit), 100*decide.MaxGain)
	}

	return text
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
