package install

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

// imageUser is the user ID that the image runs as.
const imageUser = 65532

// image is seqd's container image, unpacked.
type image struct {
	root            string
	Entrypoint, Env []string
	WorkingDir      string
	Healthcheck     struct{ Test []string }

	forTests *image // The image seqd-test, which has the same files.
}

// unpackImage builds the image, reads its configuration and unpacks its only layer.
func unpackImage(t *testing.T) *image {
	t.Helper()

	content, err := os.ReadFile(pack(t, "image", t.TempDir()))
	must.OK(t, err)
	files := map[string][]byte{}
	for archive := tar.NewReader(bytes.NewReader(content)); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must.OK(t, err)
		files[h.Name], err = io.ReadAll(archive)
		must.OK(t, err)
	}

	var manifest []struct {
		Config string
		Layers []string
	}

	must.OK(t, json.Unmarshal(files["manifest.json"], &manifest))
	i := &image{root: t.TempDir()}
	must.OK(t, json.Unmarshal(files[manifest[0].Config], &struct{ Config *image }{i}))
	i.forTests = &image{root: i.root}
	must.OK(t, json.Unmarshal(files[manifest[1].Config], &struct{ Config *image }{i.forTests}))
	unpack := exec.Command("tar", "--extract", "--gzip", "--same-owner", "--same-permissions", "--directory", i.root)
	unpack.Stdin = bytes.NewReader(files[manifest[0].Layers[0]])

	if output, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, output)
	}

	must.OK(t, os.Chmod(i.root, 0o755))

	// A container engine provides this file.
	must.OK(t, os.WriteFile(filepath.Join(i.root, "etc/hosts"), []byte("127.0.0.1 localhost\n"), 0o644))
	return i
}

// volume returns a new named volume. Like a container engine, it copies the owner and the mode of the image's
// directory.
func (i *image) volume(t *testing.T, path string) mount {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "volume")
	if output, err := exec.Command("cp", "-a", filepath.Join(i.root, path), dir).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v\n%s", err, output)
	}
	return mount{dir, path}
}

// container runs the image's programs in their own namespaces, as a container engine would.
type container struct {
	t       *testing.T
	image   *image
	machine *machine
	env     []string
	process *proc.Process // The entry point.
}

func (i *image) create(t *testing.T, network, env []string, mounts ...mount) *container {
	t.Helper()
	return &container{
		t:       t,
		image:   i,
		machine: newMachine(t, i.root, network, mounts...),
		env:     slices.Concat(i.Env, env),
	}
}

func (c *container) command(user int, args ...string) *exec.Cmd {
	cmd := c.machine.command(user, args...)
	cmd.Env = c.env
	i := slices.IndexFunc(cmd.Args, func(arg string) bool { return strings.HasPrefix(arg, "--wd=") })
	cmd.Args[i] += c.image.WorkingDir
	return cmd
}

// start starts the entry point.
func (c *container) start(args ...string) *container {
	c.t.Helper()
	return c.startAs(imageUser, args...)
}

// startAs is like start, with the option --user.
func (c *container) startAs(user int, args ...string) *container {
	c.t.Helper()
	process, err := proc.Start(c.command(user, slices.Concat(c.image.Entrypoint, args)...), syscall.SIGKILL, nil)
	must.OK(c.t, err)
	c.t.Cleanup(func() { _ = end(process, syscall.SIGKILL) })
	c.process = process
	return c
}

// expect runs a command in the container, like docker exec. It checks the exit status, and that the output contains
// the given text.
func (c *container) expect(status int, text string, args ...string) {
	c.t.Helper()
	cmd := c.command(imageUser, args...)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(output), text) {
		c.t.Errorf("%q: got %v, want exit status %d and %q:\n%s", args, err, status, text, output)
	}
}

// healthy runs the image's health check.
func (c *container) healthy() bool {
	return c.command(imageUser, c.image.Healthcheck.Test[1:]...).Run() == nil
}

// await waits until a condition is true.
func (c *container) await(condition func() bool) *container {
	c.t.Helper()
	for range seqdserver.Attempts() {
		if condition() {
			return c
		}
	}

	c.t.Fatalf("the container did not reach the expected state:\n%s", c.process.Tail())
	return nil
}

// awaitLog waits until the container has logged text the given number of times.
func (c *container) awaitLog(text string, times int) *container {
	c.t.Helper()
	return c.await(func() bool { return strings.Count(c.process.Tail(), text) == times })
}

// awaitEmpty waits until the server says that it waits for data in a directory.
func (c *container) awaitEmpty(dir string) *container {
	c.t.Helper()
	return c.await(func() bool { return strings.Contains(c.process.Tail(), "the data directory "+dir+" is empty") })
}

func (c *container) stop() {
	c.t.Helper()
	if err := end(c.process, syscall.SIGTERM); err != nil || c.process.ExitCode() != 0 {
		c.t.Fatalf("the container did not stop cleanly: %v\n%s", err, c.process.Tail())
	}
}
