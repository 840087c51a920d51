package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// installLauncher imitates an installed npm package, and returns the project's directory. Each binary prints its
// platform, its arguments, and a variable whose name the launcher also uses. The program fake/uname prints $UNAME.
func installLauncher(t *testing.T, platforms ...string) string {
	dir := filepath.Join(t.TempDir(), "my project")
	files := map[string]string{
		"node_modules/seqd/bin/seqd.bin": string(npmLauncher),
		"fake/uname":                     "#!/bin/sh\necho \"$UNAME\"",
	}
	for _, platform := range platforms {
		file := "node_modules/seqd/libexec/" + strings.ReplaceAll(platform, "/", "-") + "/seqd"
		files[file] = "#!/bin/sh\nprintf '[%s]' " + platform + ` "$@" "$target"; exit 7`
	}

	for name, text := range files {
		must.OK(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}

	must.OK(t, os.Mkdir(dir+"/node_modules/.bin", 0o755))
	must.OK(t, os.Symlink("../seqd/bin/seqd.bin", dir+"/node_modules/.bin/seqd"))
	return dir
}

// launch runs a shell command in a project, on a machine for which uname -sm prints the given text.
func launch(t *testing.T, dir, uname, command string) (output string, status int) {
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", command)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + dir + "/fake", "UNAME=" + uname, "target=kept"}

	out, _ := cmd.CombinedOutput() // ProcessState has the result.
	return string(out), cmd.ProcessState.ExitCode()
}

func TestLauncherSelectsBinary(t *testing.T) {
	complete := installLauncher(t, splitList(allPlatforms)...)
	partial := installLauncher(t, "linux/amd64")

	for _, c := range []struct {
		dir, uname, want string
		status           int
	}{
		{complete, "Linux x86_64", "[linux/amd64]", 7},
		{complete, "Linux aarch64", "[linux/arm64]", 7},
		{complete, "Darwin x86_64", "[darwin/amd64]", 7},
		{complete, "Darwin arm64", "[darwin/arm64]", 7},
		{complete, "Linux armv7l", "seqd: Linux armv7l is not supported", 126},
		{complete, "FreeBSD amd64", "seqd: FreeBSD amd64 is not supported", 126},
		{partial, "Darwin arm64", "seqd: this package has no binary for darwin-arm64", 126},
	} {
		got, status := launch(t, c.dir, c.uname, "node_modules/.bin/seqd version")
		if !strings.HasPrefix(got, c.want) || status != c.status {
			t.Errorf("%s: got %q and status %d, want %q and %d", c.uname, got, status, c.want, c.status)
		}
	}
}

func TestLauncherFollowsLinks(t *testing.T) {
	dir := installLauncher(t, "linux/amd64")
	must.OK(t, os.Symlink(dir+"/node_modules/.bin/seqd", dir+"/absolute"))
	must.OK(t, os.Symlink("node_modules/.bin", dir+"/tools"))

	for _, command := range []string{
		"node_modules/.bin/seqd",
		"node_modules/seqd/bin/seqd.bin",
		"./absolute",
		"tools/seqd",
		`PATH="$PATH:$PWD/node_modules/.bin"; cd /; seqd`,
		"cd node_modules/.bin; /bin/sh seqd",
	} {
		const want = "[linux/amd64][a b][][*][kept]"
		if got, _ := launch(t, dir, "Linux x86_64", command+" 'a b' '' '*'"); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}
