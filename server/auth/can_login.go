package auth

import (
	"os/user"
	"time"

	"seqd/protocol/loopback"
	"seqd/server/hba"
)

// CanLogIn reports whether the OS user that runs the server could log in as the named role under any of the rules. The
// second argument says whether the server has a Unix socket. The result is an estimate, and is used only to decide
// whether to print a warning.
func (a *Authenticator) CanLogIn(name string, socket bool) bool {
	role, ok := a.cfg.Roles.Role(name, time.Now())
	hasPassword := role.Verifier != "" && !role.Expired
	r := a.rules.Load()
	switch {
	case a.UsesDefaults():
		return socket || a.TrustsOwnerOverTCP() || hasPassword
	case r.hba == nil:
		return true
	case !ok || !role.CanLogin:
		return false
	}

	member := func(of string) bool { return a.cfg.Roles.Member(name, of) }
	for i := range r.hba.Rules {
		rule := &r.hba.Rules[i]
		if !rule.ForUser(name, member) || (rule.Type == hba.Local && !socket) {
			continue
		}

		method := rule.Method
		if a.cfg.RequirePassword && method == hba.Trust && rule.Type != hba.Local {
			method = hba.SCRAM
		}

		switch method {
		case hba.Trust, hba.Cert:
			return true
		case hba.SCRAM, hba.MD5, hba.Password:
			if hasPassword {
				return true
			}
		case hba.Peer:
			if peerAllows(rule.Map, name, r.ident, member) {
				return true
			}
		}
	}

	return false
}

// peerAllows reports whether the OS user that runs the server could log in as the given role with peer
// authentication. It assumes that root can become any OS user.
func peerAllows(mapName, role string, maps *hba.Mappings, member func(role string) bool) bool {
	self := loopback.Self()
	if ok, _ := maps.Allows(mapName, role, self.String(), member); ok || self != loopback.Root {
		return ok
	}
	_, err := user.Lookup(role)
	return mapName != "" || err == nil
}
