package sqlscript

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// downError returns the error that RejectDown causes for a script, or nil.
func downError(t *testing.T, script string) error {
	t.Helper()

	for s := newScanner(strings.NewReader(script)); ; {
		st, err := s.next()
		if s.halves.err != nil || err == io.EOF {
			return s.halves.err
		}
		if err == nil && st.copyIn {
			_, err = io.ReadAll(&copyData{script: s})
		}
		if err != nil {
			t.Fatalf("%q: %v", script, err)
		}
	}
}

func TestDownHalves(t *testing.T) {
	for _, c := range []struct {
		line   int // The line of the marker.
		script string
	}{
		{3, "-- +goose Up\na;\n-- +goose Down\nb;\nc"},
		{1, "--+goose down\r\n-- +goose StatementBegin\r\nb;\r\n"},
		{1, "-- +goose Up\ra;\r-- +gooseDown\rb;"},
		{1, "-- +goose Down\n-- Up migration 7 has created this.\nb;"},
		{3, "-- +migrate Up\na;\n-- +migrate Down notransaction\nb;"},
		{1, "\ufeff-- migrate:down transaction:false\nb;\n-- migrate:up\na;"},
		{3, "-- migrate:up\na\n-- migrate:down\nb"},
		{1, "-- migrate:down\n-- Up\nb;"},
		{3, "-- ====  UP  ====\na;\n-- ==== DOWN ====\nb;"},
		{4, "-- Up Migration\na;\n\n-- Down Migration\n\\i b\n"},
		{3, "--- up  migration: users\na;\n  -- -- DOWN migrations --\nb;"},
		{1, "-- Down migration of users\nb;\n-- Up migration of users\na;"},
		{2, "a;\n---- Down Migration ----\nb;"},
		{2, "a;\n---- create above / drop below ----\nb;"},
		{2, "a;\n-- //@UNDO\n-- SQL to undo the change goes here.\nb;"},
		{2, "a;\n  --// now @UNDO it\nb;"},
		{3, "-- !Ups\na;\n--- !Downs\nb;"},
		{3, "-- # --- !Ups\na;\n-- # --- !Downs\nb;"},
		{1, "-- users !Downs\nb;\n-- users !Ups\n"},
		{4, "-- Up\na;\n-----\n-- Down\n-----\nb;"},
	} {
		if got, want := downError(t, c.script), errDownHalf(c.line); got == nil || got.Error() != want.Error() {
			t.Errorf("%q: got %v, want the error for line %d", c.script, got, c.line)
		}
	}

	if got := downError(t, "# Users\n\n# --- !Ups\na;"); got != errHashMarker {
		t.Errorf("a marker with #: got %v", got)
	}
}

func TestScriptsWithoutDownHalves(t *testing.T) {
	for _, script := range []string{
		"-- migrate:up\na;\n-- migrate:down\n-- b;\n/* c; */\n;",
		"-- migrate:down\n-- migrate:up\na;",
		"-- migrate:up\na; -- migrate:down\nb;",
		"-- migrate:downgrade\n-- migrate:down-time\na;",
		"a;\n-- down\nb;\n-- up\nc;",
		"-- +goose Up\n-- down\n-- Down migration: see below.\n-- Unlike !Downs\na;",
		"-- This has no +goose Down, because migrate:down is lossy.\na;",
		"-- +goose Downstream\n-- Down migrations are not supported.\na;",
		"-- Down migration: none\n-- Up Migration\na;",
		"-- Up Migration\n-- The down migration is empty.\na;",
		"-- !Ups\na; -- see !Downs\n  -- see !Downs\n-- see !downs\nb;",
		"-- There is no @UNDO.\na # b; -- !Ups",
		"a '\n-- +goose Down\n# !Ups\n';\nb $$\n-- migrate:down\n$$;\nc;",
		"/*\n-- +goose Down\n*/\na;\ncopy t from stdin;\n-- migrate:down\n\\.\nb;",
	} {
		if err := downError(t, script); err != nil {
			t.Errorf("%q: %v", script, err)
		}
	}
}

func TestPairedFiles(t *testing.T) {
	for _, c := range []struct {
		up, down string
		want     bool
	}{
		{"db/1_users.up.sql", "./db/1_users.down.sql", true},
		{"1_create.up.sql.gz", "1_drop.down.sql", true},
		{"1.up.sql", "1.down.sql", true},
		{"users.sql", "users.down.sql", true},
		{"0001.users.sql", "0001.users.rollback.sql", true},
		{"1/up.sql", "1/down.sql", true},
		{"1/migration.sql", "1/down.sql", true},
		{"001.do.create.sql", "001.undo.drop.sql", true},
		{"V1.2__create.sql", "U1.2__drop__old.sql", true},
		{"1-users-up.sql", "1-users-down.sql", true},
		{"1_a.sql", "1_a_down.sql", true},
		{"1.sql", "1_rollback.sql", true},
		{"1_a.sql", "1_a.undo.sql", true},
		{"1_a.do.sql", "1_a.undo.sql", true},

		{"1/up.sql", "2/down.sql", false},
		{"1_users.up.sql", "2_users.down.sql", false},
		{"1.down.sql", "1.down.sql", false},
		{"V1__users.sql", "U1.2__users.sql", false},
		{"vote_up.sql", "vote_down.sql", false},
		{"1_scale.sql", "2_scale_down.sql", false},
	} {
		isPaired := PairedWith([]string{c.up, c.down})
		if isPaired(c.down) != c.want || isPaired(c.up) {
			t.Errorf("%+v: got %t for the down file, and %t for the up file", c, isPaired(c.down), isPaired(c.up))
		}
	}
}

func TestDownFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("1-users-up.sql", nil, 0o600); err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string]bool{
		"1-users-down.sql":          true,
		"001.undo.users.sql":        true,
		"0001.users.rollback.sql":   true,
		"001.do.undo.sql":           false,
		"db/0001_users.down.sql":    true,
		"db/0001_users.down.sql.gz": true,
		"2027_users/down.sql":       true,
		"U1.2__users.sql":           true,
		"0001_users.up.sql":         false,
		"V1.2__users.sql":           false,
		"Users__1.sql":              false,
		"1_a.undo.sql":              true,
		"markdown.sql":              false,
		"down.sql/up.sql":           false,
	} {
		if got := isDownFile(path); got != want {
			t.Errorf("%s: got %t, want %t", path, got, want)
		}
	}
}

// TestAmbiguousDownFiles checks the first file of each directory.
func TestAmbiguousDownFiles(t *testing.T) {
	for files, want := range map[string]bool{
		"1_a_down.sql":                              true,
		"1_a_down.sql 2_b_down.sql README.md":       true,
		"1_a_down.sql 1_a.sql":                      true,
		"2_b_down.sql 1_a_up.sql":                   true,
		"2_b_down.sql 1_a.up.sql":                   true,
		"2_b_down.sql 1_a.sql 1_a_down.sql":         true,
		"2_b_down.sql 1_a.sql 1_a.rollback.sql":     true,
		"3_mark_servers_down.sql 1_a.sql":           false,
		"2_drill-down.sql 1_setup.sql 3_b_down.sql": false,
		"2_scale_down.sql 2_scale_down.undo.sql":    false,
		"V2__scale_down.sql V1__a.sql U1__a.sql":    false,
		"2.do.scale-down.sql 1.do.sql 1.undo.sql":   false,
		"countdown.sql":                             false,
	} {
		dir := t.TempDir()
		names := strings.Fields(files)
		for _, name := range names {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		if got := isDownFile(filepath.Join(dir, names[0])); got != want {
			t.Errorf("%s: got %t, want %t", files, got, want)
		}
	}
}
