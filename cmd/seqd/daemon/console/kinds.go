package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"seqd/protocol/phrase"
	"seqd/raftfsm/hold"
)

// Kind says how a sequence chooses its values.
type Kind int

// Values of Kind. A Plain sequence can also have keys.
const (
	Plain Kind = iota
	TimeOrdered
	Shuffled
	PerKey  // The option keys=counters.
	Gapless // The option keys=gapless.
)

// kindName returns the name under which the manual describes the sequence's kind.
func (s *Sequence) kindName() string {
	switch {
	case s.Kind == TimeOrdered:
		return "time-ordered"
	case s.Kind == Shuffled:
		return "shuffled"
	case s.Kind == Gapless:
		return "gapless"
	case s.Kind == PerKey, s.Keys > 0:
		return "per key"
	}

	return "plain"
}

// requiresKey reports whether the option keys prevents all use of the sequence's own position.
func (s *Sequence) requiresKey() bool { return s.Kind == PerKey || s.Kind == Gapless }

// keysOnly reports whether the sequence is used with keys, and does not use its own position.
func (s *Sequence) keysOnly() bool {
	return s.requiresKey() || (s.Keys > 0 && s.Last == "" && !s.Ending)
}

// stopsClients reports whether the sequence is suspended for a kind of call that clients are known to make.
func (s *Sequence) stopsClients() bool {
	return s.Suspended != "" && (s.Keys > 0 || s.KeysInUse || s.requiresKey() || s.StopsAllCalls)
}

// keyExhausted reports whether a key of the sequence has no values left.
func (s *Sequence) keyExhausted() bool { return s.KeyLow && s.KeyLeft == 0 }

// failingCalls returns the words that restrict "calls" to those that the suspension of the sequence affects.
func (s *Sequence) failingCalls() string {
	if s.StopsAllCalls {
		return ""
	}
	return "that pass a key "
}

// describeKind fills in the parts of a row that depend on the sequence's kind.
func (v *sequenceRow) describeKind(s *Sequence) {
	v.Kind, v.KeysOnly = s.kindName(), s.keysOnly()
	switch {
	case s.Last == "":
	case s.Kind == Shuffled:
		v.Last = "position " + grouped(s.Last) // No client has received this number.
	case s.Keys > 0:
		v.Last = "counter without a key at " + grouped(s.Last) // A restore advances it even if it was never used.
	case s.Reserved:
		v.Last = "reserved up to " + grouped(s.Last)
	default:
		v.Last = "last value " + grouped(s.Last)
	}

	if s.Keys > 0 {
		parts := []string{counted(s.Keys, "key")}
		if s.Requests > 0 {
			parts = append(parts, counted(s.Requests, "request"))
		}
		v.Keys = strings.Join(append(parts, size(float64(s.KeyBytes))), " · ")
	}

	switch {
	case s.Suspended != "":
		v.Notice = "Suspended: nextval calls " + s.failingCalls() + "fail. " + s.Suspended
		v.NoticeState = warn
		if s.stopsClients() {
			v.NoticeState = bad
		}
	case s.keyExhausted():
		v.Notice = "A key is exhausted"
		v.NoticeState = bad
	case s.KeyLow:
		v.Notice = "Values left for one key: " + count(float64(s.KeyLeft))
		v.NoticeState = warn
	case s.Ahead > 0:
		v.Notice = long(s.Ahead) + " ahead of the clock"
		v.NoticeState = warn
	}
}

// counted formats a number with its noun: 1 key or 12,345 keys.
func counted(n int64, noun string) string {
	return count(float64(n)) + " " + phrase.Noun(n, noun)
}

// group collects the sequences that have the same problem, so that the summary needs only one entry for them.
type group struct {
	first *Sequence // The most affected sequence.
	size  int64
}

func (g *group) add(s *Sequence) {
	g.size++
	if g.first == nil ||
		cmp.Or(cmp.Compare(g.first.Ahead, s.Ahead), cmp.Compare(g.first.Keys, s.Keys), byName(s, g.first)) < 0 {
		g.first = s
	}
}

// says returns the subject of a sentence about the group, followed by the singular or the plural form of a verb.
func (g *group) says(singular, plural string) string {
	if g.size == 1 {
		return g.first.title() + " " + singular
	}
	return g.first.title() + " and " + counted(g.size-1, "other") + " " + plural
}

func (g *group) are() string { return g.says("is", "are") }

// keyProblems returns the summary's entries for sequences with a key that is exhausted or running low.
func keyProblems(d *Data) (all []problem) {
	var exhausted, low group
	for _, s := range d.Sequences {
		if s.keyExhausted() {
			exhausted.add(s)
		} else if s.KeyLow {
			low.add(s)
		}
	}

	add := func(g group, omitted int, state, key, effect string) {
		if g.size == 0 {
			return
		}

		g.size += int64(omitted)
		steps := "To find the key, query sequence_keys. "
		if g.size > 1 {
			steps = "To find the keys, query sequence_keys. The following applies to sequence " +
				visible(g.first.Name) + ". "
		}

		advice, sql := g.first.remedy()
		all = append(all, problem{
			state: state,
			says:  g.says("has", "each have") + key,
			more:  effect + steps + advice,
			sql:   sql,
		})
	}

	add(exhausted, d.Omitted.ExhaustedKeys, bad, " an exhausted key", "Calls of nextval with an exhausted key fail. ")
	add(low, d.Omitted.LowKeys, warn, " a key that is running low", "")
	return all
}

// holdProblems returns the summary's entry for a hold.
func holdProblems(d *Data) []problem {
	if !d.Hold {
		return nil
	}
	return []problem{newProblem(bad, "The cluster is on hold after a restore or a recovery",
		"New sequences are held too. To serve again, "+hold.Remedy+".")}
}

// kindProblems returns the summary's entries for sequences that are suspended or ahead of the clock.
func kindProblems(d *Data) (all []problem) {
	type suspension struct {
		stopsClients bool
		reason       string
	}

	var ahead group
	suspended := map[suspension]*group{}
	for _, s := range d.Sequences {
		switch {
		case s.Suspended != "":
			k := suspension{s.stopsClients(), s.Suspended}
			if suspended[k] == nil {
				suspended[k] = &group{}
			}
			suspended[k].add(s)
			suspended[k].size += s.SuspendedAlike
		case s.Ahead > 0:
			ahead.add(s)
		}
	}

	groups := slices.SortedFunc(maps.Values(suspended), func(a, b *group) int {
		return cmp.Or(cmp.Compare(b.first.concern(), a.first.concern()), byName(a.first, b.first))
	})
	for _, g := range groups {
		why := g.first.Suspended + " Query seqd.suspended_sequences in database " + visible(g.first.Database) +
			" for what to do."
		if g.first.stopsClients() {
			all = append(all, newProblem(
				bad,
				g.are()+" suspended",
				"Calls of nextval "+g.first.failingCalls()+"fail. "+why,
			))
		} else {
			all = append(all, newProblem(
				warn,
				g.are()+" suspended without keys",
				"Calls of nextval without a key work. "+why,
			))
		}
	}

	if ahead.size > 0 {
		ahead.size += int64(d.Omitted.Ahead)
		all = append(all, newProblem(warn, ahead.are()+" ahead of the clock",
			"Values are still unique, but encode a time up to "+long(ahead.first.Ahead)+
				" in the future. Check the clocks and recent setval calls."))
	}

	return all
}
