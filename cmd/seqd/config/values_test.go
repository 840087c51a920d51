package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// withFile parses a configuration file that contains text.
func withFile(t *testing.T, text string, args ...string) (*Serve, error) {
	t.Helper()

	path := filepath.Join(t.TempDir(), "seqd.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	cli, _, err := parse(t, append(args, "--config", path)...)
	if err != nil {
		return nil, err
	}

	return &cli.Serve, nil
}

// TestEquivalentFiles checks that different encodings and spellings of a configuration give the same settings.
func TestEquivalentFiles(t *testing.T) {
	plain := "# Für alle\njoin: a:5533,b:5533\nmax-connections: 100\nauth-timeout: 5m\nephemeral: true\nlog-level: info\nmax-message-size: 67108864\n"
	var wide strings.Builder
	for _, c := range plain {
		wide.WriteString(string([]byte{byte(c), byte(c >> 8)}))
	}

	for name, text := range map[string]string{
		"plain":             plain,
		"lines of Windows":  strings.ReplaceAll(plain, "\n", "\r\n"),
		"byte order mark":   "\ufeff" + plain,
		"UTF-16":            "\xff\xfe" + wide.String(),
		"blank after comma": strings.ReplaceAll(plain, ",", ", "),
		"list":              strings.ReplaceAll(plain, "a:5533,b:5533", "\n  - a:5533\n  - b:5533"),
		"list in a line":    strings.ReplaceAll(plain, "a:5533,b:5533", `[a:5533, "b:5533"]`),
		"alias":             strings.ReplaceAll(plain, "a:5533,b:5533", "&nodes [a:5533, b:5533]\nnode-id:"),
		"as postgresql.conf": "join: 'a:5533, b:5533'\nmax_connections: 0100\nauth_timeout: 5min\nephemeral: on\n" +
			"log_level: INFO\nmax_message_size: 64MB\n",
		"units with blanks": "join: a:5533,b:5533\nmax-connections: 1e2\nauth-timeout: 300\nephemeral: 'yes'\nlog-level: notice\nmax-message-size: 64 MB\n",
		"between ---":       "---\n" + plain + "---\n",
		"JSON": `{"join": ["a:5533", "b:5533"], "max-connections": 100, "auth-timeout": "5min", "ephemeral": true,
	"log-level": "\u0069nfo", "max-message-size": "64MB", "data-dir": "\/srv\/\ud83d\ude00"}`,
	} {
		s, err := withFile(t, text)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if !slices.Equal(s.Join, []string{"a:5533", "b:5533"}) || s.MaxConnections != 100 ||
			s.AuthTimeout != 5*time.Minute || !s.Ephemeral || s.LogLevel != "info" || s.MaxMessageSize != 64<<20 {
			t.Errorf("%s: %+v", name, s)
		}
		if name == "JSON" && s.DataDir != "/srv/😀" {
			t.Errorf("%s: data in %s", name, s.DataDir)
		}
	}

	_, err := withFile(t, strings.ReplaceAll(plain, "ü", "\xfc"))
	if err == nil || !strings.Contains(err.Error(), "line 1: the text is not UTF-8") {
		t.Errorf("Latin-1: got %v", err)
	}
}

func TestLatin1PasswordIsRejected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(path, []byte("f\xfcr\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	_, _, err := parse(t, "--password-file", path)
	if err == nil || !strings.Contains(err.Error(), path+": line 1: the text is not UTF-8") {
		t.Errorf("got %v", err)
	}
}

// TestEmptyIsNotSet checks that an empty key or environment variable counts as unset.
func TestEmptyIsNotSet(t *testing.T) {
	t.Setenv("SEQD_MAX_CONNECTIONS", "")
	t.Setenv("SEQD_TLS_CERT", " ")
	t.Setenv("SEQD_LISTEN", "")
	t.Setenv("SEQD_CONFIG", "")

	if _, _, err := parse(t); err != nil {
		t.Error(err)
	}

	s, err := withFile(t, "data-dir:\nnode-id:\njoin:\nlog-level: ~\nmax-connections: 7\n")
	if err != nil {
		t.Fatal(err)
	}
	if s.DataDir != "./seqd-data" || s.NodeID != "" || len(s.Join) > 0 ||
		s.LogLevel != "info" || s.MaxConnections != 7 {
		t.Errorf("%+v", s)
	}
}

// TestRejectedLines checks that an error names the file, the line and the key, and suggests a correction.
func TestRejectedLines(t *testing.T) {
	for text, want := range map[string]string{
		"listen: 127.0.0.1:1\nlisen: 127.0.0.1:1": "line 2: unknown setting lisen, did you mean listen?",
		"dataDir: /srv":                                   "did you mean data-dir?",
		"SEQD_DATA_DIR: /srv":                             "did you mean data-dir?",
		"--data-dir: /srv":                                "did you mean data-dir?",
		"port: 5433":                                      "did you mean listen?",
		"authentication_timeout: 1min":                    "did you mean auth-timeout?",
		"colour: red":                                     "line 1: unknown setting colour",
		"seqd:\n  listen: 127.0.0.1:1":                    "line 1: unknown setting seqd (settings must be top-level",
		"# mine\n[server]\nlisten = \"127.0.0.1:1\"":      "line 2: TOML",
		"warn-used: 500%":                                 `line 1: --warn-used: expected a percentage as a whole number from 0 to 100, not "500%"`,
		"warn-used: 75.5":                                 "whole number",
		"listen: 127.0.0.1:1\ndata-dir:\u00a0/srv":        "line 2 contains a no-break space (U+00A0)",
		"\nmax-connections: many":                         `line 2: --max-connections: expected a whole number, not "many"`,
		"\nmax-connections: 99999999999999999999":         "line 2: --max-connections: 99999999999999999999 is too large",
		"\n\nlisten: nonsense":                            "line 3: --listen",
		"auth-timeout: soon":                              "line 1: --auth-timeout: expected a duration, such as 30s",
		"ephemeral: perhaps":                              "line 1: --ephemeral: expected \"on\" or \"off\"",
		"log-level: loud":                                 "line 1: --log-level",
		"data-dir: [a, b]":                                "line 1: --data-dir: expected one value, not a list",
		"set:\n  - timezone: UTC":                         `line 1: --set: expected a list of NAME=VALUE, such as "- timezone=UTC"`,
		"set:\n  timezone: UTC":                           "line 1: --set: expected a list of NAME=VALUE",
		"join:\n  - 127.0.0.1: 5533":                      "line 1: --join: expected a list of values, not nested keys",
		"data-dir: {a: b}":                                "line 1: --data-dir: expected a value, not nested keys",
		"listen: 127.0.0.1:1\n---\nephemeral: true":       "line 3: a second YAML document",
		"listen: 127.0.0.1:1\nlisten: 127.0.0.1:2":        `line 2: mapping key "listen" already defined at line 1`,
		"data-dir: a\ndata_dir: b":                        "line 2: data_dir was already set on line 1",
		"listen = 127.0.0.1:5433":                         "line 1: expected \"key: value\" lines",
		"- listen":                                        "line 1: expected \"key: value\" lines",
		"max-connections: 5\nlisten: [":                   "invalid YAML near line 2: ",
		"ephemeral: on\n\tnode-id: a":                     "line 2 begins with a tab",
		"\u00a0\u00a0database: a":                         "no-break space",
		"ephemeral: on\n  node-id: a":                     "near line 2: mapping values are not allowed in this context; check the indentation",
		"ephemeral: on\nnode-id:a\njoin: b:1":             "near line 2: could not find expected ':'",
		"ephemeral: on\nlisten = a:1\njoin: b:1":          "near line 2: could not find expected ':'",
		"join: [a:1,\n  b:1]\nlisten: *:5433":             "invalid YAML near line 3: ",
		"ephemeral: on\nlisten: [::]:5433":                "special characters in plain single quotes",
		"data-dir: \"/srv\nephemeral: on":                 "near line 2: found unexpected end of stream",
		`data-dir: "C:\data"`:                             "invalid YAML: found unknown escape character",
		"max-connections: 10.000":                         "10.000 is ambiguous; if you mean 10000,",
		"table-memory: 1.024MB":                           "1.024 is ambiguous",
		"table-memory: 1.5":                               "expected a size",
		"max-staleness: 1.500":                            "1.500 is ambiguous",
		"blocks-keep: 1M":                                 "expected a duration",
		"data-dir: $SEQD_TEST_UNSET/ids":                  "SEQD_TEST_UNSET, which is not set",
		"join: a:5533\nbootstrap-expect: 3\nnode-id: a b": "line 3: --node-id",
	} {
		_, err := withFile(t, text)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "seqd.yaml") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// TestNumbers checks the accepted number formats. A leading zero does not make a number octal.
func TestNumbers(t *testing.T) {
	for text, want := range map[string]uint64{
		"010000": 10000, "08": 8, "0": 0, "00": 0, "1e6": 1000000, "0x10": 16, "1_000": 1000, " 5 ": 5,
	} {
		cli, _, err := parse(t, "restore", "--skip", text, "b")
		if err != nil || *cli.Restore.Skip != want {
			t.Errorf("%s: %v", text, err)
		}
	}

	for _, text := range []string{"1.5", "10,000", "100.000", "1.000.000", "ten", "", "inf"} {
		if _, _, err := parse(t, "restore", "--skip", text, "b"); err == nil {
			t.Errorf("%q was accepted as a number, want an error", text)
		}
	}

	cli, _, err := parse(t, "bench", "--cache", "1, 010, 100")
	if err != nil || !slices.Equal(cli.Bench.Cache, []int64{1, 10, 100}) {
		t.Errorf("%v, %v", cli, err)
	}
}

func TestDurations(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"1m30s":   90 * time.Second,
		"30":      30 * time.Second,
		"1min":    time.Minute,
		"1.5 min": 90 * time.Second,
		"500ms":   500 * time.Millisecond,
		"1d":      24 * time.Hour,
		"1d12h":   36 * time.Hour,
		"2H":      2 * time.Hour,
		"1.250s":  1250 * time.Millisecond,
		"2h":      2 * time.Hour,
		"1000us":  time.Millisecond,
	} {
		cli, _, err := parse(t, "--auth-timeout", text)
		if err != nil || cli.Serve.AuthTimeout != want {
			t.Errorf("%s: %v", text, err)
		}
	}

	cli, _, err := parse(t, "--max-staleness=-1")
	if err != nil || cli.Serve.MaxStaleness != -time.Millisecond {
		t.Errorf("%v", err)
	}
}

// TestDataDir checks that ~ and quotes are treated as in a shell, unless a directory with the literal name exists,
// as created by release 0.1.0.
func TestDataDir(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/joe")

	for _, c := range []struct{ text, want, literal string }{
		{`~`, "/home/joe", "~"},
		{`~/data`, "/home/joe/data", "~/data"},
		{`$HOME/ids`, "/home/joe/ids", "$HOME/ids"},
		{`${HOME}-ids`, "/home/joe-ids", "${HOME}-ids"},
		{`a$b`, "a$b", ""},
		{`"/srv/a b"`, "/srv/a b", ""},
		{`'data'`, "data", "'data'"},
		{`~joe`, "~joe", ""},
		{`./seqd-data`, "./seqd-data", ""},
	} {
		for range 2 {
			cli, _, err := parse(t, "--data-dir="+c.text)
			if err != nil || cli.Serve.DataDir != c.want {
				t.Errorf("%s: %v", c.text, err)
			}

			cli, _, err = parse(t, "restore", "--data-dir="+c.text, "b")
			if err != nil || cli.Restore.DataDir != c.want {
				t.Errorf("restore to %s: %v", c.text, err)
			}
			if c.literal == "" {
				break
			}
			if err := os.MkdirAll(c.literal, 0o700); err != nil {
				t.Fatal(err)
			}

			c.want = c.literal
		}
	}
}

func TestKeywordsIgnoreCase(t *testing.T) {
	s, err := withFile(t, "cluster-listen: OFF\nsocket-dir: Off\nadmin-listen: false\n")
	if err != nil || s.ClusterAddress() != "" || len(s.SocketDirs()) > 0 || s.AdminListen != "" {
		t.Errorf("%+v, %v", s, err)
	}
	if s, err = withFile(t, "socket-dir: AUTO\n"); err != nil || !s.DefaultSocketDir() {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestEmptyValueOfRepeatedFlag(t *testing.T) {
	for _, args := range [][]string{
		{"--init", ""}, {"cert", "--bundle", "192.0.2.1", "--bundle", ""},
	} {
		if _, _, err := parse(t, args...); err == nil || !strings.Contains(err.Error(), "the value is empty") {
			t.Errorf("%q: %v", args, err)
		}
	}
}
