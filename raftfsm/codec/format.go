package codec

import (
	"errors"
	"math/bits"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
)

// This file determines which format (see engine/format.go) an entry, an object or a store requires.

// ErrOldFormat returns the error for an operation that the cluster's current log format, f, is too old to support.
func ErrOldFormat(f uint64) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"this operation requires a newer data format: the cluster keeps using format %d until all nodes support a newer one", f).
		WithHint("Upgrade all nodes, and remove any that are permanently down. Run `seqd cluster status` to list the nodes.")
}

// FormatOf returns the oldest log format that can represent the entry e. The entry must not be proposed until
// Cluster.Format has reached that format, because a member that cannot decode an entry has to shut down.
//
// When you add something to entries or snapshots, add a format to engine/format.go (at most once per release) and
// return it here for the entries that need it.
func FormatOf(e Entry) uint64 {
	if hasChecks(e) || needsChecksFormat(e.Archive) {
		return engine.ChecksFormat
	}
	if e.Archived != 0 || e.Archive != nil {
		return max(engine.ArchiveFormat, formatOfContent(e))
	}

	return formatOfContent(e)
}

func formatOfContent(e Entry) uint64 {
	// The most frequent entries come first, because they need none of the searches below.
	switch c := e.Command.(type) {
	case *engine.Reserve:
		return engine.SequencesFormat
	case *engine.Allocate:
		for i := range c.Calls {
			if len(c.Calls[i].Requests) > 0 {
				return engine.SuspensionFormat
			}
		}
		return engine.KindsFormat
	case *engine.Tick:
		return engine.KindsFormat
	}

	if slices.ContainsFunc(keyChangesOf(e), checksUnique) {
		return engine.ArchiveFormat
	}
	if changesKeyOffset(e) {
		return engine.SuspensionFormat
	}
	if writesOffline(e) {
		return engine.OfflineFormat
	}
	if writesFunctions(e) {
		return engine.FunctionsFormat
	}
	if writesKinds(e) || changesKeys(e) {
		return engine.KindsFormat
	}

	if writesOptions(e) {
		return engine.OptionsFormat
	}
	if hasViews(e) || hasRowLocks(e) {
		return engine.ViewsFormat
	}
	if e.Join != 0 {
		return engine.ChunksFormat
	}

	switch c := e.Command.(type) {
	case *engine.SkipAll, *engine.CreateDatabase, *engine.DropDatabase:
		return engine.CatalogFormat

	case *engine.Recheck:
		return engine.ChunksFormat

	case *engine.Commit:
		if len(c.Rows) > 0 || len(c.Notifications) > 0 {
			return engine.RowsFormat
		}
		if len(c.Exact) > 0 {
			return engine.ChunksFormat
		}

		format := uint64(engine.SequencesFormat)
		for _, w := range c.Writes {
			format = max(format, formatOfWrite(w))
		}

		return format
	}

	switch {
	case e.Chunk != nil && len(e.Chunk.Rows) > 0:
		return engine.RowsFormat
	case e.Chunk != nil:
		format := uint64(engine.ChunksFormat)
		for _, w := range e.Chunk.Writes {
			format = max(format, formatOfWrite(w))
		}
		return format
	case e.Format != 0:
		return engine.CatalogFormat
	}

	return engine.SequencesFormat
}

func formatOfWrite(w engine.Write) uint64 {
	switch w := w.(type) {
	case *engine.PutSequence:
		if w.Move != engine.MoveSeen {
			return engine.ChunksFormat
		}
		if s := &w.Sequence; s.Order == engine.OrderStrict && s.ACL == nil && s.OwnedBy == (engine.OwnedBy{}) {
			return engine.SequencesFormat
		}
	case *engine.DropSequence:
		return engine.SequencesFormat
	case *engine.Drop:
		if w.Key.Class == engine.ClassType {
			return engine.RowsFormat
		}
	case *engine.Put:
		if hasTypes(w.Object) {
			return engine.RowsFormat
		}
	}

	return engine.CatalogFormat
}

// RequiredFormat returns the log format that the cluster must have reached before an entry may be proposed. This is
// usually the format in which the entry is encoded (FormatOf).
//
// Extensions, audit trails and worker IDs can require a newer format. They are stored as internal security labels,
// which every release can decode. But a release that predates a feature would show its labels in pg_seclabel and in
// dumps, exposing role names and client addresses. The newer format is needed to create an extension or an audit
// trail, and to write a worker ID lease. It is not needed to remove them.
func RequiredFormat(e Entry) uint64 {
	format := FormatOf(e)
	for _, w := range writesOf(e) {
		if put, ok := w.(*engine.Put); ok {
			format = max(format, formatOfLabel(put))
		}
	}

	return format
}

// formatOfLabel returns the cluster format that is required to write an internal security label, such as a worker
// ID, or a marker that older releases must not ignore. It returns 0 for any other write.
func formatOfLabel(put *engine.Put) uint64 {
	if engine.IsKeptKeysMarker(put.Object) {
		return engine.KeptKeysFormat
	}

	l, ok := put.Object.(*engine.SecurityLabel)
	if !ok {
		return 0
	}

	switch id := l.WorkerID(); {
	case id != nil && id.Owner != engine.InvalidOID:
		return engine.SuspensionFormat
	case id != nil && id.Number != engine.LastToken:
		return engine.RowsFormat
	case put.Expect == 0 && l.Extension() != nil:
		return engine.RowsFormat
	case put.Expect == 0 && l.Audits():
		return engine.ViewsFormat
	}

	return 0
}

// writesOf returns the catalog writes of a commit or a chunk, and nil for any other entry.
func writesOf(e Entry) []engine.Write {
	if c, ok := e.Command.(*engine.Commit); ok {
		return c.Writes
	}
	if e.Chunk != nil {
		return e.Chunk.Writes
	}

	return nil
}

// keyChangesOf returns the changes to keys in a commit or a chunk.
func keyChangesOf(e Entry) []engine.ChangeKeys {
	if e.Chunk != nil {
		return e.Chunk.Keys
	}
	if c, ok := e.Command.(*engine.Commit); ok {
		return c.Keys
	}

	return nil
}

// hasTypes reports whether o requires engine.RowsFormat.
func hasTypes(o engine.Object) bool {
	switch o := o.(type) {
	case *engine.Type:
		return true
	case *engine.Table:
		for i := range o.Columns {
			if c := &o.Columns[i]; c.Generated || engine.IsDefinedType(c.Type) || c.Domain != 0 {
				return true
			}
		}
	}

	return false
}

// hasViews reports whether an entry creates or alters a view.
func hasViews(e Entry) bool {
	if c, ok := e.Command.(*engine.Commit); ok {
		return slices.ContainsFunc(c.Writes, putsView)
	}
	return e.Chunk != nil && slices.ContainsFunc(e.Chunk.Writes, putsView)
}

func putsView(w engine.Write) bool {
	put, ok := w.(*engine.Put)
	if !ok {
		return false
	}
	t, ok := put.Object.(*engine.Table)
	return ok && t.View != nil
}

// hasRowLocks reports whether an entry requires engine.ViewsFormat.
func hasRowLocks(e Entry) bool {
	newer := func(c engine.ChangeRows) bool {
		return c.Locked || slices.ContainsFunc(c.Put, func(r engine.Row) bool { return r.Origin != 0 })
	}
	if c, ok := e.Command.(*engine.Commit); ok {
		return c.Ticket != 0 || slices.ContainsFunc(c.Rows, newer)
	}

	return e.Chunk != nil && slices.ContainsFunc(e.Chunk.Rows, newer)
}

var errOptions = errors.New("the catalog contains options that require snapshot version 7")

// hasOptions reports whether an object uses an option that was added in engine.OptionsFormat.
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
			slices.ContainsFunc(o.Constraints, func(c engine.Constraint) bool {
				return c.NotEnforced || len(c.DeleteColumns) > 0
			})
	}

	return false
}

func grantsMaintain(a acl.ACL) bool {
	return slices.ContainsFunc(a, func(i acl.Item) bool { return i.Granted&acl.Maintain != 0 })
}

// writesOptions reports whether an entry writes an object that requires engine.OptionsFormat.
func writesOptions(e Entry) bool {
	if c, ok := e.Command.(*engine.CreateDatabase); ok {
		return hasOptions(&c.Database)
	}

	return slices.ContainsFunc(writesOf(e), func(w engine.Write) bool {
		put, ok := w.(*engine.Put)
		return ok && hasOptions(put.Object)
	})
}

var errKinds = errors.New("the catalog contains objects that require snapshot version 8")

// needsKinds reports whether an object requires engine.KindsFormat.
func needsKinds(o engine.Object) bool {
	switch o := o.(type) {
	case *engine.Sequence:
		return o.Options != nil
	case *engine.SecurityLabel:
		x := o.Extension()
		return x != nil && x.Name == engine.KeysExtension
	}

	return false
}

// usesKinds reports whether any object of a store requires engine.KindsFormat.
func usesKinds(s *engine.Store) bool {
	for db := range s.Catalog().Databases {
		if db.HasKeysExtension() {
			return true
		}
	}
	return anyObject(s, engine.SequenceParts, needsKinds)
}

// writesKinds reports whether an entry writes an object that requires engine.KindsFormat.
func writesKinds(e Entry) bool {
	for _, w := range writesOf(e) {
		if put, ok := w.(*engine.PutSequence); ok && needsKinds(&put.Sequence) {
			return true
		}
		if put, ok := w.(*engine.Put); ok && needsKinds(put.Object) {
			return true
		}
	}

	return false
}

// changesKeys reports whether a commit or a chunk changes keys.
func changesKeys(e Entry) bool {
	if c, ok := e.Command.(*engine.Commit); ok {
		return len(c.Keys) > 0 || c.ClearKeys || c.KeyRoom != 0 || c.KeySeed != counters.Seed{}
	}
	return e.Chunk != nil && len(e.Chunk.Keys) > 0
}

var errFunctions = errors.New("the catalog contains functions or triggers, which require snapshot version 9")

// needsFunctions reports whether an object requires engine.FunctionsFormat. An expression or a view that calls a
// function needs no check, because it cannot exist without that function.
func needsFunctions(o engine.Object) bool {
	switch o := o.(type) {
	case *engine.Function:
		return true
	case *engine.Table:
		return len(o.Triggers) > 0
	}

	return false
}

// usesFunctions reports whether any object of a store requires engine.FunctionsFormat.
func usesFunctions(s *engine.Store) bool {
	return anyObject(s, engine.FunctionParts, needsFunctions) || anyObject(s, engine.TableParts, needsFunctions)
}

// writesFunctions reports whether an entry requires engine.FunctionsFormat.
func writesFunctions(e Entry) bool {
	return slices.ContainsFunc(writesOf(e), func(w engine.Write) bool {
		switch w := w.(type) {
		case *engine.Put:
			return needsFunctions(w.Object)
		case *engine.Drop:
			return w.Key.Class == engine.ClassFunction
		}
		return false
	})
}

var errOffline = errors.New("the label option \"offline\" requires snapshot version 10")

// needsOffline reports whether an object requires engine.OfflineFormat.
func needsOffline(o engine.Object) bool {
	s, ok := o.(*engine.Sequence)
	return ok && s.Offline() != 0
}

// usesOffline reports whether any object of a store requires engine.OfflineFormat.
func usesOffline(s *engine.Store) bool {
	for range s.Catalog().OfflineSequences {
		return true
	}
	return false
}

// writesOffline reports whether an entry requires engine.OfflineFormat.
func writesOffline(e Entry) bool {
	if c, ok := e.Command.(*engine.SkipAll); ok {
		return c.OfflineCache != 0
	}

	return len(e.OfflineConfirmed) > 0 || slices.ContainsFunc(writesOf(e), func(w engine.Write) bool {
		put, ok := w.(*engine.PutSequence)
		return ok && needsOffline(&put.Sequence)
	})
}

// changesKeyOffset reports whether an entry requires engine.SuspensionFormat.
func changesKeyOffset(e Entry) bool {
	return slices.ContainsFunc(keyChangesOf(e), func(c engine.ChangeKeys) bool { return c.ChangesOffset() })
}

// hasChecks reports whether an entry requires engine.ChecksFormat.
func hasChecks(e Entry) bool {
	seen := func(item engine.ReleaseItem) bool { return item.Seen != 0 }
	switch c := e.Command.(type) {
	case *engine.SetVal:
		return c.Seen != 0
	case *engine.Release:
		return slices.ContainsFunc(c.Items, seen)
	case *engine.CreateDatabase:
		return slices.ContainsFunc(c.Exact, seen)
	case *engine.Commit:
		if c.Checked || c.KeepKeys || c.TransactionID != 0 || e.Chunks != 0 || slices.ContainsFunc(c.Exact, seen) {
			return true
		}
	}

	if slices.ContainsFunc(keyChangesOf(e), func(c engine.ChangeKeys) bool { return len(c.DeleteRequests) > 0 }) {
		return true
	}

	return slices.ContainsFunc(writesOf(e), func(w engine.Write) bool {
		put, ok := w.(*engine.PutSequence)
		return ok && put.Seen != 0
	})
}

func checksUnique(c engine.ChangeKeys) bool { return c.Unique }

// usesSuspensions reports whether a store has a suspension that an older release would ignore.
func usesSuspensions(s *engine.Store) (found bool) {
	s.Catalog().EachSuspension(func(*engine.Database, *engine.Sequence, engine.Cause) { found = true })
	return found
}

// anyObject reports whether match is true for an object in one kind of tree, in any database. It visits the objects
// that databases share only once.
func anyObject(s *engine.Store, kind engine.PartKind, match func(engine.Object) bool) (found bool) {
	seen := map[engine.Part]bool{nil: true}
	var visit func(engine.Part)
	visit = func(p engine.Part) {
		if found || seen[p] {
			return
		}

		seen[p] = true
		_, level := p.Range()
		for i := range bits.OnesCount64(p.Occupied()) {
			if level > 0 {
				visit(p.Child(i))
			} else {
				p.Objects(i, func(o engine.Object) { found = found || match(o) })
			}
		}
	}

	for db := range s.Catalog().Databases {
		visit(s.Parts(db)[kind])
	}

	return found
}

// checkOptions fails the snapshot if its version cannot represent the object. WriteBackup relies on this failure to
// choose a version.
func (w *recordWriter) checkOptions(o engine.Object) {
	if w.format < engine.OptionsFormat && hasOptions(o) {
		w.fail(errOptions)
	}
	if w.format < engine.KindsFormat && needsKinds(o) {
		w.fail(errKinds)
	}
	if w.format < engine.FunctionsFormat && needsFunctions(o) {
		w.fail(errFunctions)
	}
	if w.format < engine.OfflineFormat && needsOffline(o) {
		w.fail(errOffline)
	}
}

// checkFeatures rejects a catalog that uses a feature which the cluster's format lacks. A node could not write a
// snapshot of such a state.
func checkFeatures(s *engine.Store, format uint64) error {
	switch {
	case format < engine.OfflineFormat && usesOffline(s):
		return errOffline
	case format < engine.FunctionsFormat && usesFunctions(s):
		return errFunctions
	case format < engine.KindsFormat && usesKinds(s):
		return errKinds
	}

	return nil
}
