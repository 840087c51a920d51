package hba

import "net/netip"

// Conn describes a connection to be matched against the rules.
type Conn struct {
	Local          bool       // the connection uses a Unix socket
	Addr           netip.Addr // the client's IP address, unless Local is true
	TLS            bool
	User, Database string
	// Member reports whether the connecting user is the given role, or is a direct or indirect member of it. It
	// gives superusers no special treatment, and returns false if the role does not exist.
	Member func(role string) bool
	// Interfaces returns the addresses and prefix lengths of this machine's network interfaces.
	Interfaces func() []netip.Prefix
}

// Match returns the first rule that matches c, like PostgreSQL's check_hba. If no rule matches, it returns nil and
// the connection must be refused.
func (f *Rules) Match(c Conn) *Rule {
	c.Addr = c.Addr.Unmap().WithZone("")
	for i := range f.Rules {
		if r := &f.Rules[i]; r.matches(c) {
			return r
		}
	}

	return nil
}

// ForUser reports whether the rule applies to the named user. The address and database are ignored.
func (r *Rule) ForUser(name string, member func(role string) bool) bool {
	return r.matchesUser(Conn{User: name, Member: member})
}

func (r *Rule) matches(c Conn) bool {
	if (r.Type == Local) != c.Local {
		return false
	}

	switch r.Type {
	case HostSSL:
		if !c.TLS {
			return false
		}
	case HostNoSSL:
		if c.TLS {
			return false
		}
	case HostGSSEnc:
		return false
	}

	return (c.Local || r.Address.matches(c)) && r.matchesDatabase(c) && r.matchesUser(c)
}

func (a Address) matches(c Conn) bool {
	switch a.Keyword {
	case "all":
		return true

	case "samehost", "samenet":
		for _, p := range c.Interfaces() {
			m := mask(p.Addr(), p.Addr().BitLen())
			if a.Keyword == "samenet" {
				m = mask(p.Addr(), p.Bits())
			}
			if equalUnder(c.Addr, p.Addr(), m) {
				return true
			}
		}

		return false
	}

	return equalUnder(c.Addr, a.IP.WithZone(""), a.Mask)
}

// equalUnder reports whether a and b are equal in the bits that are set in mask. The mask does not have to be a
// contiguous prefix.
func equalUnder(a, b, mask netip.Addr) bool {
	x := a.AsSlice()
	y := b.AsSlice()
	m := mask.AsSlice()
	if len(x) != len(y) || len(x) != len(m) {
		return false
	}

	for i := range x {
		if (x[i]^y[i])&m[i] != 0 {
			return false
		}
	}

	return true
}

func (r *Rule) matchesDatabase(c Conn) bool {
	for _, t := range r.Databases {
		switch {
		case t.keyword("all"):
			return true
		case t.keyword("sameuser"):
			if c.Database == c.User {
				return true
			}
		case t.keyword("samerole"), t.keyword("samegroup"):
			if c.Member(c.Database) {
				return true
			}
		case t.keyword("replication"): // never matches, because package wire refuses replication connections
		case t.matchesName(c.Database):
			return true
		}
	}

	return false
}

func (r *Rule) matchesUser(c Conn) bool {
	for _, t := range r.Users {
		if t.matchesRole(c.User, c.Member) {
			return true
		}
	}
	return false
}
