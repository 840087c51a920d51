package session

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/protocol/sqlstate"
)

// generatorConn is a Conn that sends generated statements one at a time. It records a fault if a statement returns
// an internal error, panics or closes the session. If the session closes, runAll starts a new one.
type generatorConn struct {
	script
	// Returns the next statement's messages, or none at the end.
	next func() (messages []pgproto3.FrontendMessage, sql string)
	// Returns a parameter value for Bind; nil means NULL.
	argument func() []byte

	shared Config // Holds the caches and the budget that the sessions share.

	mu      sync.Mutex
	session *Session // The current session, for cancel.

	sql        string
	parameters int // Number of parameters of the last described statement.
	over       bool
	answered   int // Number of statements that succeeded.
	log        bytes.Buffer
	failed     bool
	faults     []string
}

func (a *generatorConn) Receive() (pgproto3.FrontendMessage, error) {
	if len(a.in) == 0 {
		if !a.failed {
			a.answered++
		}

		a.in, a.sql = a.next()
		if len(a.in) == 0 {
			a.over = true
			return nil, io.EOF
		}

		a.failed = false
	}

	msg := a.in[0]
	a.in = a.in[1:]

	if bind, ok := msg.(*pgproto3.Bind); ok {
		for range a.parameters {
			bind.Parameters = append(bind.Parameters, a.argument())
		}
	}

	return msg, nil
}

func (a *generatorConn) InputWaiting() bool { return false }

func (a *generatorConn) Send(msg pgproto3.BackendMessage) {
	switch m := msg.(type) {
	case *pgproto3.ReadyForQuery:
		if m.TxStatus == 'E' {
			a.in = append(a.in, simple("rollback"))
		}
	case *pgproto3.ParameterDescription:
		a.parameters = len(m.ParameterOIDs)
	case *pgproto3.CopyInResponse:
		a.in = append([]pgproto3.FrontendMessage{&pgproto3.CopyDone{}}, a.in...)
	}
}

func (a *generatorConn) SendError(e *sqlstate.Error) error {
	if e.Severity == sqlstate.SeverityError {
		a.failed = true
	}
	if e.Code == sqlstate.InternalError && !alsoPostgres(e) {
		a.fault("%v\n%s", e, where(a.log.String()))
	}

	a.log.Reset()
	return nil
}

func (a *generatorConn) fault(format string, args ...any) {
	a.faults = append(a.faults, a.sql+"\n  "+fmt.Sprintf(format, args...))
}

// alsoPostgres reports whether PostgreSQL 15 returns the same internal error.
func alsoPostgres(e *sqlstate.Error) bool {
	for _, begin := range []string{
		"cache lookup failed for ", "could not open relation with OID ", "unrecognized objtype abbreviation: ",
		`role "pg_database_owner" cannot `, `option "logged" `, `option "unlogged" `,
	} {
		if strings.HasPrefix(e.Message, begin) {
			return true
		}
	}

	return false
}

// runAll runs sessions until next returns no more statements.
func (a *generatorConn) runAll(t *testing.T, m Backend) {
	a.shared = newShared()
	for !a.over {
		a.in = nil
		a.parameters = 0
		cfg := a.shared
		cfg.Backend = m
		cfg.Conn = a
		cfg.Logger = slog.New(slog.NewTextHandler(&a.log, &slog.HandlerOptions{Level: slog.LevelError}))

		s, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}

		a.mu.Lock()
		a.session = s
		a.mu.Unlock()
		a.run(s)
	}

	if err := a.shared.Budget.CheckReleased(); err != nil {
		a.fault("%v", err)
	}
}

// cancel cancels the running statement.
func (a *generatorConn) cancel() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.session != nil {
		a.session.Cancel()
	}
}

func (a *generatorConn) run(s *Session) {
	defer func() {
		if p := recover(); p != nil {
			a.fault("panic: %v\n%s", p, where(string(debug.Stack())))
		}
	}()

	if _, err := s.Run(); err != io.EOF {
		a.fault("the session ended: %v", err)
	}
}

// where returns the part of a stack trace that identifies the source of a panic.
func where(stack string) string {
	stack = strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(stack)
	_, stack, _ = strings.Cut(stack, "panic(")
	lines := strings.Split(stack, "\n")
	return strings.Join(lines[min(2, len(lines)):min(12, len(lines))], "\n")
}
