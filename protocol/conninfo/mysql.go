package conninfo

import (
	"context"
	"errors"
	"io"
	"net"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// These errors mean that a connection string for PostgreSQL or seqd leads to MySQL.
var (
	ErrMySQLURL    = errors.New("the URL is for MySQL or MariaDB, but this connection needs PostgreSQL or seqd")
	ErrMySQLServer = errors.New("the server is MySQL or MariaDB, but this connection needs PostgreSQL or seqd")
)

// mysqlScheme also matches the schemes of frameworks, such as mysql2, mysql+pymysql and jdbc:mysql, and the
// addresses of the Go driver.
var mysqlScheme = regexp.MustCompile(`(?i)^\s*((jdbc:)?(mysql|mariadb)[\w+]*:/|[^\s=/]*@(tcp|unix)\()`)

// IsMySQLURL reports whether text is meant as a URL for MySQL or MariaDB.
func IsMySQLURL(text string) bool { return mysqlScheme.MatchString(text) }

// greetingTimeout is how long reachesMySQL waits for a server that may never speak first.
const greetingTimeout = time.Second

// reachesMySQL reports whether a connection has failed with err because the server is MySQL. The driver misreads its
// greeting in many ways, which depend on the length, so this connects again and reads the first bytes.
func reachesMySQL(ctx context.Context, config *pgconn.Config, err error) bool {
	pg, isServerError := errors.AsType[*pgconn.PgError](err)
	op, isNetworkError := errors.AsType[*net.OpError](err)
	isUnreachable := (isNetworkError && op.Op == "dial") || errors.As(err, new(*net.DNSError)) || pgconn.Timeout(err)
	isUnsuitable := errors.As(err, new(*pgconn.NotPreferredError)) || errors.Is(err, pgconn.ErrReadOnlyConnection) ||
		errors.Is(err, pgconn.ErrStandbyConnection)
	if isUnreachable || isUnsuitable || (isServerError && pg.Code != "") {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, greetingTimeout)
	defer cancel()

	network, address := pgconn.NetworkAddress(config.Host, config.Port)
	conn, err := config.DialFunc(ctx, network, address)
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	// A packet starts with a length of three bytes and a sequence number. The first packet then has the protocol
	// version, or marks an error such as "Host is not allowed to connect".
	var start [5]byte
	if _, err := io.ReadFull(conn, start[:]); err != nil {
		return false
	}

	return start[2] == 0 && start[3] == 0 && (start[4] == 10 || start[4] == 0xff)
}
