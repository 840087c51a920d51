// Package settings manages a session's run-time parameters (GUCs in PostgreSQL). It defines the parameters,
// validates their values, and implements the transactional behavior of SET.
package settings

import (
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
)

// Set holds the parameters of one session. It stores only the values that have been assigned, so an idle session
// uses very little memory. It is not safe for concurrent use.
type Set struct {
	base   entries           // The session's defaults, which RESET restores.
	values *assigned         // Values assigned by SET, which override the session's defaults.
	facts  map[string]string // Values that describe the server's state (see SetFact); nil if there are none.

	// ReadsAll reports whether the session may read restricted settings. If it is nil, only superusers can.
	ReadsAll func() bool

	// onAbort and onCommit hold the values that will apply if the transaction aborts or commits. SET changes both
	// the current values and onCommit, whereas SET LOCAL changes only the current values. The two fields are valid
	// only while inTransaction is true. That flag is set when the transaction first changes a setting.
	onAbort, onCommit *assigned
	shadowed          int64 // Sum of shadowedBytes over all keys.
	inTransaction     bool

	// reportedShared is true if other sessions use the same Set.reported slice, which must then be copied before it
	// is changed. The field is next to the other flag to avoid padding.
	reportedShared bool

	// Acting overrides is_superuser in privilege checks.
	Acting Acting

	isolated bool // See Isolate.

	// placeholders maps the key of each custom parameter that the session has used to its original spelling. A
	// placeholder remains defined, with an empty value, even if its assignment is rolled back.
	placeholders     map[string]string
	placeholderBytes int64

	// The parameter values last sent in ParameterStatus messages, indexed like reportedNames; nil if none were
	// sent.
	reported        []string
	reportedVersion uint64

	version uint64
}

// Version returns a number that changes whenever any value changes. Callers use it to invalidate data derived from
// the settings.
func (s *Set) Version() uint64 { return s.version }

// New returns a set in which every parameter has its default value.
func New() *Set { return &Set{version: 1} }

// setBase makes a value both the session's default and the current value.
func (s *Set) setBase(e entry) {
	s.noteOverride(e)
	s.base = s.base.withEntry(e)
	s.values = s.values.with(e.key, nil)
	s.version++
}

// lookup returns a parameter's current entry, or false if the parameter has its built-in default.
func (s *Set) lookup(key string) (entry, bool) {
	if e, ok := s.values.get(key); ok {
		return e, true
	}
	return s.base.get(key)
}

// superuser reports whether the current role is a superuser.
func (s *Set) superuser() bool {
	return s.Acting == ActingAsSuperuser || (s.Acting == NotActing && s.Bool("is_superuser"))
}

// readsAll reports whether the session may read restricted settings.
func (s *Set) readsAll() bool {
	if s.ReadsAll == nil {
		return s.superuser()
	}
	return s.ReadsAll()
}

// SetBase assigns a value from the startup packet, which becomes the session's default.
func (s *Set) SetBase(name, value string) error {
	if err := CheckObeyed(name, value); err != nil {
		return err
	}

	p, value, err := s.validate(name, value, atStart)
	if err != nil {
		return err
	}

	s.addPlaceholder(p)
	s.setBase(entry{p.key, value, clientSource})
	return nil
}

// validate looks up a parameter, checks that the session may change it, and checks the new value. It returns the
// parameter and the value as SHOW prints it.
func (s *Set) validate(name, value string, from origin) (*parameter, string, error) {
	p, err := find(name)
	if err != nil {
		return nil, "", err
	}
	if err := p.checkChangeable(from, s.superuser()); err != nil {
		return nil, "", err
	}

	now, _ := s.Get(p.key)
	value, err = p.check(value, now)
	if err == nil && from == bySession && p.key == VersionParameter && value != now { // A pooler may repeat the value.
		err = errVersionFixed()
	}

	return p, value, err
}

// addPlaceholder defines a placeholder for p if it is a custom parameter.
func (s *Set) addPlaceholder(p *parameter) {
	if _, known := parameters[p.key]; known {
		return
	}

	if _, ok := s.placeholders[p.key]; !ok {
		if s.placeholders == nil {
			s.placeholders = map[string]string{}
		}
		s.placeholders[p.key] = p.Name
		s.placeholderBytes += int64(entrySize + 2*len(p.key))
	}
}

// These are the sources of values from the server's configuration and from the startup packet.
const (
	serverSource = "configuration file"
	clientSource = "client"
)

// SetServer assigns a default from the server's configuration. The client can override it.
func (s *Set) SetServer(name, value string) error {
	if err := CheckObeyed(name, value); err != nil {
		return err
	}
	return s.SetStored(name, value, serverSource)
}

// SetStored assigns a default that ALTER ROLE or ALTER DATABASE has stored. It does not check privileges, because
// those statements already did. The client can override the value.
func (s *Set) SetStored(name, value, source string) error {
	p, err := find(name)
	if err == nil {
		err = p.checkChangeable(atStart, true)
	}
	if err == nil {
		now, _ := s.Get(p.key)
		value, err = p.check(value, now)
	}
	if err != nil {
		return err
	}

	s.addPlaceholder(p)
	s.setBase(entry{p.key, value, source})
	return nil
}

// Storable checks that ALTER ROLE or ALTER DATABASE may store a parameter, and returns the parameter's canonical
// name. The caller stores the value as it was written. Pass false as the last argument for RESET, which has no
// value to validate.
func (s *Set) Storable(name, value string, check bool) (string, error) {
	p, err := find(name)
	if err != nil {
		return "", err
	}

	_, known := parameters[p.key]
	if !known && !s.superuser() {
		return "", sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied to set parameter \"%s\"", name)
	}
	if err := p.checkChangeable(bySession, s.superuser()); err != nil {
		return "", err
	}
	if check {
		now, _ := s.Get(p.key)
		_, err = p.check(value, now)
	}

	return p.Name, err
}

// SetInternal sets a parameter that only the server can change.
func (s *Set) SetInternal(name, value string) {
	s.setBase(entry{name, value, "override"})
}

// SetFact sets a parameter that describes the server's state, such as in_hot_standby. A rollback does not undo the
// change. If the Report method has not been called yet, the value is marked as already sent, so the client gets no
// ParameterStatus message for it.
func (s *Set) SetFact(key, value string) {
	if s.facts == nil {
		s.facts = map[string]string{}
	}

	s.facts[key] = value
	s.version++
	if i := slices.Index(reportedNames, key); i >= 0 && s.reported == nil {
		s.resetReported()
		s.setReported(i, value)
	}
}

// notReported is stored in Set.reported for a parameter whose value has not yet been sent to the client. It differs
// from every real parameter value.
const notReported = "\x00"

func (s *Set) resetReported() {
	s.reported = slices.Repeat([]string{notReported}, len(reportedNames))
	s.reportedShared = false
}

// Get returns a parameter's value as SHOW prints it, and reports whether the parameter exists.
func (s *Set) Get(name string) (string, bool) {
	key := strings.ToLower(name)
	if e, ok := s.lookup(key); ok {
		return e.value, true
	}
	if v, ok := s.facts[key]; ok {
		return v, true
	}
	if p, ok := parameters[key]; ok {
		return p.Default, true
	}

	_, ok := s.placeholders[key]
	return "", ok
}

// GetAfterCommit returns the value that a parameter will have if the transaction commits. It ignores SET LOCAL.
func (s *Set) GetAfterCommit(name string) string {
	committed := *s
	committed.Commit()
	value, _ := committed.Get(name)
	return value
}

func errUnknown(name string) error {
	return sqlstate.Errorf(sqlstate.UndefinedObject, "unrecognized configuration parameter \"%s\"", name)
}

// Show returns a parameter's canonical name and its value, for SHOW and current_setting. It returns 42704
// (undefined_object) for an unknown parameter.
func (s *Set) Show(name string) (column, value string, err error) {
	key := strings.ToLower(name)
	value, ok := s.Get(key)
	if !ok {
		return "", "", errUnknown(name)
	}

	p, ok := parameters[key]
	if !ok {
		return s.placeholders[key], value, nil
	}
	if p.restricted && !s.readsAll() {
		return "", "", sqlstate.Errorf(sqlstate.InsufficientPrivilege,
			"must be superuser or have privileges of pg_read_all_settings to examine \"%s\"", p.Name)
	}

	return p.Name, value, nil
}

// Assign implements SET and SET LOCAL. It returns the new value as SHOW prints it.
func (s *Set) Assign(name, value string, local bool) (string, error) {
	p, value, err := s.validate(name, value, bySession)
	if err != nil {
		return "", err
	}

	s.addPlaceholder(p)
	s.store(p.key, &entry{p.key, value, "session"}, local)
	return value, nil
}

// Reset implements RESET name and SET name TO DEFAULT.
func (s *Set) Reset(name string, local bool) error {
	p, err := find(name)
	if err != nil {
		return err
	}
	if err := p.checkChangeable(bySession, s.superuser()); err != nil {
		return err
	}

	s.addPlaceholder(p)
	s.store(p.key, nil, local)
	return nil
}

// ResetAll implements RESET ALL. It skips the parameters that are marked noResetAll. Like PostgreSQL, it checks no
// privileges, so it also resets what the session has set under another role.
func (s *Set) ResetAll() {
	s.values.each(func(e entry) {
		if p, ok := parameters[e.key]; !ok || !p.noResetAll {
			s.store(e.key, nil, false)
		}
	})
}

// store changes a parameter within the current transaction. A nil value restores the session's default.
func (s *Set) store(key string, value *entry, local bool) {
	s.version++
	if !s.inTransaction {
		s.inTransaction = true
		s.onAbort = s.values
		s.onCommit = s.values
	}

	s.shadowed -= s.shadowedBytes(key)
	before := s.values
	s.values = before.with(key, value)

	switch {
	case local:
	case s.onCommit == before:
		s.onCommit = s.values
	default:
		s.onCommit = s.onCommit.with(key, value)
	}

	s.shadowed += s.shadowedBytes(key)
}

// Commit ends a transaction, keeping the effects of SET and undoing those of SET LOCAL.
func (s *Set) Commit() { s.end(s.onCommit) }

// Abort ends a transaction, undoing all of its changes.
func (s *Set) Abort() { s.end(s.onAbort) }

func (s *Set) end(values *assigned) {
	if s.inTransaction {
		s.values = values
		s.onAbort = nil
		s.onCommit = nil
		s.shadowed = 0
		s.inTransaction = false
		s.version++
	}
}

// Savepoint holds the values that RollbackTo restores.
type Savepoint struct {
	values, onCommit *assigned
	shadowed         int64
	inTransaction    bool
}

// Savepoint captures the current values.
func (s *Set) Savepoint() Savepoint {
	return Savepoint{s.values, s.onCommit, s.shadowed, s.inTransaction}
}

// RollbackTo restores the values from a savepoint of the current transaction.
func (s *Set) RollbackTo(p Savepoint) {
	s.version++
	s.values = p.values
	s.shadowed = p.shadowed

	if p.inTransaction {
		s.onCommit = p.onCommit
	} else if s.inTransaction {
		s.onCommit = s.onAbort
	}
}

// Report calls the send function for each parameter that needs a ParameterStatus message because the client has not
// yet seen its current value. The order is the same as in PostgreSQL.
func (s *Set) Report(send func(name, value string)) {
	if s.reportedVersion == s.version {
		return
	}
	if s.reported == nil {
		s.resetReported()
	}

	s.reportedVersion = s.version
	for i, key := range reportedNames {
		value, _ := s.Get(key)
		if s.reported[i] == value {
			continue
		}
		s.setReported(i, value)
		send(parameters[key].Name, value)
	}
}

// Bool returns the value of a Boolean parameter.
func (s *Set) Bool(key string) bool {
	v, _ := s.Get(key)
	return v == "on"
}

// Number returns the value of an integer parameter, in its base unit.
func (s *Set) Number(key string) int64 {
	v, ok := s.Get(key)
	if !ok || v == "0" {
		return 0
	}
	n, _, _ := parameters[key].number(v) // Stored values have already been validated.
	return int64(n)
}

// Override returns a parameter's value, or false if the parameter has its built-in default.
func (s *Set) Override(key string) (string, bool) {
	e, ok := s.lookup(key)
	return e.value, ok
}

// entrySize is the approximate size in bytes of an entry or a placeholder, excluding its strings.
const entrySize = 64

// Bytes returns the approximate memory use of the values that the session has assigned, including those that a
// commit or a rollback would restore.
func (s *Set) Bytes() int64 {
	bytes := s.values.bytes() + s.shadowed + s.placeholderBytes
	for _, e := range s.base {
		bytes += int64(entrySize + len(e.value))
	}
	return bytes
}

// shadowedBytes returns the memory that a parameter uses for the end of the transaction, besides its current value.
func (s *Set) shadowedBytes(key string) (bytes int64) {
	now, _ := s.values.get(key)
	for _, other := range [...]*assigned{s.onAbort, s.onCommit} {
		if e, ok := other.get(key); ok && e != now {
			bytes += int64(nodeSize + len(e.value))
		}
	}

	return bytes
}
