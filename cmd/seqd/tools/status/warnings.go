package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"seqd/raftfsm/peer"
)

// warnings returns each distinct warning of the members once, after the names of the members that report it.
func (v *View) warnings() (lines []string) {
	var texts []string
	names := map[string][]string{}
	for _, n := range v.Nodes {
		for _, text := range n.Warnings {
			if names[text] == nil {
				texts = append(texts, text)
			}
			names[text] = append(names[text], strconv.Quote(peer.NameOf(n.ID)))
		}
	}

	for _, text := range texts {
		slices.Sort(names[text])
		noun := "node"
		if len(names[text]) > 1 {
			noun = "nodes"
		}
		lines = append(lines, fmt.Sprintf("on %s %s, %s", noun, strings.Join(names[text], ", "), oneLine(text)))
	}

	return lines
}
