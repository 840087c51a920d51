// Package changes describes a commit for the audit log. It lists the objects that changed, with their old and new
// properties. It compares the catalogs before and after the commit instead of inspecting statements, so it covers
// every way of making a change.
package changes

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/audit"
)

// Change is one line of the audit log.
type Change struct {
	Kind audit.Kind
	audit.Change
}

// Transaction holds a commit and the catalogs before and after it. The function Of derives the audit log's entries
// from it.
type Transaction struct {
	Before, After *engine.Catalog
	Database      engine.OID
	Commit        *engine.Commit
	// Positions holds the position (last_value and is_called) that each sequence had before the transaction changed
	// it.
	Positions map[engine.OID]sequence.State
}

// Of returns an iterator over a transaction's changes, in the order of the commit's writes.
func Of(t *Transaction) iter.Seq[Change] {
	return func(yield func(Change) bool) { t.each(yield) }
}

func (t *Transaction) each(yield func(Change) bool) {
	before := namesIn(t.Before, t.Database)
	after := namesIn(t.After, t.Database)
	for _, w := range t.Commit.Writes {
		key := engine.KeyOf(w)
		was := before.object(key)
		is := after.object(key)
		var list []Change
		switch {
		case was == nil && is == nil:
		case was == nil:
			list = []Change{created(after, is)}
		case is == nil:
			list = []Change{dropped(before, was)}
		default:
			list = t.alterEntries(before, after, was, is, w)
		}

		for _, c := range list {
			if !yield(c) {
				return
			}
		}
	}
}

func created(n names, is engine.Object) Change {
	fields := n.fields(is)
	return Change{kindOf(is), audit.Change{Action: "CREATE", Object: n.describe(is), New: text(fields)}}
}

func dropped(n names, was engine.Object) Change {
	return Change{kindOf(was), audit.Change{Action: "DROP", Object: n.describe(was), Old: text(n.fields(was))}}
}

// alterEntries returns the audit log entries for a modified object. There is one entry for each of these that
// applies:
//   - Privileges changed.
//   - Other properties changed.
//   - The object is a sequence that moved backward.
//
// If none applies, the result is a single entry without old and new values.
func (t *Transaction) alterEntries(before, after names, was, is engine.Object, w engine.Write) (list []Change) {
	oldFields := before.fields(was)
	newFields := after.fields(is)
	put, rewritten := w.(*engine.PutSequence)
	rewritten = rewritten && put.Position != nil
	var oldPosition sequence.State
	if rewritten {
		oldPosition = t.Positions[put.Sequence.OID]
		oldFields = append(oldFields, position(oldPosition)...)
		newFields = append(newFields, position(*put.Position)...)
	}
	if passwordChanged(was, is) {
		i := slices.IndexFunc(newFields, func(f field) bool { return f.name == "password" })
		newFields[i].value = "changed"
	}

	var privileges, rest [2][]field
	for _, name := range fieldNames(oldFields, newFields) {
		o := find(oldFields, name)
		n := find(newFields, name)
		if o.value == n.value {
			continue
		}

		to := &rest
		if o.privilege || n.privilege || kindOf(is) == audit.PrivilegeChange {
			to = &privileges
		}

		to[0], to[1] = append(to[0], o), append(to[1], n)
	}

	line := func(kind audit.Kind, f [2][]field) {
		list = append(list, Change{
			kind,
			audit.Change{Action: "ALTER", Object: before.describe(was), Old: text(f[0]), New: text(f[1])},
		})
	}
	if len(privileges[0]) > 0 {
		line(audit.PrivilegeChange, privileges)
	}

	// A restore of keys rewrites its extension without changing it (see engine.Tx.TouchKeys).
	label, _ := is.(*engine.SecurityLabel)
	if len(rest[0]) > 0 || (len(privileges[0]) == 0 && (label == nil || label.Extension() == nil)) {
		line(kindOf(is), rest)
	}

	if rewritten {
		if moved, ok := MovedBack(put.Sequence.Params, oldPosition, *put.Position); ok {
			moved.Action = "ALTER"
			moved.Object = before.describe(was)
			list = append(list, moved)
		}
	}

	return list
}

// kindOf returns the kind of audit event for a change to o.
func kindOf(o engine.Object) audit.Kind {
	switch o.(type) {
	case *engine.Role, *engine.Membership, *engine.DefaultACL:
		return audit.PrivilegeChange
	}
	return audit.Definition
}

// MovedBack returns the audit log entry for a sequence that moved backward and may therefore repeat values. It
// returns false if the sequence did not move backward.
func MovedBack(p sequence.Params, was, is sequence.State) (Change, bool) {
	back := is.LastValue < was.LastValue
	if p.Increment < 0 {
		back = is.LastValue > was.LastValue
	}
	if !back && (is.LastValue != was.LastValue || is.IsCalled || !was.IsCalled) {
		return Change{}, false
	}

	return Change{Kind: audit.MovedBack, Old: text(position(was)), New: text(position(is))}, true
}

// SetTo returns the audit log entry for a sequence that was set to a new position. It is used when the old position
// is unknown.
func SetTo(is sequence.State) Change {
	return Change{Kind: audit.MovedBack, Old: "unknown", New: text(position(is))}
}

// Describe returns the kind and the name of an object.
func Describe(c *engine.Catalog, database engine.OID, o engine.Object) string {
	return namesIn(c, database).describe(o)
}

// OfDatabase returns the audit log entry for creating or dropping a database. The action must be "CREATE" or
// "DROP".
func OfDatabase(action string, c *engine.Catalog, info *engine.DatabaseInfo) Change {
	change := created(names{catalog: c}, info)
	change.Action = action
	if action == "DROP" {
		change.Old = change.New
		change.New = ""
	}
	return change
}

func position(s sequence.State) []field {
	return []field{number("last_value", s.LastValue), yesNo("is_called", s.IsCalled)}
}

// text formats fields as space-separated name=value pairs. Values that contain spaces are already enclosed in
// braces or quotes.
func text(fields []field) string {
	var b strings.Builder
	for _, f := range fields {
		if f.name == "" || f.value == "" {
			continue
		}
		if b.Len() > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(f.name + "=" + cmp.Or(f.redacted, f.value))
	}

	return b.String()
}
