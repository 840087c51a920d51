package session

import "seqd/server/session/settings"

// Drivers choose a host by asking whether it is a standby, or read-only. Every node but a working leader is shown as a
// standby. A node that cannot allocate values is also shown as read-only, so that target_session_attrs=read-write
// skips it. Both are only displayed: no statement is rejected because of them.
//
// A standby does not report in_hot_standby at the start of a session. Without the report, a driver checks with a query:
// SHOW transaction_read_only for "read-write", and pg_is_in_recovery() for "primary" and "standby". asyncpg and Npgsql
// also use pg_is_in_recovery() for "read-write", so they select only the leader. Reporting "on" in in_hot_standby or in
// default_transaction_read_only would do harm:
//   - libpq would treat a working follower as read-only.
//   - PgBouncer repeats the parameters of its first login to all later clients, even after the node has recovered.
//   - A pooler that tracks default_transaction_read_only would set it on other connections, which then reject nextval.

// isStandby reports whether in_hot_standby is on.
func (s *state) isStandby() bool { return !s.backend.Leads() || !s.backend.Available() }

// updateHotStandby updates in_hot_standby. The client receives a ParameterStatus message for a change, as it does when
// a PostgreSQL standby is promoted.
func (s *Session) updateHotStandby() {
	if standby := s.isStandby(); standby != s.standby {
		s.standby = standby
		s.settings.SetFact("in_hot_standby", settings.OnOff(standby))
	}
}

// shownTransactionSetting is like transactionSetting, but returns the value that clients see.
func (s *state) shownTransactionSetting(name string) string {
	if name == "transaction_read_only" && !s.backend.Available() {
		return "on"
	}
	return s.transactionSetting(name)
}
