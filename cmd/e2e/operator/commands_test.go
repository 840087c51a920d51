package operator

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

// timeout limits every command and statement.
const timeout = seqdserver.StartTimeout

// prepare returns a command that runs seqd or one of PostgreSQL's programs in the world's directory.
func (w *world) prepare(ctx context.Context, words ...string) *exec.Cmd {
	path := filepath.Join(w.postgresBin, words[0])
	if words[0] == "seqd" {
		path = w.seqdBin
	}

	cmd := exec.CommandContext(ctx, path, words[1:]...)
	cmd.Dir, cmd.Env = w.dir, append(proc.Environment(), "PGHOST=127.0.0.1", "PGUSER=postgres")
	cmd.WaitDelay = time.Second
	return cmd
}

// inspect runs a command that changes nothing, and so is left out of the script.
func (w *world) inspect(words ...string) (output string, err error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()

	out, err := w.prepare(ctx, words...).CombinedOutput()
	if ctx.Err() != nil {
		w.giveUp(subject{}, "%s did not exit within %v:\n%s", shellWords(words...), timeout, out)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", shellWords(words...), err, out)
	}

	return string(out), err
}

// command runs a command that is allowed to fail.
func (w *world) command(about subject, words ...string) (output string, err error) {
	w.script.add(about, "%s", shellWords(words...))
	return w.inspect(words...)
}

func (w *world) mustCommand(about subject, words ...string) {
	if _, err := w.command(about, words...); err != nil {
		w.giveUp(about, "%v", err)
	}
}

// sessionKey identifies a session. Sessions stay open from step to step, so that they keep their cached values.
type sessionKey struct {
	node     *node
	database string
}

func (w *world) disconnect(key sessionKey) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_ = w.sessions[key].Close(ctx) // The node may be gone.
	delete(w.sessions, key)
}

// stopApplication closes the sessions of a database.
func (w *world) stopApplication(db *database) {
	for key := range w.sessions {
		if key.database == db.name {
			w.disconnect(key)
		}
	}
}

// query runs statements once. It returns the rows of all of them, even those that arrived before an error.
func (w *world) query(n *node, database, sql string) (rows [][][]byte, err error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()

	key := sessionKey{n, database}
	if w.sessions[key] == nil {
		s, err := pgconn.Connect(ctx, n.dsn(database))
		if err != nil {
			return nil, err
		}
		w.sessions[key] = s
	}

	s := w.sessions[key]
	results, err := s.Exec(ctx, sql).ReadAll()
	for _, r := range results {
		rows = append(rows, r.Rows...)
	}

	if s.IsClosed() || s.TxStatus() != 'I' {
		w.disconnect(key)
	}

	return rows, err
}

// retry is query for a cluster that may be electing a leader. It returns the rows of all attempts.
func (w *world) retry(n *node, database, sql string) (rows [][][]byte, err error) {
	for range seqdserver.Attempts() {
		var more [][][]byte
		more, err = w.query(n, database, sql)
		rows = append(rows, more...)
		if !isTransient(err) {
			return rows, err
		}
	}

	w.giveUp(subject{}, "%s on %s: %v", sql, n.name, err)
	return nil, err
}

// sqlState returns the SQLSTATE of an error, or "" if the error is not from the server.
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

func isTransient(err error) bool {
	switch sqlState(err) {
	case "40001", "40003", "55006", "57P01", "57P03", "58030": // With 55006, a closed session has not ended yet.
		return true
	}
	return err != nil && sqlState(err) == ""
}

func psql(n *node, database string, args ...string) []string {
	return append([]string{"psql", "-XqAt", "-p", n.port, "-d", database}, args...)
}

// try runs statements of the operator on a random node. They are allowed to fail, except with an internal error.
func (w *world) try(about subject, sql string) error {
	n := w.runningNode()
	w.script.add(about, "%s", shellWords(psql(n, about.db.name, "-c", sql)...))

	_, err := w.retry(n, about.db.name, sql)
	if strings.HasPrefix(sqlState(err), "XX") {
		w.giveUp(about, "%s: %v", sql, err)
	}

	return err
}

func (w *world) exec(about subject, sql string) {
	if err := w.try(about, sql); err != nil {
		w.giveUp(about, "%s: %v", sql, err)
	}
}

// administer runs a statement about a database from outside it.
func (w *world) administer(db *database, sql string) {
	n := w.runningNode()
	w.script.add(subject{db: db}, "%s", shellWords(psql(n, "postgres", "-c", sql)...))
	if _, err := w.retry(n, "postgres", sql); err != nil {
		w.giveUp(subject{db: db}, "%s: %v", sql, err)
	}
}
