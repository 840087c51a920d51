package keyext

import (
	"strings"

	"seqd/engine"
)

// announcementPrefix begins the last line of a dumped comment, which describes the keys of the sequence. A comment
// carries that line because pg_dump writes it wherever it writes the sequence, and because PostgreSQL accepts it.
const announcementPrefix = Name + ": "

// Announce returns the comment that a dump has for a sequence with keys. The sequence's own comment may be empty.
func Announce(comment string, keys engine.DumpedKeys) string {
	if comment != "" {
		comment += "\n"
	}
	return comment + announcementPrefix + keys.String()
}

// CutAnnouncement is the inverse of Announce. It returns zero keys if the text has no announcement.
func CutAnnouncement(text string) (comment string, keys engine.DumpedKeys) {
	last := strings.LastIndexByte(text, '\n')
	words, found := strings.CutPrefix(text[last+1:], announcementPrefix)
	if !found {
		return text, keys
	}
	if keys, ok := engine.ParseDumpedKeys(words); ok {
		return text[:max(last, 0)], keys
	}
	return text, engine.DumpedKeys{}
}
