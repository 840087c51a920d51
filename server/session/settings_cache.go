package session

import (
	"time"

	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/charset"
)

// inForce keeps the settings that every statement needs, in a form that is quick to read. It is
// made anew when a setting changes.
type inForce struct {
	version           uint64 // of the settings that it was made from; 0: not made yet
	statementTimeout  time.Duration
	lockTimeout       time.Duration
	idleTimeout       time.Duration
	idleInTransaction time.Duration
	maxStaleness      time.Duration // negative: no limit
	valuesPerSecond   int64         // 0: no limit
	readOnly          bool
	isolation         isolation
	bounded           bool // lockTimeout or valuesPerSecond is set
	loading           bool // see dump_restore.go
	logged            statementLog
	// plain tells that no setting needs a look at the single statement: see plainDraw.
	plain      bool
	searchPath string
	// resolution is search_path and the current role. As long as it is equal, names mean the same.
	// Plans and the short way rely on it.
	resolution string
	style      *pgtypes.Style
	strings    parser.Strings    // how string constants are read
	watched    vanishing         // what the connection was told
	encoding   *charset.Encoding // of the client; nil: what it sends and gets is UTF-8
}

// inForce reads the settings again if one of them changed.
func (s *view) inForce() *inForce {
	if s.forced == nil || s.forced.version != s.settings.Version() {
		s.readSettings()
	}
	return s.forced
}

func (s *view) readSettings() {
	role := s.currentRole().Name // also updates the setting is_superuser
	timeout := func(name string) time.Duration {
		return time.Duration(s.settings.Number(name)) * time.Millisecond
	}
	if s.forced == nil {
		s.forced = new(inForce)
	}
	path, _ := s.settings.Get("search_path")
	checkBodies, _ := s.settings.Get("check_function_bodies")
	encoding := s.clientEncoding()
	if encoding != s.forced.encoding {
		s.session.speak(encoding)
	}
	literals := s.stringLiterals(encoding)
	if literals != s.forced.strings {
		s.session.forgetTexts()
	}
	watched := s.vanishing()
	if watched != s.forced.watched {
		s.session.watch(watched)
	}
	*s.forced = inForce{
		version:           s.settings.Version(),
		statementTimeout:  timeout("statement_timeout"),
		lockTimeout:       timeout("lock_timeout"),
		idleTimeout:       timeout("idle_session_timeout"),
		idleInTransaction: timeout("idle_in_transaction_session_timeout"),
		maxStaleness:      timeout("seqd.max_staleness"),
		valuesPerSecond:   int64(s.settings.Number("seqd.max_values_per_second")),
		readOnly:          s.transactionSetting("transaction_read_only") == "on",
		isolation:         isolations[s.transactionSetting("transaction_isolation")],
		loading:           checkBodies == "off",
		searchPath:        path,
		resolution:        path + "\x00" + role,
		style:             s.readStyle(),
		encoding:          encoding,
		strings:           literals,
		watched:           watched,
		logged:            s.readStatementLog(),
	}
	s.forced.bounded = s.forced.lockTimeout != 0 || s.forced.valuesPerSecond != 0
	s.forced.plain = s.forced.statementTimeout == 0 && s.forced.valuesPerSecond == 0 && !s.forced.logged.on()
}
