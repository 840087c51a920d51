package identity

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
	"seqd/server/sql/namespace"
)

// roles caches the session user and the current user. The cache is valid until a setting or the catalog changes.
// See resolveRoles.
type roles struct {
	version uint64 // Version of the settings that the cache was built from.
	catalog *engine.Catalog
	// The session user (SET SESSION AUTHORIZATION) and the current user (SET ROLE).
	session, current *engine.Role
	// The value of is_superuser. As in PostgreSQL, a later ALTER ROLE does not update it.
	super bool
	// oids maps the role names used in settings to OIDs, so that the settings remain valid if a role is renamed.
	oids map[string]engine.OID
}

// resolveRoles returns the session's roles. If a setting or the catalog has changed, it looks them up again and
// updates is_superuser.
func (id *Identity) resolveRoles() *roles {
	w, c := &id.roles, id.catalogs.Catalog()
	if w.version == id.settings.Version() && w.catalog == c && w.current != nil {
		return w
	}

	find := func(setting string, otherwise *engine.Role) *engine.Role {
		name, _ := id.settings.Get(setting)
		if r, ok := c.RoleByOID(w.oids[name]); ok && name != "none" {
			return r
		}
		return otherwise
	}

	login, ok := c.RoleByOID(id.login.OID)
	if !ok {
		// Another session has dropped the role. This session keeps the name but has no privileges.
		login = &engine.Role{OID: id.login.OID, Name: id.login.Name, ConnectionLimit: -1}
	}

	session := login
	if name, _ := id.settings.Get("session_authorization"); name != id.login.Name {
		session = find("session_authorization", login)
	}

	current := find("role", session)
	if w.current == nil || w.current.OID != current.OID {
		w.super = current.Superuser
	}

	w.session = session
	w.current = current
	if id.settings.Bool("is_superuser") != w.super {
		id.settings.SetInternal("is_superuser", settings.OnOff(w.super))
	}

	w.version = id.settings.Version()
	w.catalog = c
	return w
}

// CurrentRole returns the role that is used for privilege checks (current_user).
func (id *Identity) CurrentRole() *engine.Role {
	if id.acting != nil {
		return id.acting
	}
	return id.OuterRole()
}

// OuterRole returns the role that is current outside of SECURITY DEFINER functions. It ignores SetActing.
func (id *Identity) OuterRole() *engine.Role { return id.resolveRoles().current }

// SessionRole returns the session user, which is the login role unless SET SESSION AUTHORIZATION has changed it.
func (id *Identity) SessionRole() *engine.Role { return id.resolveRoles().session }

// UpdateSuperuser brings the setting is_superuser up to date. Call it before using the settings in a way that depends
// on that one.
func (id *Identity) UpdateSuperuser() { id.resolveRoles() }

// SetActing makes a role the current role regardless of the settings, as a SECURITY DEFINER function does. A nil role
// ends that. SetActing returns the argument that restores the previous state.
func (id *Identity) SetActing(role *engine.Role) (previous *engine.Role) {
	previous = id.acting
	id.acting = role
	switch {
	case role == nil:
		id.settings.Acting = settings.NotActing
	case role.Superuser:
		id.settings.Acting = settings.ActingAsSuperuser
	default:
		id.settings.Acting = settings.ActingAsUser
	}

	return previous
}

// Acting reports whether SetActing has chosen the current role.
func (id *Identity) Acting() bool { return id.acting != nil }

// SetRole executes SET ROLE.
func (id *Identity) SetRole(value string, local bool) (string, error) {
	if err := id.checkSetRole(value); err != nil {
		return "", err
	}
	return id.settings.Assign("role", value, local)
}

// SetSessionAuthorization executes SET SESSION AUTHORIZATION.
func (id *Identity) SetSessionAuthorization(value string, local bool) (string, error) {
	if err := id.checkSessionAuthorization(value); err != nil {
		return "", err
	}
	if _, err := id.settings.Assign("session_authorization", value, local); err != nil {
		return "", err
	}
	if _, err := id.settings.Assign("role", "none", local); err != nil {
		return "", err
	}

	return value, nil
}

// ResetSessionAuthorization executes RESET SESSION AUTHORIZATION, which switches back to the login role.
func (id *Identity) ResetSessionAuthorization(local bool) error {
	if err := id.settings.Reset("session_authorization", local); err != nil {
		return err
	}
	_, err := id.settings.Assign("role", "none", local)
	return err
}

// checkSessionAuthorization checks that SET SESSION AUTHORIZATION may switch to the named role. Switching to a
// different role requires having logged in as a superuser. On success, it records the role's OID.
func (id *Identity) checkSessionAuthorization(role string) error {
	r, ok := id.catalogs.Catalog().Role(role)
	if !ok {
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, "role \"%s\" does not exist", role)
	}
	if r.OID != id.login.OID && !id.login.Superuser {
		return namespace.Denied("permission denied to set session authorization \"%s\"", role)
	}

	id.rememberRole(r)
	return nil
}

// checkSetRole checks that SET ROLE may switch to the named role. The session user must be a member of that role,
// with the SET option. On success, it records the role's OID.
func (id *Identity) checkSetRole(role string) error {
	if role == "none" {
		return nil
	}

	r, ok := id.catalogs.Catalog().Role(role)
	if !ok {
		return sqlstate.Errorf(sqlstate.InvalidParameterValue, "role \"%s\" does not exist", role)
	}
	if !id.Authority().CanSetRole(id.SessionRole().OID, r.OID) {
		return namespace.Denied("permission denied to set role \"%s\"", role)
	}

	id.rememberRole(r)
	return nil
}

// rememberRole records the OID of a role that a setting refers to by name.
func (id *Identity) rememberRole(r *engine.Role) {
	if id.roles.oids == nil {
		id.roles.oids = map[string]engine.OID{}
	}
	id.roles.oids[r.Name] = r.OID
}
