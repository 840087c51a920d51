package session

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
)

// storedSettings puts the stored settings into force when a session begins: those for all, for the
// database, for the role, and for the role in the database. The later ones take precedence. A
// setting that is refused only gives a warning.
func (s *Session) storedSettings() {
	for _, of := range []struct {
		database, role engine.OID
		source         string
	}{
		{0, 0, "global"}, {s.database, 0, "database"}, {0, s.user.OID, "user"}, {s.database, s.user.OID, "database user"},
	} {
		stored, ok := s.catalog().Setting(of.database, of.role)
		if !ok {
			continue
		}
		for _, p := range stored.Config {
			if err := s.storedSetting(p, of.source); err != nil {
				w := *sqlstate.From(err)
				w.Severity = sqlstate.SeverityWarning
				s.greeting.warnings = append(s.greeting.warnings, &w)
			}
		}
	}
}

func (s *view) storedSetting(p engine.Parameter, source string) error {
	switch strings.ToLower(p.Name) {
	case "role":
		if err := s.mayBecome(p.Value); err != nil {
			return err
		}
	case "session_authorization":
		return nil // PostgreSQL ignores it, too
	}
	return s.settings.SetStored(p.Name, p.Value, source)
}

// startSetting puts a setting into force that the client has sent with its start-up message. Like
// PostgreSQL it checks a session_authorization, and does not obey it.
func (s *view) startSetting(p settings.Parameter) error {
	switch strings.ToLower(p.Name) {
	case "role":
		if err := s.mayBecome(p.Value); err != nil {
			return err
		}
	case "session_authorization":
		return s.mayStandFor(p.Value)
	}
	return s.settings.SetBase(p.Name, p.Value)
}
