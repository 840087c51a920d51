package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNestedWith(t *testing.T) {
	root := resolve(t.TempDir())
	t.Chdir(root)
	files := []string{"app/" + identityFile, "other/" + logFile, "half/" + initFile, "reset/" + initFile, "a/sub/file"}
	for _, dir := range []string{"a", "a/old", "half/data", "volume/data", "reset/" + beforeRecovery("c")} {
		files = append(files, filepath.Join(dir, identityFile), filepath.Join(dir, logFile))
	}

	var err error
	for _, file := range files {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600))
	}

	if err := errors.Join(err, os.Symlink("a/sub", "in"), os.Symlink("../app", "a/out")); err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct{ from, path, want string }{
		{"", "a/data", "/a"},
		{"", root + "/a/x/y/", "/a"},
		{"a", "./seqd-data", "/a"},
		{"", "in/x/y", "/a"},
		{"in", "../data", "/a"},
		{"", "a/out/data", "/a"},
		{"", "half", "/half/data"},

		{"", "a", ""},
		{"", "a/old", ""},
		{"a", "../b", ""},
		{"", "volume/second", ""},
		{"", "app/data", ""},
		{"", "other/data", ""},
		{"", "reset", ""},
		{"", "a/seqd-bench-1/node1", ""},
		{"", "a/seqd-trial-1/node1", ""},
	} {
		t.Chdir(filepath.Join(root, tt.from))
		if got := strings.TrimPrefix(NestedWith(tt.path), root); got != tt.want {
			t.Errorf("in %q, NestedWith(%q) = %q, want %q", tt.from, tt.path, got, tt.want)
		}
	}

	_, err = Open(root+"/volume", Config{})
	if err == nil || !strings.Contains(err.Error(), "--data-dir "+root+"/volume/data") {
		t.Errorf("Open above a data directory: got %v, want an error that names it", err)
	}
}
