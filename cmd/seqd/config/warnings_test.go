package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	for _, c := range []struct{ args, variable, file, want string }{
		{variable: "SEQD_DATADIR=/srv",
			want: `unknown environment variable: "SEQD_DATADIR"; did you mean SEQD_DATA_DIR?`},
		{variable: "seqd_listen=127.0.0.1:1", want: "did you mean SEQD_LISTEN?"},
		{variable: "SEQD_PARENT_PID=1", want: `unknown environment variable: "SEQD_PARENT_PID"`},
		{variable: "SEQD_COLOUR=red", want: "seqd help serve"},
		{variable: "SEQD_PORT=6000", want: `no effect on the server: "SEQD_PORT"; did you mean SEQD_LISTEN?`},
		{variable: "SEQD_NODE=alpha", want: "did you mean SEQD_NODE_ID?"},
		{args: "restore b", variable: "SEQD_DATADIR=/srv", want: "did you mean SEQD_DATA_DIR?"},
		{file: "\ndir: /srv", want: "seqd.yaml, line 2: did you mean data-dir?"},
		{file: "prelog: 0", want: "did you mean prelog-max?"},
		{file: "node: alpha", want: "did you mean node-id?"},
		{file: "table-memory: 64", want: "did you mean 64MiB?"},
		{file: "blocks-keep: 30", want: "the duration is only 30s"},
		{file: "data-dir: /srv\u200b", want: `"data-dir"; the value ends with a zero-width space`},
		{file: "data-dir: /srv\u00a0# comment", want: "contains a no-break space"},
		{args: "restore b", variable: "SEQD_DATA_DIR=\ufeff/srv", want: "begins with a byte order mark"},
		{file: `data-dir: "/srv\u2060/seqd"`, want: "U+2060"},
		{variable: "SEQD_SET=search_path=app\u200b", want: `"set"`},
		{variable: "SEQD_PASSWORD=secret\r", want: "white space"},
		{args: "--ephemeral", variable: "SEQD_EXISTING_CLUSTER=true", want: "because the server is ephemeral"},

		{variable: "SEQD_EXISTING_CLUSTER=true"},
		{args: "restore b", file: "existing-cluster: true"},
		{file: "\ufeffdata-dir: /srv/my data \r\nnode-id: db1 # a\u00a0comment\r\n"},
		{variable: "SEQD_DATA_DIR=/srv\r"},
		{variable: "SEQD_SET=search_path=app\r\ntimezone=UTC\r\n"},
		{variable: "SEQD_PASSWORD=two words"},
		{variable: "SEQD_DATA_DIR=/srv", file: "prelog-max: 0"},
		{variable: "SEQD_DATADIR="},
		{variable: "SEQD_PASSWORD=secret"},
		{variable: "SEQD_PASWORD=secret", want: "did you mean SEQD_PASSWORD?"},
		{variable: "SEQD_NODE=127.0.0.1:5533", file: "node: 127.0.0.1:5533"},
		{variable: "SEQD_PORT=tcp://127.0.0.1:5433"},
		{variable: "SEQD_NODES_SERVICE_HOST=127.0.0.1"},
		{args: "restore b", variable: "SEQD_URL=x", file: "listen: 127.0.0.1:1"},
		{args: "restore b", variable: "SEQD_LISTEN=127.0.0.1:1"},
	} {
		t.Run(c.args+c.variable+c.file, func(t *testing.T) {
			for _, name := range seqdVariables() {
				t.Setenv(name, "")
			}

			if name, value, ok := strings.Cut(c.variable, "="); ok {
				t.Setenv(name, value)
			}

			path := filepath.Join(t.TempDir(), "seqd.yaml")
			if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}

			cli, _, err := parse(t, append(strings.Fields(c.args), "--config", path)...)
			if err != nil {
				t.Fatal(err)
			}

			got := cli.Warnings
			if (c.want == "" && len(got) > 0) ||
				(c.want != "" && (len(got) != 1 || !strings.Contains(got[0].String(), c.want))) {
				t.Errorf("warnings are %q, want %q", got, c.want)
			}
		})
	}
}
