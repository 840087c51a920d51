package function

import (
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

func init() {
	register(map[string]Func{
		"acldefault_sql": aclDefault,
		"makeaclitem":    makeACLItem,
		"aclitem_eq": func(_ Session, _ *Call, a []Value) (Value, error) {
			return pgtypes.NewBool(a[0].Text() == a[1].Text()), nil
		},
	})

	registerAnySize(map[string]Func{
		"aclcontains": func(s Session, _ *Call, a []Value) (Value, error) {
			for _, e := range a[0].Array().Elems {
				s.Meter().Tick(meter.Step + e.Size() + a[1].Size())
				if holds, err := itemHolds(s, e.Text(), a[1].Text()); holds || err != nil {
					return pgtypes.NewBool(holds), err
				}
			}
			return pgtypes.NewBool(false), nil
		},
	})

	registerAnySizeSets(map[string]SetFunc{"aclexplode": aclExplode})
}

// itemHolds reports whether the aclitem item has the same grantee and grantor as part, and all of part's privileges and
// grant options.
func itemHolds(s Session, item, part string) (bool, error) {
	a, err := namespace.ParseACLItem(s, item)
	if err != nil {
		return false, err
	}
	b, err := namespace.ParseACLItem(s, part)
	return err == nil && a.Grantee == b.Grantee && a.Grantor == b.Grantor &&
		a.Granted&b.Granted == b.Granted && a.Option&b.Option == b.Option, err
}

// aclExplode implements aclexplode. It returns a row for each privilege of each item.
func aclExplode(s Session, c *Call, a []Value) (Set, error) {
	var rows []Value
	for _, e := range a[0].Array().Elems {
		s.Meter().Tick(meter.Step + e.Size())
		item, err := namespace.ParseACLItem(s, e.Text())
		if err != nil {
			return nil, err
		}

		item.Granted.Each(func(p acl.Privileges) bool {
			rows = appendRow(s.Meter(), rows, RecordOf(c.Out, []Value{
				pgtypes.NewInt(int64(item.Grantor)),
				pgtypes.NewInt(int64(item.Grantee)),
				pgtypes.NewText(p.Name()),
				pgtypes.NewBool(item.Option&p != 0),
			}))
			return true
		})
	}

	return fromNewList(s, rows)
}

// aclDefault implements acldefault(kind, owner).
func aclDefault(s Session, _ *Call, a []Value) (Value, error) {
	kind := a[0].Text()
	if kind == "" || acl.All(acl.Kind(kind[0])) == acl.None {
		return Value{}, sqlstate.Errorf(sqlstate.InternalError, "unrecognized objtype abbreviation: %s", kind)
	}
	return syscat.ACL(s.Catalog(), acl.Default(acl.Kind(kind[0]), engine.OID(a[1].OID()))), nil
}

// makeACLItem implements makeaclitem(grantee, grantor, privileges, grantable).
func makeACLItem(s Session, _ *Call, a []Value) (Value, error) {
	item := acl.Item{Grantee: engine.OID(a[0].OID()), Grantor: engine.OID(a[1].OID())}
	p, ok := acl.ParsePrivilege(strings.ToUpper(a[2].Text()))
	if !ok {
		return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			`unrecognized privilege type: "%s"`, a[2].Text())
	}

	item.Granted = p
	if a[3].Bool() {
		item.Option = item.Granted
	}

	return pgtypes.NewText(namespace.FormatACLItem(s, item)), nil
}
