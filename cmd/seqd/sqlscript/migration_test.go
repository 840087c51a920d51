package sqlscript

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestDownHalves(t *testing.T) {
	for script, want := range map[string]string{ // The statements of the down half.
		"-- +goose Up\na;\n-- +goose Down\nb;\nc":                           "b;c",
		"--+goose down\r\n-- +goose StatementBegin\r\nb;\r\n":               "b;",
		"-- +migrate Up\na;\n-- +migrate Down notransaction\nb;":            "b;",
		"\ufeff-- migrate:down transaction:false\nb;\n-- migrate:up\na;":    "b;",
		"-- Up Migration\na;\n\n-- Down Migration\n\\i b\n":                 `\i b`,
		"a;\n---- create above / drop below ----\nb;":                       "b;",
		"a;\n-- //@UNDO\n-- SQL to undo the change goes here.\nb;":          "b;",
		"-- migrate:up\na;\n-- migrate:down\n-- b;\n/* c; */\n":             "",
		"-- !Ups\na;\n--- !Downs\nb;":                                       "b;",
		"-- Up\na;\n-----\n-- Down\n-----\nb;":                              "b;",
		"-- migrate:down\n-- Up\nb;":                                        "b;",
		"a;\n-- down\nb;":                                                   "",
		"-- migrate:down\n-- migrate:up\na;":                                "",
		"-- This has no +goose Down, because migrate:down is lossy.\na;":    "",
		"-- +goose Downstream\n-- Down migrations are not supported.\na;":   "",
		"a '\n-- +goose Down\n';\nb $$\n-- migrate:down\n$$;\nc;":           "",
		"/*\n-- +goose Down\n*/\na;\ncopy t from stdin;\n-- migrate:down\n": "",
	} {
		got := ""
		for s := newScanner(strings.NewReader(script)); ; {
			st, err := s.next()
			if err == io.EOF {
				break
			}
			if err == nil && st.copyIn {
				_, err = io.ReadAll(&copyData{script: s})
			}
			if err != nil {
				t.Fatalf("%q: %v", script, err)
			}

			if st.down {
				got += st.sql + st.command
			}
		}

		if got != want {
			t.Errorf("%q: got %q, want %q", script, got, want)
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
		"0002_scale_down.sql":       false,
		"markdown.sql":              false,
		"down.sql/up.sql":           false,
	} {
		if got := halfOfFile(path) == down; got != want {
			t.Errorf("%s: got %t, want %t", path, got, want)
		}
	}
}
