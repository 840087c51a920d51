package codec

import (
	"errors"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
)

// OptionsFormat is the first format in which catalog objects can have the options that hasOptions lists. It is
// also the first in which rows can have the values that BackupInfo.ExtendedValues describes.
const OptionsFormat = 6

// optionsSnapshot is the snapshot version that corresponds to OptionsFormat.
const optionsSnapshot = 7

var errOptions = errors.New("the catalog contains options that require snapshot version 7")

// hasOptions reports whether an object uses an option that was added in OptionsFormat.
func hasOptions(o engine.Object) bool {
	switch o := o.(type) {
	case *engine.DatabaseInfo:
		return o.Collate != "" || o.Ctype != ""
	case *engine.SecurityLabel: // Older releases do not know the types citext and hstore.
		x := o.Extension()
		return x != nil && new(engine.DatabaseInfo).ExtensionType(x.Name) != engine.InvalidOID
	case *engine.Membership:
		return o.Inherit != engine.InheritDefault || o.NoSet
	case *engine.DefaultACL:
		return grantsMaintain(o.ACL)
	case *engine.Table:
		return len(o.DisabledTriggers) > 0 || grantsMaintain(o.ACL) ||
			slices.ContainsFunc(o.Columns, func(c engine.Column) bool { return c.Virtual || c.NotNullName != "" }) ||
			slices.ContainsFunc(o.Constraints, func(c engine.Constraint) bool { return c.NotEnforced || len(c.DeleteColumns) > 0 })
	}
	return false
}

func grantsMaintain(a acl.ACL) bool {
	return slices.ContainsFunc(a, func(i acl.Item) bool { return i.Held&acl.Maintain != 0 })
}

// writesOptions reports whether an entry writes an object that requires OptionsFormat.
func writesOptions(e Entry) bool {
	if c, ok := e.Command.(*engine.CreateDatabase); ok {
		return hasOptions(&c.Database)
	}
	return slices.ContainsFunc(writesOf(e), func(w engine.Write) bool {
		put, ok := w.(*engine.Put)
		return ok && hasOptions(put.Object)
	})
}

// withoutNotNullNames returns a commit whose tables have no names for their NOT NULL constraints. It does not modify
// c.
func withoutNotNullNames(c *engine.Commit) *engine.Commit {
	next := c
	for i, w := range c.Writes {
		put, ok := w.(*engine.Put)
		if !ok {
			continue
		}
		t, ok := put.Object.(*engine.Table)
		if !ok || !slices.ContainsFunc(t.Columns, func(c engine.Column) bool { return c.NotNullName != "" }) {
			continue
		}
		if next == c {
			clone := *c
			clone.Writes = slices.Clone(c.Writes)
			next = &clone
		}
		t = t.Clone()
		for k := range t.Columns {
			t.Columns[k].NotNullName = ""
		}
		unnamed := *put
		unnamed.Object = t
		next.Writes[i] = &unnamed
	}
	return next
}

// checkOptions fails the snapshot if its version cannot represent the object. WriteBackup relies on this failure to
// choose a version.
func (w *recordWriter) checkOptions(o engine.Object) {
	if w.version < optionsSnapshot && hasOptions(o) {
		w.fail(errOptions)
	}
	if w.version < kindsSnapshot && needsKinds(o) {
		w.fail(errKinds)
	}
	if w.version < functionsSnapshot && needsFunctions(o) {
		w.fail(errFunctions)
	}
	if w.version < offlineSnapshot && needsOffline(o) {
		w.fail(errOffline)
	}
}
