package namespace

import (
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// inputACLItem is the input function of aclitem. It returns the item in its canonical text form.
func inputACLItem(s Session, text string) (value, error) {
	item, err := ParseACLItem(s, text)
	if err != nil {
		return value{}, err
	}
	return pgtypes.NewText(FormatACLItem(s, item)), nil
}

func badACLItem(format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InvalidTextRepresentation, format, args...)
}

// ParseACLItem parses an aclitem of the form [group|user] grantee=privileges/grantor (aclparse).
func ParseACLItem(s Session, text string) (item acl.Item, err error) {
	grantee, rest, err := aclName(text)
	if err != nil {
		return item, err
	}

	if rest == "" || rest[0] != '=' { // The first word was a keyword.
		if grantee != "group" && grantee != "user" {
			return item, badACLItem(`unrecognized key word: "%s"`, grantee).
				WithHint(`ACL key word must be "group" or "user".`)
		}
		if grantee, rest, err = aclName(rest); err != nil {
			return item, err
		}
		if grantee == "" {
			return item, badACLItem("missing name").WithHint(`A name must follow the "group" or "user" key word.`)
		}
	}

	if rest == "" || rest[0] != '=' {
		return item, badACLItem(`missing "=" sign`)
	}
	if rest, err = aclModes(rest[1:], &item); err != nil {
		return item, err
	}

	if grantee != "" {
		if item.Grantee, err = aclRole(s, grantee); err != nil {
			return item, err
		}
	}

	if rest, err = aclGrantor(s, rest, &item); err != nil {
		return item, err
	}
	if strings.TrimLeft(rest, aclSpace) != "" {
		return item, badACLItem("extra garbage at the end of the ACL specification")
	}

	return item, nil
}

// aclModes parses the privilege letters of an aclitem.
func aclModes(s string, item *acl.Item) (rest string, err error) {
	var last acl.Privileges
	for ; s != "" && s[0] != '/' && (s[0] == '*' || (s[0]|0x20 >= 'a' && s[0]|0x20 <= 'z')); s = s[1:] {
		if s[0] == '*' {
			item.Option |= last
			continue
		}

		p, ok := acl.ParseLetter(s[0])
		if s[0] == 'R' {
			p, ok = acl.None, true // RULE is an obsolete privilege.
		}
		if !ok {
			return s, badACLItem(`invalid mode character: must be one of "%s"`, "arwdDxtXUCTcsA")
		}

		item.Granted |= p
		last = p
	}

	return s, nil
}

// aclGrantor parses the grantor, which follows the slash. If there is no slash, the grantor is the bootstrap superuser.
func aclGrantor(s Session, text string, item *acl.Item) (rest string, err error) {
	if text == "" || text[0] != '/' {
		item.Grantor = engine.BootstrapSuperuser
		s.Notice(sqlstate.Warningf(sqlstate.InvalidGrantor, "defaulting grantor to user ID %d",
			engine.BootstrapSuperuser))
		return text, nil
	}

	name, rest, err := aclName(text[1:])
	if err != nil {
		return rest, err
	}
	if name == "" {
		return rest, badACLItem(`a name must follow the "/" sign`)
	}

	item.Grantor, err = aclRole(s, name)
	return rest, err
}

// aclSpace lists the characters that C's isspace treats as white space.
const aclSpace = " \t\n\v\f\r"

// aclName parses a role name or a keyword, which may be quoted and surrounded by white space (PostgreSQL's getid).
func aclName(s string) (name, rest string, err error) {
	s = strings.TrimLeft(s, aclSpace)
	var b strings.Builder
	quoted := false
	i := 0
	for ; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '"' && quoted && i+1 < len(s) && s[i+1] == '"':
			i++
		case c == '"':
			quoted = !quoted
			continue
		case !quoted && !(c == '_' || (c >= '0' && c <= '9') || (c|0x20 >= 'a' && c|0x20 <= 'z') || c >= 0x80):
			return b.String(), strings.TrimLeft(s[i:], aclSpace), nil
		}

		if b.Len() >= 63 {
			return "", "", sqlstate.New(sqlstate.NameTooLong, "identifier too long").
				WithDetail("Identifier must be less than 64 characters.")
		}

		b.WriteByte(c)
	}

	return b.String(), "", nil
}

func aclRole(s Session, name string) (engine.OID, error) {
	if oid, ok := Role(s, name); ok {
		return oid, nil
	}
	if v, err := pgtypes.ParseText(pgtypes.Oid, name); err == nil { // A dropped role appears as its OID.
		return engine.OID(v.OID()), nil
	}

	return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `role "%s" does not exist`, name)
}

// FormatACLItem returns the text representation of an aclitem.
func FormatACLItem(s Session, item acl.Item) string {
	return item.Format(func(role engine.OID) string {
		if name, ok := RoleName(s, role); ok {
			return name
		}
		return pgtypes.TextOf(pgtypes.Oid, pgtypes.NewInt(int64(role)))
	})
}
