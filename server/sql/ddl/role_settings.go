package ddl

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/dumprules"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// setOfRole executes ALTER ROLE … SET and ALTER ROLE … RESET.
func (s *executor) setOfRole(a *parser.AlterRoleSetStmt) (string, error) {
	const tag = "ALTER ROLE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	var of engine.Setting
	if a.Role != nil {
		if strings.HasPrefix(a.Role.Name, "pg_") {
			return "", reservedRole(a.Role.Name).WithDetail("Cannot alter reserved roles.")
		}

		role, err := s.role(*a.Role)
		if err != nil {
			return "", err
		}

		me := s.CurrentRole()
		switch {
		case me.Superuser:
		case role.Superuser:
			return "", namespace.Denied("must be superuser to alter superusers")
		case !me.CreateRole && role.OID != me.OID:
			return "", namespace.Denied("permission denied")
		}

		of.Role = role.OID
	}

	if a.Database != "" {
		db, err := s.existingDatabase(a.Database)
		if err != nil {
			return "", err
		}

		if a.Role == nil {
			if err := s.mustOwn(db.Owner, "database", db.Name); err != nil {
				return "", err
			}
		}

		of.Database = db.OID
	}

	if a.Role == nil && a.Database == "" && !s.CurrentRole().Superuser {
		return "", namespace.Denied("must be superuser to alter settings globally")
	}

	return tag, s.storeSetting(of, a.Set)
}

// setOfDatabase executes ALTER DATABASE … SET and ALTER DATABASE … RESET.
func (s *executor) setOfDatabase(a *parser.AlterDatabaseSetStmt) (string, error) {
	const tag = "ALTER DATABASE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	db, err := s.existingDatabase(a.Name)
	if err != nil {
		return "", err
	}
	if err := s.mustOwn(db.Owner, "database", db.Name); err != nil {
		return "", err
	}

	return tag, s.storeSetting(engine.Setting{Database: db.OID}, a.Set)
}

// storeSetting changes the settings that a role, a database or both have stored for new sessions. The argument of
// identifies the role and the database.
func (s *executor) storeSetting(of engine.Setting, v *parser.VariableSetStmt) error {
	if warning := dumprules.IgnoredSetting(v.Name); warning != nil {
		s.Notice(warning)
		return nil
	}
	if old, ok := s.Catalog().Setting(of.Database, of.Role); ok {
		of = *old
		of.Config = slices.Clone(old.Config)
	}

	if v.All {
		of.Config = slices.DeleteFunc(of.Config, func(p engine.Parameter) bool {
			_, err := s.StorableSetting(p.Name, "", false)
			return err == nil // RESET ALL keeps the settings that this role cannot change.
		})
		return s.putSetting(&of)
	}

	var value string
	var err error
	switch {
	case v.Modes != nil || v.Name == "TRANSACTION" || v.Name == "SESSION CHARACTERISTICS" ||
		v.Name == "TRANSACTION SNAPSHOT":
		return sqlstate.New(sqlstate.FeatureNotSupported,
			"seqd does not support SET TRANSACTION in role or database settings").
			WithHint("Set default_transaction_isolation, default_transaction_read_only or default_transaction_deferrable instead.")
	case v.Default:
	case v.FromCurrent:
		_, value, err = s.ShowSetting(v.Name)
	default:
		value, err = s.FlattenSetArgs(v)
	}

	if err != nil {
		return err
	}

	name, err := s.StorableSetting(v.Name, value, !v.Default)
	if err != nil {
		return err
	}
	if !v.Default && s.IsMisspelledSetting(name) {
		s.Notice(sqlstate.Warningf(sqlstate.Warning,
			"seqd has no setting \"%s\"; the value is stored but has no effect", name).
			WithHint("pg_settings lists the available settings."))
	}

	i := slices.IndexFunc(of.Config, func(p engine.Parameter) bool { return strings.EqualFold(p.Name, name) })
	switch {
	case v.Default && i < 0:
	case v.Default:
		of.Config = slices.Delete(of.Config, i, i+1)
	case i < 0:
		of.Config = append(of.Config, engine.Parameter{Name: name, Value: value})
	default:
		of.Config[i].Value = value
	}

	return s.putSetting(&of)
}

func (s *executor) putSetting(of *engine.Setting) error {
	switch {
	case len(of.Config) > 0:
		return s.Changes().Put(of)
	case of.Version != 0:
		return s.Changes().Drop(of)
	}

	return nil
}
