package daemon

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/protocol/conninfo"
	"seqd/protocol/connstring"
	"seqd/protocol/dbname"
	"seqd/protocol/loopback"
	"seqd/protocol/phrase"
	"seqd/server"
)

// entrance describes where clients on this machine reach the server, for the commands that messages show.
type entrance struct {
	cfg        *config.Serve
	host, port string // The first TCP address.
	socketDir  string // Empty if there is no Unix socket.
	service    bool   // The server is the package's service, so its operator is another OS user.
}

func newEntrance(cfg *config.Serve, first net.Addr, socketDir string) entrance {
	host, port, _ := net.SplitHostPort(first.String()) // A listener's address is always valid.
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}

	service := config.ServiceUserFor(cfg.DataDir) != "" && loopback.Self().String() == config.ServiceUser
	return entrance{cfg: cfg, host: host, port: port, socketDir: socketDir, service: service}
}

// psql returns a psql command. An empty database stands for psql's default, which is the role's name.
func (e entrance) psql(host, role, database string) string {
	command := fmt.Sprintf("psql -h %s -p %s -U %s", phrase.ShellPath(host), e.port, phrase.ShellName(role))
	if database != "" {
		command += " -d " + phrase.ShellName(databaseArgument(database))
	}
	return command
}

// databaseArgument returns the value of psql's -d that selects a database. psql would take a name that contains "=", or
// that looks like a URL, for a connection string.
func databaseArgument(name string) string {
	if strings.Contains(name, "=") || connstring.SplitURL(name) != nil {
		return "dbname=" + conninfo.Quote(name)
	}
	return name
}

// socketPsql returns a psql command for the Unix socket, which root and the server's OS user can use without a
// password.
func (e entrance) socketPsql(role, database string, sudo bool) string {
	command := e.psql(e.socketDir, role, database)
	switch {
	case e.cfg.ExecPrefix != "": // The image's psql has no interactive mode.
		return e.cfg.ExecPrefix + " " + command + " -c 'SELECT current_user'"
	case sudo:
		return "sudo " + command
	}

	return command
}

// operatorPsql returns the psql command with which the operator connects as the superuser.
func (a *access) operatorPsql() string {
	e := a.entrance
	role, database := e.cfg.SuperuserName(), ""
	if e.cfg.Database != "" || e.cfg.Superuser != "" {
		database = cmp.Or(e.cfg.Database, dbname.Default)
	}

	// An operator who has given the server a password can use it over TCP.
	refusedOverTCP := a.UsesDefaults() && e.cfg.Password == "" && (e.cfg.OnNetwork() || e.service || e.cfg.ExecPrefix != "")
	if refusedOverTCP && e.socketDir != "" {
		return e.socketPsql(role, database, e.service)
	}

	return e.psql(e.host, role, database)
}

// loginHint implements auth.Config.Hint. It never reads the catalog, so it cannot reveal which roles or databases
// exist.
func (a *access) loginHint(ctx context.Context, client *server.Client) string {
	const lead = "Use a role's password. To log in without one, for example to set it, run this on the server's machine: "
	e := a.entrance
	u, err := loopback.Peer(ctx, client.Conn.NetConn())

	// psql's default for the database is the role's name, and for the role, the OS user's name. Such a role rarely exists.
	role, database := client.Startup.User, client.Startup.Database
	if database == role {
		database = ""
	}
	if err == nil && role == u.String() && e.cfg.Superuser == "" {
		role = e.cfg.SuperuserName()
	}

	switch {
	case e.cfg.TemporaryPassword != "" && e.cfg.Ephemeral:
		return "Use the password that seqd run has put in DATABASE_URL and PGPASSWORD. With sudo, pass -E to keep those variables."
	case e.socketDir != "":
		// Root's connection may be that of a proxy, whose client still needs sudo.
		return lead + e.socketPsql(role, database, err != nil || u != loopback.Self())
	case a.TrustsOwnerOverTCP() && err == nil && e.cfg.ExecPrefix == "":
		return lead + "sudo -u " + phrase.ShellName(sudoName(loopback.Self())) + " " + e.psql(e.host, role, database)
	}

	return "Use a role that has a password. To log in without one, start the server with --socket-dir, and use the Unix socket."
}

// sudoName returns the argument of sudo -u for an OS user, who may have no name.
func sudoName(u loopback.User) string {
	if name := u.String(); name != strconv.Itoa(int(u)) {
		return name
	}
	return "#" + strconv.Itoa(int(u))
}

// warnIfLocked logs a warning if no superuser can log in. That happens if every way in requires a password, but the
// server is new and has no passwords yet.
func (a *access) warnIfLocked(logger *slog.Logger) {
	for role := range a.member.backend.Catalog().Roles {
		if role.Superuser && a.CanLogIn(role.Name, a.entrance.socketDir != "") {
			return
		}
	}

	if a.UsesDefaults() {
		logger.Warn("no superuser can log in, because none has a password and there is no Unix socket",
			"hint", `restart with --socket-dir DIR, connect with psql -h DIR, and run \password`)
		return
	}

	logger.Warn("no superuser can log in with the rules in --hba-file",
		"hint", `restart without --hba-file and set a password: ALTER ROLE postgres PASSWORD '…'`)
}
