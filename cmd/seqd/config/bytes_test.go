package config

import (
	"os"
	"testing"
)

func TestBytes(t *testing.T) {
	for text, want := range map[string]Bytes{
		"128MiB": 128 << 20, "64MB": 64 << 20, "1GB": 1 << 30, "1.5 GiB": 3 << 29,
		"512kB": 512 << 10, "1000": 1000, "7B": 7, "2t": 2 << 40,
		"512Mi": 512 << 20, "1.125Gi": 1152 << 20,
	} {
		var b Bytes
		if err := b.UnmarshalText([]byte(text)); err != nil || b != want {
			t.Errorf("%s: %d, %v", text, b, err)
		}
		var again Bytes
		if err := again.UnmarshalText([]byte(want.String())); err != nil || again != want {
			t.Errorf("%s reads back as %d, %v", want, again, err)
		}
	}

	for _, text := range []string{"", "MB", "-1", "1XB", "nan", "inf", "1 2", "99999999TB"} {
		if err := new(Bytes).UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q was accepted as a size, want an error", text)
		}
	}
}

func TestMemoryFlags(t *testing.T) {
	file := t.TempDir() + "/c.yaml"
	if err := os.WriteFile(file, []byte("statement-memory: 64MB\nquery-memory: 1073741824\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	cli, _, err := parse(t, "--config", file)
	if err != nil {
		t.Fatal(err)
	}
	if cli.Serve.StatementMemory != 64<<20 || cli.Serve.QueryMemory != 1<<30 {
		t.Errorf("%s, %s", cli.Serve.StatementMemory, cli.Serve.QueryMemory)
	}
	if _, _, err := parse(t, "--query-memory", "10"); err == nil {
		t.Error("--query-memory 10 was accepted, want an error")
	}
}
