package session

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
)

// storedSettings applies the settings stored by ALTER ROLE and ALTER DATABASE when a session starts. In increasing
// order of precedence, these are the settings for all roles, for the database, for the role, and for the role in
// the database. An invalid setting causes only a warning.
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

func (s *state) storedSetting(p engine.Parameter, source string) error {
	switch strings.ToLower(p.Name) {
	case "role":
		if err := s.checkSetRole(p.Value); err != nil {
			return err
		}
	case "session_authorization":
		return nil // PostgreSQL also ignores a stored value of this setting.
	}
	return s.settings.SetStored(p.Name, p.Value, source)
}

// startSetting applies a setting from the client's startup message. As in PostgreSQL, session_authorization is
// validated but has no effect.
func (s *state) startSetting(p settings.Parameter) error {
	switch strings.ToLower(p.Name) {
	case "role":
		if err := s.checkSetRole(p.Value); err != nil {
			return err
		}
	case "session_authorization":
		return s.checkSessionAuthorization(p.Value)
	}
	return s.settings.SetBase(p.Name, p.Value)
}
