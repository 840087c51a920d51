package settings

import (
	"testing"

	"seqd/protocol/sqlstate"
)

// startedWith returns the settings of a session on a server whose default is the given major version.
func startedWith(t *testing.T, major, application string) *Set {
	t.Helper()

	s := New()
	if err := s.SetServer(VersionParameter, major); err != nil {
		t.Fatal(err)
	}
	if err := s.SetBase("application_name", application); err != nil {
		t.Fatal(err)
	}

	s.FixVersion()
	return s
}

// TestReportedVersion checks that ParameterStatus, SHOW and pg_settings agree.
func TestReportedVersion(t *testing.T) {
	for _, c := range []struct{ major, application, version, number string }{
		{"15", "", ServerVersion, ServerVersionNum},
		{"16", "", "16.0", "160000"},
		{"120", "psql-like", "120.0", "1200000"},
		{"18", "psql", ServerVersion, ServerVersionNum},
		{"18", "pg_dump", ServerVersion, ServerVersionNum},
		{"18", "pg_dumpall", ServerVersion, ServerVersionNum},
		{"18", "pg_restore", ServerVersion, ServerVersionNum},
	} {
		s := startedWith(t, c.major, c.application)
		s.ResetAll()
		s.Isolate(func(func(string, string) bool) {})
		want := map[string]string{"server_version": c.version, "server_version_num": c.number}

		check := func(name, value string) {
			if w, ok := want[name]; ok && value != w {
				t.Errorf("%+v: %s is %s", c, name, value)
			}
		}

		s.Report(check)
		for _, r := range s.All() {
			check(r.Name, r.Value)
			check(r.Name, r.ResetVal)
			check(r.Name, r.Shown)
		}

		if s.ReportsLaterVersion() != (c.version != ServerVersion) {
			t.Errorf("%+v: ReportsLaterVersion is %t", c, s.ReportsLaterVersion())
		}
	}
}

// TestVersionIsFixed checks that a session cannot change its version, but can run what a pooler sends.
func TestVersionIsFixed(t *testing.T) {
	s := startedWith(t, "17", "")
	if _, err := s.Assign(VersionParameter, "16", false); sqlstate.CodeOf(err) != sqlstate.CantChangeRuntimeParam {
		t.Errorf("SET to another version returned %v", err)
	}
	if _, err := s.Assign(VersionParameter, "17", false); err != nil {
		t.Errorf("SET to the same version: %v", err)
	}
	if err := s.Reset(VersionParameter, false); err != nil {
		t.Errorf("RESET: %v", err)
	}
	if _, err := s.Storable(VersionParameter, "16", true); err != nil {
		t.Errorf("ALTER ROLE: %v", err)
	}
	if _, err := s.Assign("application_name", "psql", false); err != nil || !s.ReportsLaterVersion() {
		t.Errorf("SET application_name changed the version, or failed: %v", err)
	}

	for _, bad := range []string{"14", "0", "170000", "latest", ""} {
		if err := New().SetBase(VersionParameter, bad); sqlstate.CodeOf(err) != sqlstate.InvalidParameterValue {
			t.Errorf("version %q returned %v", bad, err)
		}
	}
}
