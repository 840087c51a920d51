package testserver

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// reporterVariable turns the test program into the command of seqd run.
const reporterVariable = "REPORT_SIGNALS"

// The reporter prints each signal that it receives, and whether the server is still there. SIGUSR2 ends it.
func init() {
	if os.Getenv(reporterVariable) == "" {
		return
	}

	signals := make(chan os.Signal, 16)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR2)
	fmt.Println("terminal:", term.IsTerminal(0))

	for sig := range signals {
		if sig == syscall.SIGUSR2 {
			os.Exit(3)
		}
		_, err := net.Dial("tcp", os.ExpandEnv("$PGHOST:$PGPORT"))
		fmt.Println(sig, err)
	}
}

// reporter is a seqd run that has a terminal and a session of its own.
type reporter struct {
	*exec.Cmd
	t        *testing.T
	home     string
	keyboard *os.File
	output   *bufio.Reader
}

func startReporter(t *testing.T) *reporter {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	must.OK(t, err)
	t.Cleanup(func() { _ = keyboard.Close() })

	must.OK(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	must.OK(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	must.OK(t, err)
	defer terminal.Close()

	self, err := os.Executable()
	must.OK(t, err)
	r := &reporter{Cmd: command(t, "--", self), t: t, home: t.TempDir(), keyboard: keyboard}
	r.Env = append(r.Env, reporterVariable+"=1", "HOME="+r.home)
	r.Stdin, r.Stderr, r.SysProcAttr = terminal, t.Output(), &syscall.SysProcAttr{Setsid: true, Setctty: true}
	output, err := r.StdoutPipe()
	must.OK(t, err)
	r.output = bufio.NewReader(output)
	must.OK(t, r.Start())
	r.expect("terminal: true")

	return r
}

func (r *reporter) expect(want string) {
	r.t.Helper()
	if got, err := r.output.ReadString('\n'); strings.TrimSpace(got) != want {
		r.t.Fatalf("got %q and %v, want %q", got, err, want)
	}
}

// children returns the processes of seqd run whose command line contains a word.
func (r *reporter) children(word string) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		var pid int
		status, _ := os.ReadFile("/proc/" + entry.Name() + "/status")
		line, _ := os.ReadFile("/proc/" + entry.Name() + "/cmdline")
		_, err := fmt.Sscan(entry.Name(), &pid)
		if err == nil && strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", r.Process.Pid)) &&
			strings.Contains(string(line), word) {
			pids = append(pids, pid)
		}
	}

	return pids
}

// awaitWitness waits until a witness has replaced the previous one, and returns its pid.
func (r *reporter) awaitWitness(previous int) int {
	r.t.Helper()

	// A shell that has not yet become the witness may handle the signal in its own way.
	var witnesses []int
	sqltest.Eventually(r.t, "a new witness has started", func() bool {
		witnesses = r.children("cat\x00")
		return len(witnesses) == 1 && witnesses[0] != previous && len(r.children("ulimit")) == 0
	})

	return witnesses[0]
}

// pause stops seqd run, but not its command.
func (r *reporter) pause() {
	r.t.Helper()
	must.OK(r.t, r.Process.Signal(syscall.SIGSTOP))

	var info unix.Siginfo
	must.OK(r.t, unix.Waitid(unix.P_PID, r.Process.Pid, &info, unix.WSTOPPED, nil))
}

// finish ends the command, and checks that it has received no further signal.
func (r *reporter) finish() {
	r.t.Helper()
	must.OK(r.t, r.Process.Signal(syscall.SIGUSR2))
	rest, _ := io.ReadAll(r.output)
	if err := r.Wait(); r.ProcessState.ExitCode() != 3 || len(rest) > 0 || serverIsLeft(r.home) {
		r.t.Errorf("got %v and the further output %q; server left: %t", err, rest, serverIsLeft(r.home))
	}
}

func TestCommandGetsEachSignalOnce(t *testing.T) {
	cases := []struct {
		signal syscall.Signal
		sender string
	}{
		{syscall.SIGINT, "\x03"}, {syscall.SIGQUIT, "\x1c"}, {syscall.SIGINT, "process"}, {syscall.SIGTERM, "process"},
		{syscall.SIGHUP, "process"}, {syscall.SIGINT, "group"}, {syscall.SIGTERM, "group"},
	}

	for _, c := range testskip.Cases(t, cases[:3], cases) {
		t.Run(fmt.Sprintf("%v to %q", c.signal, c.sender), func(t *testing.T) {
			t.Parallel()

			r := startReporter(t)
			previous := 0
			for range 2 {
				previous = r.awaitWitness(previous)

				var err error
				switch c.sender {
				case "process":
					err = r.Process.Signal(c.signal)
				case "group":
					err = syscall.Kill(-r.Process.Pid, c.signal)
				default:
					_, err = r.keyboard.WriteString(c.sender)
				}

				must.OK(t, err)
				r.expect(c.signal.String() + " <nil>")
			}

			// The earlier signals must not hide one that only seqd run receives.
			r.awaitWitness(previous)
			must.OK(t, r.Process.Signal(c.signal))
			r.expect(c.signal.String() + " <nil>")

			r.finish()
		})
	}
}

// TestOvertakenSignalIsNotRepeated makes seqd run handle a signal to the group after a later one to the process. The
// kernel delivers pending signals by their numbers, so SIGHUP usually overtakes SIGTERM if the process was stopped.
func TestOvertakenSignalIsNotRepeated(t *testing.T) {
	t.Parallel()

	r := startReporter(t)
	first := r.awaitWitness(0)
	r.pause()

	must.OK(t, syscall.Kill(-r.Process.Pid, syscall.SIGTERM))
	r.expect("terminated <nil>")

	must.OK(t, r.Process.Signal(syscall.SIGHUP))
	must.OK(t, r.Process.Signal(syscall.SIGCONT))
	r.expect("hangup <nil>")

	r.awaitWitness(first)
	r.finish()
}

// TestKilledWitnessHidesNoLaterSignal sends SIGTERM to the witness alone, as "killall cat" would.
func TestKilledWitnessHidesNoLaterSignal(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	r := startReporter(t)
	first := r.awaitWitness(0)
	must.OK(t, syscall.Kill(first, syscall.SIGTERM))
	sqltest.Eventually(t, "the witness has died", func() bool { return len(r.children("cat\x00")) == 0 })

	must.OK(t, r.Process.Signal(syscall.SIGHUP))
	r.expect("hangup <nil>")
	time.Sleep(2 * time.Second) // The relay's maxOvertaking.

	must.OK(t, r.Process.Signal(syscall.SIGTERM))
	r.expect("terminated <nil>")
	r.finish()
}

func TestNothingOutlivesAKill(t *testing.T) {
	r := startReporter(t)
	must.OK(t, r.Process.Kill())
	_ = r.Wait() // The error is the signal.
	sqltest.Eventually(t, "the server and the command have exited", func() bool { return !serverIsLeft(r.home) })
}

func TestCrashOfTheServerFailsTheRun(t *testing.T) {
	// The command waits until seqd run has collected the server's exit status.
	got := run(t, command(t, "--", "sh", "-c", `for status in $(grep -ls "^PPid:.$PPID$" /proc/[0-9]*/status); do
		dir=${status%/status}; grep -qs -e '[-]-ephemeral' $dir/cmdline && server=$dir; done
		kill -KILL ${server#/proc/}; while [ -e $server ]; do sleep 0.01; done`))
	if got.status != 125 || !strings.Contains(got.stderr, "the temporary server exited") {
		t.Errorf("got %+v", got)
	}
}

func TestIgnoredHangupStaysIgnored(t *testing.T) {
	cmd := command(t, "--", "sh", "-c", "kill -HUP $$ $PPID; echo survived")
	cmd.Path = "/bin/sh"
	cmd.Args = append([]string{"sh", "-c", `trap "" HUP; exec "$@"`, "sh"}, cmd.Args...)
	if got := run(t, cmd); got.stdout != "survived\n" || got.status != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestInterruptedCommandInterruptsTheCaller(t *testing.T) {
	cmd := command(t, "--", "sh", "-c", "kill -INT $PPID; exec sleep 600")
	run(t, cmd)
	if cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGINT {
		t.Errorf("got %v, want death by SIGINT", cmd.ProcessState)
	}
}

// TestServerEndsDuringInit kills seqd run while its server waits for the rest of a script.
func TestServerEndsDuringInit(t *testing.T) {
	t.Parallel()

	script, unfinished, err := os.Pipe()
	must.OK(t, err)
	defer script.Close()
	defer unfinished.Close()

	home := t.TempDir()
	cmd := command(t, "--init", "/dev/stdin", "--", "true")
	cmd.Env = append(cmd.Env, "HOME="+home)
	cmd.Stdin = script
	must.OK(t, cmd.Start())

	// This is more than a pipe holds, so the server has begun to read when the call returns.
	_, err = unfinished.WriteString(strings.Repeat("-- comment\n", 200_000))
	must.OK(t, err)

	must.OK(t, cmd.Process.Kill())
	_ = cmd.Wait() // The error is the signal.
	sqltest.Eventually(t, "the server has exited", func() bool { return !serverIsLeft(home) })
}
