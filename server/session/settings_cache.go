package session

import (
	"strconv"
	"time"

	"seqd/protocol/charset"
	"seqd/server/session/stmtlog"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/timezone"
)

// settingsCache holds parsed values of the settings that every statement needs. It is rebuilt whenever a setting
// changes.
type settingsCache struct {
	version            uint64 // Version of the settings that the cache was built from; 0 if not built yet.
	statementTimeout   time.Duration
	transactionTimeout time.Duration
	lockTimeout        time.Duration
	idleTimeout        time.Duration
	idleInTransaction  time.Duration
	maxStaleness       time.Duration // Negative means no limit.
	valuesPerSecond    int64         // Zero means no limit.
	readOnly           bool
	isolation          isolation
	restoringDump      bool // The session is restoring a dump. See package dump.
	skipsUnsupported   bool // restoringDump is true, and seqd.skip_unsupported is on.
	logged             stmtlog.Rules
	// fastPathOK is true if no setting requires work for each statement. See fastPathAllowed.
	fastPathOK bool
	searchPath string
	// resolution is the result of Identity.ResolutionKey. Cached plans and fast-path responses store this key, and
	// become invalid when it changes. The key is not updated when another session drops the role, so a cache that
	// sessions share must also compare the role.
	resolution string
	style      *pgtypes.Style
	strings    parser.Strings    // Parser options for string literals.
	keepAlive  keepAliveSettings // The values last applied to the connection.
	encoding   *charset.Encoding // Client encoding; nil if no conversion is needed.
}

// cachedSettings returns the settings cache, after rebuilding it if a setting has changed.
func (s *state) cachedSettings() *settingsCache {
	if s.settingsCache == nil || s.settingsCache.version != s.settings.Version() {
		s.readSettings()
	}
	return s.settingsCache
}

func (s *state) readSettings() {
	s.identity.UpdateSuperuser()
	timeout := func(name string) time.Duration {
		return time.Duration(s.settings.Number(name)) * time.Millisecond
	}

	if s.settingsCache == nil {
		s.settingsCache = new(settingsCache)
	}

	path, _ := s.settings.Get("search_path")
	checkBodies, _ := s.settings.Get("check_function_bodies")

	encoding := s.clientEncoding()
	if encoding != s.settingsCache.encoding {
		s.session.setEncoding(encoding)
	}

	literals := s.stringLiterals(encoding)
	style := s.readStyle()
	restoringDump := checkBodies == "off" && s.settings.GetAfterCommit("check_function_bodies") == "off"
	skip, _ := s.settings.Get("seqd.skip_unsupported")
	skipsUnsupported := restoringDump && skip == "on"
	style.Verbatim = skipsUnsupported
	old := s.settingsCache
	sameMode := restoringDump == old.restoringDump && skipsUnsupported == old.skipsUnsupported
	if literals != old.strings || (old.style != nil && (!sameMode || !sameConstants(style, old.style))) {
		s.session.clearTextCaches()
	}

	keepAlive := s.readKeepAlive()
	if keepAlive != s.settingsCache.keepAlive {
		s.session.setKeepAlive(keepAlive)
	}

	*s.settingsCache = settingsCache{
		version:            s.settings.Version(),
		statementTimeout:   timeout("statement_timeout"),
		transactionTimeout: timeout("transaction_timeout"),
		lockTimeout:        timeout("lock_timeout"),
		idleTimeout:        timeout("idle_session_timeout"),
		idleInTransaction:  timeout("idle_in_transaction_session_timeout"),
		maxStaleness:       timeout("seqd.max_staleness"),
		valuesPerSecond:    int64(s.settings.Number("seqd.max_values_per_second")),
		readOnly:           s.transactionSetting("transaction_read_only") == "on",
		isolation:          isolations[s.transactionSetting("transaction_isolation")],
		restoringDump:      restoringDump,
		skipsUnsupported:   skipsUnsupported,
		searchPath:         path,
		resolution:         s.identity.ResolutionKey(),
		style:              style,
		encoding:           encoding,
		strings:            literals,
		keepAlive:          keepAlive,
		logged:             stmtlog.RulesOf(s.settings),
	}

	s.settingsCache.fastPathOK = s.settingsCache.transactionTimeout == 0 && s.settingsCache.valuesPerSecond == 0 &&
		!s.settingsCache.logged.Enabled()
}

// sameConstants reports whether two styles give each constant the same value. Folding a cast to text uses the
// output settings.
func sameConstants(a, b *pgtypes.Style) bool {
	return a.Dates == b.Dates && a.Order == b.Order && a.Escape == b.Escape && a.FloatDigits == b.FloatDigits &&
		a.Intervals == b.Intervals && a.Zone.String() == b.Zone.String() && (a.QuoteAll == nil) == (b.QuoteAll == nil)
}

// readStyle reads the settings that control the text output of values, such as DateStyle and TimeZone.
func (s *state) readStyle() *pgtypes.Style {
	get := func(name string) string {
		v, _ := s.settings.Get(name)
		return v
	}

	st := *pgtypes.Default
	st.Dates, st.Order = pgtypes.ParseDateStyle(get("datestyle"))
	st.Intervals = get("intervalstyle")
	st.FloatDigits, _ = strconv.Atoi(get("extra_float_digits"))
	st.Escape = get("bytea_output") == "escape"

	if get("quote_all_identifiers") == "on" {
		st.QuoteAll = parser.QuoteAllInName
	}
	if zone, ok := timezone.Find(get("timezone")); ok {
		st.Zone = zone
	}

	st.Now = func() int64 {
		s.tx.unrepeatable = true
		return pgtypes.FromUnixMicros(s.transactionTime().UnixMicro()).Int()
	}

	st.Limits = s
	return &st
}
