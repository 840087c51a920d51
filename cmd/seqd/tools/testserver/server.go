package testserver

import (
	"context"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/tools/proc"
	"seqd/protocol/conninfo"
)

// server is the temporary server.
type server struct {
	*proc.Process
	log         *serverLog
	ownSessions int // Number of sessions that ask has opened.
}

// started describes a server that has become ready.
type started struct {
	address string
	scripts scriptLog
}

// startServer starts an ephemeral server, and copies the requested messages of its log to out.
func startServer(flags []string, password string, requested []string, out io.Writer) (*server, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	s := &server{log: &serverLog{requested: requested, out: out, ready: make(chan started, 1)}}
	cmd := exec.Command(self, slices.Concat([]string{
		"serve", "--ephemeral", "--listen=" + host + ":0", "--cluster-listen=off",
		"--socket-dir=off", "--log-format=json", "--log-level=" + s.log.level(), proc.ParentFlag(),
	}, flags)...)

	// The flags and the password are the server's whole configuration, and NOTIFY_SOCKET belongs to the command.
	// The scripts of --init need PGOPTIONS.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return strings.HasPrefix(strings.ToUpper(name), "SEQD_") || name == "NOTIFY_SOCKET" ||
			(strings.HasPrefix(name, "PG") && name != "PGOPTIONS")
	})
	cmd.Env = append(cmd.Env, config.TemporaryPasswordVariable+"="+password)

	cmd.Stdin = os.Stdin // for --init /dev/stdin
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}

	s.Process, err = proc.Start(cmd, 0, s.log.read)
	return s, err
}

// askTimeout limits the time for a call of ask.
const askTimeout = 30 * time.Second

// ask calls f with a new session. The defaults that the user has given to sessions do not restrict it.
func (s *server) ask(a address, f func(context.Context, *pgx.Conn) error) error {
	login, err := conninfo.ConfigAlone(a.url("postgresql", []string{"sslmode=disable"}))
	if err != nil {
		return err
	}
	login.RuntimeParams = map[string]string{
		"default_transaction_read_only": "off",
		"statement_timeout":             "0",
		"idle_session_timeout":          "0",
		"role":                          "none",
	}
	if s.log.requested != nil { // The user wants to see only the command's statements.
		login.RuntimeParams = conninfo.Unlogged(login.RuntimeParams)
	}

	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()

	conn, err := pgx.ConnectConfig(ctx, login)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)

	s.ownSessions++
	return f(ctx, conn)
}

// flushTimeout limits the wait for the end of the server log.
const flushTimeout = time.Second

// flushLog stops the server, which then writes the messages that it has queued.
func (s *server) flushLog() {
	_ = s.Stop(syscall.SIGTERM, flushTimeout) // A server that takes longer is killed.
	<-s.Done()
}
