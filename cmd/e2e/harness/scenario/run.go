package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/wireclient"
)

// Env is a fresh server for one case.
type Env interface {
	Addr() string
	Crash() error   // Kills the server with SIGKILL, and starts it again on the same data.
	Restart() error // Stops the server cleanly, and starts it again.
	Close() error
}

// waiting is the output of a statement that has not received a response yet.
const waiting = "(waiting)"

// waitingTime is how long a statement must go without a response to count as waiting.
const waitingTime = 300 * time.Millisecond

// Mode configures how a case is run.
type Mode struct {
	Seqd   bool // The server is seqd rather than PostgreSQL.
	Record bool // The responses are not known in advance.
	// Switch, if not nil, is called before a step whose session differs from the previous step's session.
	Switch func() error
	// Took, if not nil, is called with the duration of each step.
	Took func(*Step, time.Duration)
	// Waits, if not nil, is called when a statement that is expected to wait has had no response for waitingTime. It
	// must return only when the statement has reached the point where it waits.
	Waits func() error
	// Timeout limits the wait for a statement's response; 0 means wireclient.Timeout.
	Timeout time.Duration
}

func (m *Mode) arrived() error {
	if m.Waits == nil {
		return nil
	}
	return m.Waits()
}

// Run runs a case and returns the output of each step. If it cannot continue, it returns the outputs so far and an
// error.
func Run(c *Case, env Env, mode Mode) ([][]string, error) {
	p := &player{env: env, mode: mode, sessions: map[string]*session{}}
	defer p.closeAll()

	var outs [][]string
	var last string
	for _, s := range c.Steps {
		if !s.Runs(mode.Seqd) {
			outs = append(outs, []string{NotRun})
			continue
		}

		if mode.Switch != nil && s.Session != last {
			last = s.Session
			if err := mode.Switch(); err != nil {
				return outs, fmt.Errorf("line %d: %w", s.Line, err)
			}
		}

		begun := time.Now()
		out, err := p.step(s)
		if mode.Took != nil {
			mode.Took(s, time.Since(begun))
		}

		outs = append(outs, out)
		if err != nil {
			return outs, fmt.Errorf("line %d: %s: %w", s.Line, s.Input()[0], err)
		}
	}

	return outs, nil
}

// player holds the sessions of a running case.
type player struct {
	env      Env
	mode     Mode
	sessions map[string]*session
	order    []string
}

type session struct {
	conn   *wireclient.Conn
	render *renderer
	asked  []uint32 // Codes of the SSLRequest and GSSENCRequest that the server has answered.
	raw    bool     // Raw bytes were sent, which may not form a complete message.
	held   []string // Output of a waiting statement, held back so that its timing does not matter.
}

// end closes the session. It sends Terminate first, if the server is in a state to understand it.
func (s *session) end() {
	if s.raw {
		_ = s.conn.Close()
		return
	}
	s.conn.Terminate()
}

func (p *player) closeAll() {
	for _, name := range p.order {
		if s := p.sessions[name]; s != nil {
			s.end()
		}
	}
	p.sessions = map[string]*session{}
	p.order = nil
}

func (p *player) step(s *Step) ([]string, error) {
	if s.Kind == Action {
		return p.action(s)
	}

	sess, out, err := p.session(s.Session, nil)
	if err != nil || sess == nil {
		return out, err
	}

	switch s.Kind {
	case Query:
		err = sess.conn.Send(&pgproto3.Query{String: s.SQL})
	case Send:
		if err := sess.conn.Send(&pgproto3.Query{String: s.SQL}); err != nil {
			return nil, err
		}
		if want := s.Want(p.mode.Seqd); !p.mode.Record && !slices.Equal(want, []string{waiting}) {
			return p.collect(s.Session, sess, cmp.Or(p.mode.Timeout, wireclient.Timeout))
		}
		return p.collect(s.Session, sess, waitingTime)
	case Extended:
		return p.extended(s, sess)
	case Wire:
		return p.wire(s, sess)
	}

	if err != nil {
		return nil, err
	}

	return p.collect(s.Session, sess, cmp.Or(p.mode.Timeout, wireclient.Timeout))
}

// session returns the named session, and opens it on first use. If the server refuses the connection, the session is
// nil and out holds the server's response.
func (p *player) session(name string, params map[string]string) (sess *session, out []string, err error) {
	if s := p.sessions[name]; s != nil {
		return s, nil, nil
	}

	startup := map[string]string{"user": "postgres", "database": "postgres"}
	maps.Copy(startup, params)

	conn, msgs, err := wireclient.Connect(p.env.Addr(), startup)
	if errors.Is(err, wireclient.ErrClosed) && conn != nil {
		r := &renderer{status: 'I'}
		for _, m := range msgs {
			if _, ok := m.(*pgproto3.ErrorResponse); ok {
				out = append(out, r.message(m)...)
			}
		}
		return nil, append(out, "(connection closed)"), conn.Close()
	}

	if err != nil {
		return nil, nil, err
	}

	return p.add(name, conn), nil, nil
}

// open connects without sending a startup packet.
func (p *player) open(name string) error {
	conn, err := wireclient.Dial(p.env.Addr())
	if err == nil {
		p.add(name, conn)
	}
	return err
}

func (p *player) add(name string, conn *wireclient.Conn) *session {
	s := &session{conn: conn, render: &renderer{status: 'I'}}
	p.sessions[name] = s
	p.order = append(p.order, name)
	return s
}

// collect reads up to ReadyForQuery, and waits at most patience for each message. If patience is waitingTime, a timeout
// means that the statement is waiting. If the connection closes, collect notes that in the output and removes the
// session.
func (p *player) collect(name string, sess *session, patience time.Duration) ([]string, error) {
	out := append([]string{}, sess.held...)
	sess.held = nil
	for {
		m, err := sess.conn.Receive(patience)
		switch {
		case errors.Is(err, wireclient.ErrClosed):
			return p.closed(name, sess, out)
		case errors.Is(err, os.ErrDeadlineExceeded) && patience == waitingTime:
			sess.held = out
			return []string{waiting}, p.mode.arrived()
		case err != nil:
			return out, err
		}

		out = append(out, sess.render.message(m)...)
		switch m.(type) {
		case *pgproto3.ReadyForQuery:
			return out, nil
		case *pgproto3.CopyInResponse:
			if err := sess.conn.Send(&pgproto3.CopyFail{Message: "no rows"}); err != nil {
				return out, err
			}
		}
	}
}

// hear reads asynchronous messages from the server, such as notifications.
func (p *player) hear(s *Step, sess *session) (out []string, err error) {
	for {
		m, err := sess.conn.Receive(p.patience(s, batch{}, len(out)))
		switch {
		case errors.Is(err, wireclient.ErrClosed):
			return p.closed(s.Session, sess, out)
		case errors.Is(err, os.ErrDeadlineExceeded):
			return out, nil
		case err != nil:
			return out, err
		}

		out = append(out, sess.render.message(m)...)
	}
}

func (p *player) action(s *Step) ([]string, error) {
	verb, rest, _ := strings.Cut(s.SQL, " ")
	if s.Session == "" {
		return nil, p.serverAction(s.SQL)
	}

	if verb == "open" || verb == "connect" {
		if p.sessions[s.Session] != nil {
			return nil, fmt.Errorf("session %s is connected", s.Session)
		}
		if verb == "open" {
			return nil, p.open(s.Session)
		}

		params := map[string]string{}
		for kv := range strings.FieldsSeq(rest) {
			k, v, _ := strings.Cut(kv, "=")
			params[k] = v
		}

		_, out, err := p.session(s.Session, params)
		return out, err
	}

	sess := p.sessions[s.Session]
	if sess == nil {
		return nil, fmt.Errorf("session %s is not connected", s.Session)
	}

	switch verb {
	case "disconnect":
		sess.conn.Terminate()
		delete(p.sessions, s.Session)
		return nil, nil
	case "hear":
		return p.hear(s, sess)
	case "cancel":
		return nil, wireclient.Cancel(p.env.Addr(), sess.conn.PID, sess.conn.SecretKey)
	}

	return nil, fmt.Errorf("no such action")
}

func (p *player) serverAction(verb string) error {
	switch verb {
	case "crash":
		// Close the sessions only after the crash, so that open transactions are still open when it happens.
		err := p.env.Crash()
		for _, s := range p.sessions {
			_ = s.conn.Close()
		}
		p.sessions = map[string]*session{}
		p.order = nil
		return err
	case "restart":
		p.closeAll()
		return p.env.Restart()
	}

	return fmt.Errorf("no such action")
}
