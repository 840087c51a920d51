// Package initdb creates the initial contents of a new cluster: the superuser's name and password, the first
// database, and the objects of the initialization scripts. It does so with ordinary SQL. The caller provides a
// temporary server, and discards that server if a step fails.
package initdb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/sqlscript"
	"seqd/protocol/conninfo"
	"seqd/server/session/settings"
)

// defaultName is the name of the superuser and of the database that every new cluster has.
const defaultName = "postgres"

// Run initializes a server. The function dial must return a new connection that needs no authentication.
func Run(ctx context.Context, cfg *config.InitFlags, dial func() net.Conn, logger *slog.Logger) error {
	scripts, others, err := findScripts(cfg.Init, logger)
	if err != nil {
		return err
	}

	i := &initializer{dial: dial, logger: logger, used: usedPaths{}}
	defer func() { // An ignored file may also be the reason for a failure.
		for _, entries := range others {
			logIgnored(entries, i.used, logger)
		}
	}()

	user := cfg.SuperuserName()
	database := cmp.Or(cfg.Database, defaultName)

	if user != defaultName {
		if err := i.renameSuperuser(ctx, user); err != nil {
			return fmt.Errorf("--superuser %q: %w", user, err)
		}
	}

	if verifier := cfg.PasswordVerifier(); verifier != "" {
		// Send a verifier, so that the password cannot appear in an error message or in the server log.
		sql := fmt.Sprintf("ALTER ROLE CURRENT_USER PASSWORD '%s'", verifier)
		if err := i.exec(ctx, user, sql); err != nil {
			return fmt.Errorf("cannot set the password: %w", err)
		}
	}

	if database != defaultName && database != "template1" {
		if err := i.exec(ctx, user, "CREATE DATABASE "+sqlscript.QuoteIdentifier(database)); err != nil {
			return fmt.Errorf("--database %q: %w", database, err)
		}
	}

	for _, path := range scripts {
		if err := i.runScript(ctx, user, database, path); err != nil {
			return err
		}
	}

	return nil
}

type initializer struct {
	dial   func() net.Conn
	logger *slog.Logger
	used   usedPaths
}

// renameSuperuser gives the default superuser another name.
func (i *initializer) renameSuperuser(ctx context.Context, user string) error {
	// A session cannot rename its own user, so a temporary role does it.
	helper := "seqd_init"
	if user == helper {
		helper += "_2"
	}

	if err := i.exec(ctx, defaultName, "CREATE ROLE "+helper+" SUPERUSER LOGIN"); err != nil {
		return err
	}
	if err := i.exec(ctx, helper, "ALTER ROLE postgres RENAME TO "+sqlscript.QuoteIdentifier(user)); err != nil {
		return err
	}

	return i.exec(ctx, user, "DROP ROLE "+helper)
}

// exec runs one statement in a new session, without statement logging.
func (i *initializer) exec(ctx context.Context, user, sql string) error {
	s := i.session(i.logger, conninfo.Unlogged(map[string]string{}))
	if err := s.Open(ctx, user, defaultName); err != nil {
		return err
	}
	defer s.Close(ctx)
	return s.RunCommand(ctx, sql, strings.NewReader(""))
}

// runScript runs a script in a new session.
func (i *initializer) runScript(ctx context.Context, user, database, path string) error {
	logger := i.logger.With("file", path)
	logger.Info("running initialization script")
	parameters, err := scriptParameters(os.Getenv("PGOPTIONS"))
	if err != nil {
		return err
	}

	s := i.session(logger, parameters)
	if err := s.Open(ctx, user, database); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	defer s.Close(ctx)

	if err := s.RunFile(ctx, path); err != nil {
		return err
	}
	if s.InTransaction() {
		return fmt.Errorf("%s: the script ends inside a transaction block; add COMMIT or ROLLBACK", path)
	}

	return nil
}

// scriptParameters returns the settings that the scripts take from PGOPTIONS. Only seqd.skip_unsupported applies to
// them. Other settings, such as a role or a search path, are meant for clients, and may depend on the scripts' objects.
func scriptParameters(options string) (map[string]string, error) {
	const name = "seqd.skip_unsupported"
	all, err := settings.ParseOptions(options)
	if err != nil && strings.Contains(options, name) {
		return nil, fmt.Errorf("PGOPTIONS is invalid; set it to '-c %s=on'", name)
	}

	parameters := map[string]string{}
	for _, p := range all {
		if strings.EqualFold(p.Name, name) {
			parameters[name] = p.Value
		}
	}

	return parameters, nil
}

// session returns an unopened session whose connections have the given parameters. The server's warnings and
// notices go to the logger.
func (i *initializer) session(logger *slog.Logger, parameters map[string]string) *sqlscript.Session {
	parameters["application_name"] = "seqd init"
	s := &sqlscript.Session{
		Output:          io.Discard,
		StopOnError:     true,
		RejectTruncated: true,
		RejectDown:      true,
		Opened:          i.used.add,
	}

	s.Dial = func(ctx context.Context, user, database string) (*pgconn.PgConn, error) {
		c, err := conninfo.InProcess(user, database, i.dial)
		if err != nil {
			return nil, err
		}

		c.RuntimeParams = parameters
		c.OnNotice = s.OnNotice(func(n *pgconn.Notice) {
			level := slog.LevelInfo
			if n.SeverityUnlocalized == "WARNING" {
				level = slog.LevelWarn
			}
			logger.Log(ctx, level, "message from initialization script",
				"message", strings.TrimSpace(n.Message+" "+n.Detail), "hint", n.Hint)
		})

		conn, err := pgconn.ConnectConfig(ctx, &c.Config)
		if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
			return nil, refused // Omit the placeholder address from the message.
		}

		return conn, err
	}

	s.Warn = func(line int, warning error) {
		logger.Warn("initialization script contains an invisible character", "line", line, "hint", warning)
	}

	s.Failed = func(err error) {
		logger.Warn("initialization script continues after an error, because it turned ON_ERROR_STOP off", "error", err)
	}

	return s
}
