package identity

import (
	"iter"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
)

// storedFor iterates over the settings that ALTER ROLE and ALTER DATABASE have stored for a role, each with its source
// in pg_settings. In increasing order of precedence, these are the settings for all roles, for the database, for the
// role, and for the role in the database.
func (id *Identity) storedFor(role engine.OID) iter.Seq2[engine.Parameter, string] {
	return func(yield func(engine.Parameter, string) bool) {
		for _, of := range []struct {
			database, role engine.OID
			source         string
		}{
			{0, 0, "global"}, {id.database, 0, "database"}, {0, role, "user"}, {id.database, role, "database user"},
		} {
			stored, ok := id.catalogs.Catalog().Setting(of.database, of.role)
			if !ok {
				continue
			}

			for _, p := range stored.Config {
				if !yield(p, of.source) {
					return
				}
			}
		}
	}
}

// ApplyStoredSettings applies the login role's stored settings when a session starts. It returns a warning for each
// invalid setting.
func (id *Identity) ApplyStoredSettings() (warnings []*sqlstate.Error) {
	for p, source := range id.storedFor(id.login.OID) {
		if err := id.applyStored(p, source); err != nil {
			w := *sqlstate.From(err)
			w.Severity = sqlstate.SeverityWarning
			warnings = append(warnings, &w)
		}
	}

	return warnings
}

func (id *Identity) applyStored(p engine.Parameter, source string) error {
	switch strings.ToLower(p.Name) {
	case "role":
		if err := id.checkSetRole(p.Value); err != nil {
			return err
		}
	case "session_authorization":
		return nil // PostgreSQL also ignores a stored value of this setting.
	}

	return id.settings.SetStored(p.Name, p.Value, source)
}

// ApplyStartupSetting applies a setting from the client's startup message. As in PostgreSQL, session_authorization is
// validated but has no effect.
func (id *Identity) ApplyStartupSetting(p settings.Parameter) error {
	switch strings.ToLower(p.Name) {
	case "role":
		if err := id.checkSetRole(p.Value); err != nil {
			return err
		}
	case "session_authorization":
		return id.checkSessionAuthorization(p.Value)
	}

	return id.settings.SetBase(p.Name, p.Value)
}

// Isolate replaces the session's settings by those that a role gets at login, and hides the temporary schema from the
// search path, until restore is called. Code whose results all sessions share runs this way.
func (id *Identity) Isolate(role engine.OID) (restore func()) {
	restoreSettings := id.settings.Isolate(func(yield func(name, value string) bool) {
		for p := range id.storedFor(role) {
			if !yield(p.Name, p.Value) {
				return
			}
		}
	})

	id.path = nil
	return func() {
		restoreSettings()
		id.path = nil
	}
}
