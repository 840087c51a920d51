package examples

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// reader simulates a user who follows a page.
type reader struct {
	t             *testing.T
	where         string // The position in the page, for messages.
	keysExtension bool   // PostgreSQL needs the extension seqd_keys.

	scratch string // A directory for scripts and output, outside the page's directory.
	input   io.Writer
	replies *os.File // The shell writes one number for each request.

	psql     string // The command that connects to the current server.
	output   string // The output of the last command.
	standard *job   // The server that runs until the page starts its own.
	jobs     []*job
}

// job is a command that runs in the background.
type job struct {
	command, log string
	pid          int // It is 0 after the job was stopped.
}

func newReader(t *testing.T) *reader {
	r := &reader{t: t, scratch: t.TempDir(), psql: "psql -h 127.0.0.1 -p 5433 -U postgres"}
	repo, err := filepath.Abs(root)
	must.OK(t, errors.Join(err, os.Symlink(seqdserver.BinaryForTest(t), filepath.Join(r.scratch, "seqd"))))
	shell := exec.Command("bash", "-o", "pipefail")
	shell.Dir = t.TempDir()
	shell.Env = []string{"PATH=" + r.scratch + ":" + pgserver.Require(t) + ":" + os.Getenv("PATH"), "HOME=" + shell.Dir,
		"TMPDIR=" + os.TempDir(), "REPO=" + repo, "LC_ALL=C.UTF-8", "SEQD_SOCKET_DIR=off"}
	r.input, err = shell.StdinPipe()
	must.OK(t, err)
	replies, stdout, err := os.Pipe()
	must.OK(t, err)
	r.replies = replies
	shell.Stdout = stdout
	must.OK(t, errors.Join(shell.Start(), stdout.Close()))
	t.Cleanup(func() {
		for _, j := range r.running() {
			if t.Failed() {
				log := r.read(j.log)
				t.Logf("the log of %s:\n%s", j.command, log[max(0, len(log)-1500):])
			}
			r.stop(j, syscall.SIGKILL)
		}

		_ = shell.Process.Kill()
		_ = shell.Wait()
	})

	data := " --data-dir " + filepath.Join(r.scratch, "data")
	r.standard = &job{command: "seqd init" + data + " && exec seqd" + data}
	r.start(r.standard)
	return r
}

func (r *reader) fatalf(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%s: %s", r.where, fmt.Sprintf(format, args...))
}

// write creates a file with the given text, and returns its path.
func (r *reader) write(text string) string {
	f, err := os.CreateTemp(r.scratch, "")
	must.OK(r.t, err)
	_, err = f.WriteString(text)
	must.OK(r.t, errors.Join(err, f.Close()))
	return f.Name()
}

func (r *reader) read(file string) string {
	text, err := os.ReadFile(file)
	must.OK(r.t, err)
	return string(text)
}

// ask runs a command in the shell, followed by a suffix that prints a number. It returns the number and the file that
// receives the command's output.
func (r *reader) ask(command, suffix string) (n int, output string) {
	output = r.write("")
	_, err := fmt.Fprintf(r.input, "source %s </dev/null >%s 2>&1 %s\n", r.write(command+"\n"), output, suffix)
	if err = errors.Join(err, r.replies.SetReadDeadline(time.Now().Add(2*seqdserver.StartTimeout))); err == nil {
		_, err = fmt.Fscanln(bufio.NewReader(r.replies), &n)
	}
	if err != nil {
		r.fatalf("%s\ndid not finish: %v\n%s", command, err, r.read(output))
	}

	return n, output
}

// shell runs a command in the foreground, and returns its exit status.
func (r *reader) shell(command string) int {
	if strings.HasPrefix(command, "seqd init") {
		r.awaitLogs(serverReadyOrEmpty)
	} else {
		r.awaitServers()
	}

	status, output := r.ask(command, "; echo $?")
	r.output = r.read(output)
	return status
}

func (r *reader) start(j *job) { j.pid, j.log = r.ask(j.command, "& echo $!") }

func (r *reader) stop(j *job, signal syscall.Signal) {
	if j.pid != 0 {
		_ = syscall.Kill(j.pid, signal) // The exit status shows whether it had already failed.
		if status, _ := r.ask(fmt.Sprint("wait ", j.pid), "; echo $?"); status != 0 && status <= 128 {
			r.t.Errorf("%s\nexited with status %d\n%s", j.command, status, r.read(j.log))
		}
		j.pid = 0
	}
}

func (r *reader) running() []*job {
	return slices.DeleteFunc(append([]*job{r.standard}, r.jobs...), func(j *job) bool { return j == nil || j.pid == 0 })
}

// These patterns match the log of a server that has started, and also that of one that waits for seqd init.
var (
	serverReady        = regexp.MustCompile(`ready:|psql -h`)
	serverReadyOrEmpty = regexp.MustCompile(serverReady.String() + `|first start`)
)

func (r *reader) awaitServers() { r.awaitLogs(serverReady) }

// awaitLogs waits until the log of every background command matches a pattern.
func (r *reader) awaitLogs(want *regexp.Regexp) {
	for _, j := range r.running() {
		for deadline := time.Now().Add(seqdserver.StartTimeout); ; time.Sleep(10 * time.Millisecond) {
			gone := syscall.Kill(j.pid, 0) != nil
			if want.MatchString(r.read(j.log)) {
				break
			}
			if gone || time.Now().After(deadline) {
				r.fatalf("%s\ndid not become ready", j.command)
			}
		}
	}
}

// retry runs a check, and fails if it returns an error. With repeat, it first tries again for a while.
func (r *reader) retry(repeat bool, check func() error) {
	var err error
	for range seqdserver.Attempts() {
		if err = check(); err == nil || !repeat {
			break
		}
	}

	if err != nil {
		r.fatalf("%v", err)
	}
}

// entry is a command or statement, and the output that the page shows for it.
type entry struct{ typed, shown string }

var (
	psqlPrompt   = regexp.MustCompile(`(?m)^(\w+)=[*!]?[#>] `)
	psqlContinue = regexp.MustCompile(`^\w+[-$('][*!]?[#>] ?`)
	shellPrompt  = regexp.MustCompile(`(?m)^\$ `)
)

// run runs a block.
func (r *reader) run(b *block) {
	shell := b.text
	sql := ""
	if at := psqlPrompt.FindStringIndex(b.text); at != nil {
		shell = b.text[:at[0]]
		sql = b.text[at[0]:]
	}

	switch prompted := shellPrompt.MatchString(shell); {
	case shell == "":
	case b.language == "sql":
		r.statements([]entry{{typed: shell}}, "", b.notes)
	case b.language == "sh" || prompted:
		for _, e := range r.commandsOf(shell, prompted) {
			r.command(e, b.notes)
		}
	default:
		if err := compare(entry{"the previous command", shell}, r.output, b.notes); err != nil {
			r.fatalf("%v", err)
		}
	}

	if sql != "" {
		r.statements(statementsOf(sql), psqlPrompt.FindStringSubmatch(sql)[1], b.notes)
	}
}

// commandsOf splits a block into commands. A command continues until the shell accepts its syntax.
func (r *reader) commandsOf(text string, prompted bool) (found []entry) {
	open := false
	for line := range strings.Lines(text) {
		command, starts := strings.CutPrefix(line, "$ ")
		switch {
		case open:
			found[len(found)-1].typed += line
		case strings.TrimSpace(line) == "" || line[0] == '#':
			continue
		case starts || !prompted || found == nil:
			found = append(found, entry{typed: command})
		default:
			found[len(found)-1].shown += line
			continue
		}

		complaint, err := exec.Command("bash", "-n", "-c", found[len(found)-1].typed).CombinedOutput()
		open = err != nil || len(complaint) > 0 || strings.HasSuffix(line, "\\\n")
	}

	return found
}

// statementsOf splits a transcript of psql into statements.
func statementsOf(text string) (found []entry) {
	for line := range strings.Lines(text) {
		if prompt := psqlPrompt.FindString(line); prompt != "" {
			found = append(found, entry{typed: line[len(prompt):]})
		} else if prompt := psqlContinue.FindString(line); prompt != "" {
			found[len(found)-1].typed += line[len(prompt):]
		} else {
			found[len(found)-1].shown += line
		}
	}

	return found
}

func compare(e entry, output string, notes map[string]string) error {
	if strings.TrimSpace(e.shown) != "" && notes["varies"] == "" && !manual.Matches(e.shown, output) {
		return fmt.Errorf("%s\nprinted\n%s\nbut the page shows\n%s", e.typed, output, e.shown)
	}
	return nil
}

var (
	// seqdCommand matches a command of seqd, after any variables. Its groups are the variables and the first argument.
	seqdCommand = regexp.MustCompile(
		`^((?:\w+=(?:'[^']*'|"[^"]*"|[^\s'"])*\s+(?:\\\n\s*)?)*)seqd(?:\s+(?:\\\n\s*)?(\S+)|$)`)
	exitsSoon   = regexp.MustCompile(`\s(--(help|version|dry-run|print-grants)|-h)\b`)
	lineEnd     = regexp.MustCompile(`(\s+&)?(\s+#[^'"\n]*)?\s*$`)
	psqlCommand = regexp.MustCompile(`^(\w+=('[^']*'|\S*)\s+)*psql\b`)
	psqlInput   = regexp.MustCompile(`\s(-[A-Za-z]*[cfl]\b|--(command|file|list))|[<>|;&]`)
	quoted      = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	sqlError    = regexp.MustCompile(`(?m)^(ERROR|FATAL|invalid command|psql: error)`)
)

// command runs a shell command.
func (r *reader) command(e entry, notes map[string]string) {
	line := lineEnd.ReplaceAllString(e.typed, "")
	if m := seqdCommand.FindStringSubmatch(line); m != nil && !exitsSoon.MatchString(line) {
		if m[2] == "" || m[2] == "serve" || m[2] == "trial" || m[2][0] == '-' {
			r.t.Logf("$ %s &", line)
			j := &job{command: m[1] + "exec " + line[len(m[1]):]}
			r.stop(r.standard, syscall.SIGKILL)

			r.jobs = append(r.jobs, j)
			r.start(j)

			r.retry(true, func() error {
				r.output = r.read(j.log)
				return compare(e, r.output, notes)
			})

			return
		}
	}

	if psqlCommand.MatchString(line) && !psqlInput.MatchString(quoted.ReplaceAllString(line, "")) {
		r.psql, e.shown = line, "" // Only a terminal gets psql's greeting.
	}

	r.retry(notes["retry"] != "", func() error {
		if status := r.shell(e.typed); status != 0 && strconv.Itoa(status) != notes["status"] {
			return fmt.Errorf("%s\nexited with status %d\n%s", line, status, r.output)
		}
		return compare(e, r.output, notes)
	})

	r.t.Logf("$ %s\n%s", line, r.output)
}

// statements runs statements in one session. If database is not empty, the session changes to it first.
func (r *reader) statements(entries []entry, database string, notes map[string]string) {
	const separator = "end-of-output"
	script := ""
	if database != "" {
		script = "\\set QUIET on\n\\connect " + database + "\n\\set QUIET off\n"
	}

	for _, e := range entries {
		script += e.typed + "\n;\n\\echo " + separator + "\n"
	}

	r.retry(notes["retry"] != "", func() error {
		status := r.shell(r.psql + " <" + r.write(script))
		outputs := strings.Split(r.output, separator+"\n")
		if status != 0 || len(outputs) != len(entries)+1 {
			return fmt.Errorf("%s\nfailed with status %d\n%s\n%s", r.psql, status, script, r.output)
		}

		for i, e := range entries {
			r.output = outputs[i]
			r.t.Logf("=# %s\n%s", strings.TrimSpace(e.typed), r.output)
			if sqlError.MatchString(r.output) && !sqlError.MatchString(e.shown) {
				return fmt.Errorf("%s\nfailed\n%s", e.typed, r.output)
			}
			if err := compare(e, r.output, notes); err != nil {
				return err
			}
		}

		return nil
	})
}

// steps runs steps of the notes. They do not change the output that a later text block shows.
func (r *reader) steps(steps []string) {
	defer func(output string) { r.output = output }(r.output)

	for _, step := range steps {
		verb, argument, _ := strings.Cut(step, " ")
		n, _ := strconv.Atoi(argument) // It is 0 if the step has no number.
		switch verb {
		case "sql":
			r.statements([]entry{{typed: argument}}, "", nil)
		case "eventually":
			r.command(entry{typed: argument}, map[string]string{"retry": step})
		case "postgres":
			pg := pgserver.ForTest(r.t, pgserver.Options{
				Port:     cmp.Or(n, 5432),
				Settings: map[string]string{"wal_level": "logical", "wal_writer_delay": "10ms"},
			})
			if r.keysExtension {
				must.OK(r.t, pg.InstallKeysExtension())
			}
		case "stop", "crash", "start":
			r.control(verb, n)
		default:
			r.command(entry{typed: step}, nil)
		}
	}
}

// control stops, kills or restarts the nth background command. If n is 0, it stops or kills all.
func (r *reader) control(verb string, n int) {
	if n < 0 || n > len(r.jobs) || (verb == "start" && (n == 0 || r.jobs[n-1].pid != 0)) {
		r.fatalf("cannot %s background command %d", verb, n)
	}
	if verb == "start" {
		r.start(r.jobs[n-1])
		return
	}

	r.awaitServers()
	jobs := r.running()
	if n > 0 {
		jobs = r.jobs[n-1 : n]
	}

	for _, j := range jobs {
		r.stop(j, map[string]syscall.Signal{"stop": syscall.SIGTERM, "crash": syscall.SIGKILL}[verb])
	}
}
