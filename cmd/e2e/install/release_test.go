package install

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/packaging/artifact"
)

// releaseCommits maps the releases from which the tests upgrade to their commits. The .deb of 0.8.0 and 0.9.0 has the
// settings as a conffile, and 1.1.0 is the last release whose service created its own cluster.
var releaseCommits = map[string]string{
	"0.8.0": "26f1017f",
	"0.9.0": "aa11c7aa",
	"1.1.0": "05f2f0c15",
	"2.0.0": "017f10ae1",
}

// earlierDeb returns the path of the .deb of a release with a conffile. Building it takes minutes, so unless freshEnv is
// set, the result is a stand-in that has only the conffile. As in the real packages, its comments differ by release.
func earlierDeb(t *testing.T, release string) string {
	t.Helper()

	if os.Getenv(freshEnv) != "" {
		return releasedDeb(t, release)
	}

	text := "# Settings of " + release + "\ndata-dir: /var/lib/seqd\n"
	var deb bytes.Buffer
	must.OK(t, artifact.Deb(&deb, &artifact.Package{
		Name:         "seqd",
		Version:      release,
		Architecture: runtime.GOARCH,
		Summary:      "stand-in",
		Maintainer:   "nobody",
		Files:        []artifact.File{{Path: settings[1:], Mode: 0o644, Body: []byte(text), Config: true}},
	}))

	file := filepath.Join(t.TempDir(), "seqd.deb")
	must.OK(t, os.WriteFile(file, deb.Bytes(), 0o644))
	return file
}

// releasedDeb builds the .deb of one of releaseCommits from the Git history, and returns its path. The
// variable SEQD_RELEASE_<COMMIT> can name the release's binary.
func releasedDeb(t *testing.T, release string) string {
	t.Helper()

	commit := releaseCommits[release]
	sources, err := testenv.Tool("git", "-C", repository(t), "archive", commit).Output()
	if err != nil {
		testskip.Missing(t, testskip.History, fmt.Errorf("%w: commit %s: %w", seqdserver.ErrNoHistory, commit, err))
	}

	binary := os.Getenv("SEQD_RELEASE_" + strings.ToUpper(commit))
	if binary == "" {
		binary, err = seqdserver.Release(commit)
		must.OK(t, err)
	}

	dir, err := seqdserver.Cached("deb-"+commit, binary, func(dir string) error {
		tree := t.TempDir()
		unpack := exec.Command("tar", "-x", "-C", tree)
		unpack.Stdin = bytes.NewReader(sources)
		if out, err := unpack.CombinedOutput(); err != nil {
			return fmt.Errorf("tar: %w\n%s", err, out)
		}

		packaging := testenv.Tool("go", "run", "./cmd/packaging",
			"-only", "deb", "-platforms", "linux/"+runtime.GOARCH, "-binary", binary, "-out", dir)
		packaging.Dir = tree
		packaging.Env = append(packaging.Env, "GOWORK=off", "SOURCE_DATE_EPOCH=1700000000")
		if out, err := packaging.CombinedOutput(); err != nil {
			return fmt.Errorf("packaging %s: %w\n%s", release, err, out)
		}

		return nil
	})
	must.OK(t, err)

	return filepath.Join(dir, fmt.Sprintf("seqd_%s_%s.deb", release, runtime.GOARCH))
}
