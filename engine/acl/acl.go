// Package acl implements PostgreSQL's access control lists. It defines the privileges, applies GRANT and REVOKE to
// a list, and determines which privileges a role holds and can grant. It operates only on lists. Package engine
// stores the roles and the objects that the lists belong to.
//
// A nil ACL means the default privileges for the object's kind (see Default). An empty ACL is different: no role
// has any privilege, although the owner can still grant them.
package acl

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"
)

// OID identifies a catalog object. engine.OID is an alias of this type.
type OID uint32

// Public is the grantee PUBLIC.
const Public OID = 0

// Privileges is a set of privileges, in PostgreSQL's bit order (AclMode).
type Privileges uint16

// Individual privileges.
const (
	Insert Privileges = 1 << iota
	Select
	Update
	Delete
	Truncate
	References
	Trigger
	Execute
	Usage
	Create
	Temporary
	Connect
	Set
	AlterSystem
	Maintain // added in PostgreSQL 17; ALL PRIVILEGES does not include it, as in PostgreSQL 15

	None Privileges = 0
)

// letters holds the letter that represents each privilege in an aclitem, in bit order.
const letters = "arwdDxtXUCTcsAm"

// names holds the SQL name of each privilege, in bit order.
var names = [...]string{"INSERT", "SELECT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER",
	"EXECUTE", "USAGE", "CREATE", "TEMPORARY", "CONNECT", "SET", "ALTER SYSTEM", "MAINTAIN"}

// Count returns the number of privileges in the set.
func (p Privileges) Count() int { return bits.OnesCount16(uint16(p)) }

// Name returns the SQL name of a privilege. p must contain exactly one privilege.
func (p Privileges) Name() string {
	if p == 0 || int(p) >= 1<<len(names) {
		return "?"
	}
	return names[bits.TrailingZeros16(uint16(p))]
}

// Each yields the individual privileges in the set, in bit order.
func (p Privileges) Each(yield func(Privileges) bool) {
	for rest := p; rest != 0; rest &= rest - 1 {
		if !yield(rest & -rest) {
			return
		}
	}
}

// ParsePrivilege returns the privilege with the given uppercase name. It accepts TEMP as an alias of TEMPORARY.
func ParsePrivilege(name string) (Privileges, bool) {
	if name == "TEMP" {
		name = "TEMPORARY"
	}

	i := slices.Index(names[:], name)
	if i < 0 {
		return None, false
	}

	return 1 << i, true
}

// Kind is a kind of object that has an ACL. Its value is the letter that acldefault() uses.
type Kind byte

// Kinds of objects that have an ACL.
const (
	Column   Kind = 'c'
	Relation Kind = 'r'
	Sequence Kind = 's' // pg_default_acl uses 'S' instead
	Database Kind = 'd'
	Function Kind = 'f'
	Language Kind = 'l'
	Large    Kind = 'L' // large object
	Schema   Kind = 'n'
	Param    Kind = 'p' // configuration parameter
	Space    Kind = 't' // tablespace
	Wrapper  Kind = 'F' // foreign-data wrapper
	Server   Kind = 'S' // foreign server
	Type     Kind = 'T'
)

// kinds maps each kind of object to the privileges that apply to it and the privileges that PUBLIC has by default.
var kinds = map[Kind]struct{ all, public Privileges }{
	Column:   {all: Insert | Select | Update | References},
	Relation: {all: Insert | Select | Update | Delete | Truncate | References | Trigger},
	Sequence: {all: Usage | Select | Update},
	Database: {all: Create | Temporary | Connect, public: Temporary | Connect},
	Function: {all: Execute, public: Execute},
	Language: {all: Usage, public: Usage},
	Large:    {all: Select | Update},
	Schema:   {all: Usage | Create},
	Param:    {all: Set | AlterSystem},
	Space:    {all: Create},
	Wrapper:  {all: Usage},
	Server:   {all: Usage},
	Type:     {all: Usage, public: Usage},
}

// All returns the privileges that ALL PRIVILEGES includes for a kind of object.
func All(k Kind) Privileges { return kinds[k].all }

// Valid returns the privileges that can be granted on a kind of object. For a relation, this is more than All.
func Valid(k Kind) Privileges {
	if k == Relation {
		return All(k) | Maintain
	}
	return All(k)
}

// Item holds the privileges that one role granted to another.
type Item struct {
	Grantee OID // may be Public
	Grantor OID
	// Granted is the set of privileges. Option is the subset that was granted WITH GRANT OPTION.
	Granted, Option Privileges
}

// ACL is the access control list of an object. A nil ACL means the default privileges (see the package comment).
//
// Invariant: an ACL is never modified in place, because catalog objects share it. Functions return a new list
// instead.
type ACL []Item

// Default returns the default ACL that a nil list represents, like PostgreSQL's acldefault. It does not list the
// owner's grant options, which are implicit.
func Default(k Kind, owner OID) ACL {
	a := ACL{}
	if public := kinds[k].public; public != None {
		a = append(a, Item{Grantee: Public, Grantor: owner, Granted: public})
	}
	if k == Column {
		return a // the owner's privileges on a column come from its table
	}

	return append(a, Item{Grantee: owner, Grantor: owner, Granted: kinds[k].all})
}

// Or returns the list itself or, if the list is nil, the default ACL for an object of the given kind and owner.
func (a ACL) Or(k Kind, owner OID) ACL {
	if a == nil {
		return Default(k, owner)
	}
	return a
}

// Roles yields the grantees and grantors in the list, except PUBLIC. A role can be yielded more than once.
func (a ACL) Roles(yield func(OID) bool) {
	for _, i := range a {
		if (i.Grantee != Public && !yield(i.Grantee)) || (i.Grantor != i.Grantee && !yield(i.Grantor)) {
			return
		}
	}
}

// Sorted returns a copy sorted by grantee and then by grantor, which is how PostgreSQL stores default privileges.
func (a ACL) Sorted() ACL {
	next := slices.Clone(a)
	slices.SortStableFunc(next, func(x, y Item) int {
		return cmp.Or(cmp.Compare(x.Grantee, y.Grantee), cmp.Compare(x.Grantor, y.Grantor))
	})
	return next
}

// Equal reports whether two lists have the same items in the same order. A nil list is not equal to an empty one.
func (a ACL) Equal(b ACL) bool {
	return (a == nil) == (b == nil) && slices.Equal(a, b)
}

// Format formats the item as grantee=privileges/grantor, like PostgreSQL's aclitemout. It calls the given function
// to get the name of each role.
func (i Item) Format(name func(OID) string) string {
	var b strings.Builder
	if i.Grantee != Public {
		b.WriteString(quote(name(i.Grantee)))
	}

	b.WriteByte('=')
	for bit := range len(letters) {
		if p := Privileges(1) << bit; i.Granted&p != 0 {
			b.WriteByte(letters[bit])
			if i.Option&p != 0 {
				b.WriteByte('*')
			}
		}
	}

	b.WriteByte('/')
	b.WriteString(quote(name(i.Grantor)))
	return b.String()
}

// quote double-quotes a role name if the aclitem syntax requires it.
func quote(name string) string {
	for _, c := range []byte(name) {
		if c == '_' || ('0' <= c && c <= '9') || ('a' <= c|0x20 && c|0x20 <= 'z') {
			continue
		}
		return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}

	return name
}

// ParseLetter returns the privilege that a letter in an aclitem stands for.
func ParseLetter(c byte) (Privileges, bool) {
	i := strings.IndexByte(letters, c)
	if i < 0 {
		return None, false
	}
	return 1 << i, true
}
