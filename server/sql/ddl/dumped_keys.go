package ddl

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
	"seqd/server/sql/seqlabel"
)

// A dump announces the keys of a sequence in the sequence's comment, or in a label if it has no comments. See
// engine.DumpedKeys.

// takeDumpedKeys records the announcement at the end of a comment on a sequence, and returns the rest of the comment.
func (s *executor) takeDumpedKeys(oid engine.OID, comment string) (string, error) {
	rest, keys := keyext.CutAnnouncement(comment)
	if keys == (engine.DumpedKeys{}) {
		return comment, nil
	}
	return rest, s.Changes().SetDumpedKeys(oid, keys)
}

// labelDumpedKeys executes SECURITY LABEL FOR seqd_keys.
func (s *executor) labelDumpedKeys(l *parser.SecLabelStmt) error {
	seq, err := s.existing(l.Name, false)
	if err != nil {
		return err
	}

	text := ""
	if l.Label != nil {
		text = *l.Label
	}

	keys, ok := engine.ParseDumpedKeys(text)
	if !ok {
		return sqlstate.Errorf(sqlstate.InvalidName, "\"%s\" is not a valid security label",
			seqlabel.MaskSecrets(text)).
			WithHint("Only pg_dump writes labels for the provider %s. To set options, use the provider %s.",
				keyext.Name, labelProvider)
	}

	return s.Changes().SetDumpedKeys(seq.OID, keys)
}
