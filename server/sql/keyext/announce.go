package keyext

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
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

// A dump without a schema has no comments. A sequence whose keys are suspended or have an offset therefore also gets a
// last row in sequence_keys, whose key is the announcement. PostgreSQL loads it as an unused key.

// AnnouncedByKey returns the announcement that a key stands for, or zero keys if it is an ordinary key.
func AnnouncedByKey(key string) engine.DumpedKeys {
	if words, found := strings.CutPrefix(key, announcementPrefix); found {
		if keys, ok := engine.ParseDumpedKeys(words); ok {
			return keys
		}
	}
	return engine.DumpedKeys{}
}

// CheckNotReserved rejects a key that a dump would mistake for an announcement.
func CheckNotReserved(key string) error {
	if AnnouncedByKey(key) == (engine.DumpedKeys{}) {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "key \"%s\" is reserved for dumps", key).
		WithHint("Use a key that does not begin with \"%s\".", announcementPrefix)
}
