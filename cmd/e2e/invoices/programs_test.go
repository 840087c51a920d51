package invoices

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testenv"
	"seqd/cmd/seqd/tools/proc"
)

// program is one of the examples. It connects to the proxies that listen has started in the directory sockets.
type program struct {
	name  string
	start func(sockets string, args []string) (*process, error)
}

// process is a running program.
type process struct {
	*os.Process
	output io.ReadCloser
	// status waits for the process after its output has ended. It returns the exit status or killed, and the output
	// without anything that the program itself has not printed.
	status func(output string) (int, string)
}

// killed is the status of a process that a signal has ended.
const killed = -1

// wait returns the status and the output. It kills a process that has been silent for too long.
func (p *process) wait() (status int, output string, err error) {
	defer p.output.Close()

	const patience = 2 * seqdserver.StartTimeout
	watchdog := time.AfterFunc(patience, func() { _ = p.Kill() })
	var text strings.Builder
	for lines := bufio.NewScanner(p.output); lines.Scan(); {
		fmt.Fprintln(&text, lines.Text())
		watchdog.Reset(patience)
	}

	if !watchdog.Stop() {
		err = errors.New("the process made no progress")
	}

	status, output = p.status(text.String())
	return status, output, err
}

var (
	host = regexp.MustCompile(`\b(ids[123]|db1)\b`)
	// These match where the programs use their hosts.
	goAddress     = regexp.MustCompile(`(ParseConfig\(|New\(ctx, )(\w+URL)`)
	pythonAddress = regexp.MustCompile(`(host=)(host\.strip\("\[\]"\))|(connect\()(SHOP)`)
)

// timeLimit makes the programs read their time limit, in seconds, from the file that listen creates.
var timeLimit = strings.NewReplacer(
	"const timeLimit = 30 * time.Second", `var seconds, _ = os.ReadFile(expand("$SOCKETS/limit"))
		var timeLimit, _ = time.ParseDuration(string(seconds) + "s")`,
	"TIME_LIMIT = 30", `TIME_LIMIT = int(open(expandvars("$SOCKETS/limit")).read())`)

// source returns an example in which each host is a subdirectory of $SOCKETS.
func source(t *testing.T, file string) string {
	return timeLimit.Replace(host.ReplaceAllString(seqdserver.Sources(t, manual.Example(t, file)), "$$SOCKETS/$1"))
}

func writeFiles(dir string, files map[string]string) error {
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func goProgram(t *testing.T) program {
	files := map[string]string{"expand.go": `package main; import "os"; var expand = os.ExpandEnv`}
	for _, name := range []string{"invoices.go", "pool.go"} {
		files[name] = goAddress.ReplaceAllString(source(t, name), "${1}expand($2)")
	}

	key := fmt.Sprint(runtime.Version(), seqdserver.Sources(t, manual.Path(t, "go.mod")), files)
	dir, err := seqdserver.Cached("invoices", key, func(dir string) error {
		if err := writeFiles(dir, files); err != nil {
			return err
		}

		line := []string{"build", "-ldflags=-s -w", "-o", filepath.Join(dir, "invoices")}
		for name := range files {
			line = append(line, filepath.Join(dir, name))
		}

		if out, err := testenv.Tool("go", line...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}

		return nil
	})

	must.OK(t, err)
	return program{"Go", func(sockets string, args []string) (*process, error) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "invoices"), args...)
		cmd.Env = append(proc.Environment(), "SOCKETS="+sockets)

		output, err := cmd.StdoutPipe()
		if err == nil {
			cmd.Stderr = cmd.Stdout
			err = cmd.Start()
		}

		return &process{cmd.Process, output, func(output string) (int, string) {
			_ = cmd.Wait()
			return cmd.ProcessState.ExitCode(), output
		}}, err
	}}
}

func pythonProgram(t *testing.T) program {
	dir := shortTempDir(t)
	files := map[string]string{}
	for _, name := range []string{"invoices.py", "ids.py"} {
		text := pythonAddress.ReplaceAllString(source(t, name), "$1${3}expandvars($2$4)")
		files[name] = strings.Replace(text, "\nimport ", "\nfrom os.path import expandvars\nimport ", 1)
	}

	must.OK(t, writeFiles(dir, files))
	socket := filepath.Join(dir, "socket")
	ready := make(chan struct{})
	cmd := exec.Command(clientenv.Python(t), "-c", seqdserver.Sources(t, "testdata/fork.py"),
		socket, filepath.Join(dir, "invoices.py"))
	cmd.Env = append(proc.Environment(), "LC_ALL=C.UTF-8")

	server, err := proc.Start(cmd, syscall.SIGKILL, func(line string) {
		if line == "ready" {
			close(ready)
		}
	})

	must.OK(t, err)
	t.Cleanup(func() { _ = server.Stop(syscall.SIGKILL, seqdserver.StopTimeout) })

	select {
	case <-ready:
	case <-server.Done():
		t.Fatalf("fork.py failed:\n%s", server.Tail())
	case <-time.After(seqdserver.StartTimeout):
		t.Fatal("fork.py did not start")
	}

	return program{
		"Python",
		func(sockets string, args []string) (*process, error) { return fork(socket, sockets, args) },
	}
}

// fork asks testdata/fork.py for a process.
func fork(socket, sockets string, args []string) (*process, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return nil, err
	}

	var pid int
	if _, err := fmt.Fscanln(conn, &pid); err != nil {
		return nil, errors.Join(err, conn.Close())
	}

	p, err := os.FindProcess(pid)
	if err == nil {
		_, err = fmt.Fprintln(conn, sockets, strings.Join(args, " "))
	}

	return &process{p, conn, func(output string) (int, string) {
		for status := range 2 {
			if before, found := strings.CutSuffix(output, fmt.Sprintln("exit", status)); found {
				return status, before
			}
		}
		return killed, output
	}}, err
}

// shortTempDir replaces t.TempDir, whose path can be too long for a socket.
func shortTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "inv")
	must.OK(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
