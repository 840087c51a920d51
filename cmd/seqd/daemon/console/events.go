package console

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"seqd/raftfsm/hold"
)

// field is an attribute of a log message.
type field struct{ key, value string }

// headlines has a sentence for each common log message. A key in braces stands for the value of that field.
var headlines = map[string]string{
	"node is unreachable":     "node {node} at {address} is unreachable",
	"node is reachable again": "node {node} at {address} is reachable again after {after}",
	"leader lost":             "the leader {previous_leader} at {address} was lost",
	"leader handed over":      "the leader {previous_leader} at {address} handed over in a planned transfer",
	"leader elected":          "node {node} at {address} was elected leader after {after}",
	"serving as leader":       "this node is serving as the leader of term {term}",
	"stepping down as leader": "this node is stepping down as the leader of term {term}",
	"failover completed":      "this node has taken over from the leader {previous_leader} at {address}",
	hold.ActiveMessage:        "the cluster was put on hold after a restore or a recovery",
	"cluster unavailable":     "this node cannot serve clients",
	"cluster available again": "this node can serve clients again after {after}",
	"replicas match":          "this node has the same data as node {node}, as of Raft log entry {index}",
	"member address changed":  "node {node} has moved from {old_address} to {new_address}",
	"no longer waiting":       "this node has finished waiting for its cluster after {waited}",

	"sequence is exhausted":                "sequence {sequence} in database {database} is exhausted",
	"sequence is nearly exhausted":         "sequence {sequence} in database {database} is nearly exhausted",
	"key is exhausted or nearly exhausted": "a key of sequence {sequence} in database {database} is exhausted or nearly exhausted",
}

// phrases has the sentence for a field that the headline does not use. Empty braces stand for the value. A field with
// an empty phrase is omitted, because only the server log needs it.
var phrases = map[string]string{
	"reason": "{}", "effect": "{}", "hint": "{}", "remedy": "{}",
	"code": "", "remedy_sql": "", "apply_wait": "", "previous_lease_wait": "", "own_lease_wait": "",

	"last_contact":      "it last responded {} earlier",
	"error":             "the error was: {}",
	"used":              "the usage is {}",
	"values_left":       "the number of values left is {}",
	"exhausted_at":      "it will be exhausted on {}",
	"estimated_skipped": "the estimated number of skipped values is {}",
	"sequences":         "the number of affected sequences is {}",
	"largest_gap":       "the largest gap is in sequence {}",
	"keys":              "the number of affected keys is {}",
	"values":            "the number of values is {}",
	"exhausted":         "the number of exhausted sequences is {}",
	"ahead_seconds":     "the difference is {} s",
	"from":              "it came from {}",
	"to":                "the target was {}",
	"times":             "the number of occurrences is {}",
	"took":              "this took {}",
	"waited":            "the node has waited {}",
	"lasts":             "it lasts {}",
	"offline":           "the offline period is {}",
	"addresses":         "the addresses are {}",
	"limits":            "the limits add up to {}",
	"available":         "the available memory is {}",
	"bytes":             "the size is {} bytes",
	"old_bytes":         "the size was {} bytes",
	"new_bytes":         "the size is now {} bytes",
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// describe turns a log message into a sentence, and its remaining fields into further sentences. A message without a
// headline, or without a value that its headline needs, is its own sentence.
func describe(message string, fields []field) (text, details string) {
	rest := slices.Clone(fields)
	complete := true
	text = placeholder.ReplaceAllStringFunc(headlines[message], func(key string) string {
		i := slices.IndexFunc(rest, func(f field) bool { return "{"+f.key+"}" == key && f.value != "" })
		if i < 0 {
			complete = false
			return ""
		}
		value := rest[i].value
		rest = slices.Delete(rest, i, i+1)
		return value
	})

	if !complete {
		text = ""
		rest = fields
	}

	var more []string
	for _, f := range rest {
		phrase, known := phrases[f.key]
		if !known {
			phrase = "the " + strings.ReplaceAll(f.key, "_", " ") + " is {}"
		}
		if phrase != "" && f.value != "" {
			more = append(more, sentence(strings.Replace(phrase, "{}", f.value, 1)))
		}
	}

	return sentence(cmp.Or(text, message)), strings.Join(more, " ")
}

// sentence capitalizes a text and ends it with a period.
func sentence(words string) string {
	if words == "" {
		return ""
	}

	first, n := utf8.DecodeRuneInString(words)
	if !strings.HasPrefix(words, "seqd") { // The program's name is always lowercase.
		first = unicode.ToUpper(first)
	}

	return string(first) + strings.TrimSuffix(words[n:], ".") + "."
}
