package mysqlclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/textfile"
)

// connectTimeout limits the time until a connection is ready.
const connectTimeout = 10 * time.Second

// sessionSettings replace each default of the server that could make a query write, wait indefinitely, fail, or return
// anything but all committed rows in the right order, or that could hide a warning.
var sessionSettings = []pgsql.Text{
	"SET NAMES utf8mb4 COLLATE " + sessionCollation,
	"SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY",
	pgsql.Format(`SET SESSION autocommit = 1, completion_type = 0, lock_wait_timeout = 60,
  sql_select_limit = 18446744073709551615, sql_big_selects = 1, sql_auto_is_null = 0,
  sql_notes = 1, sql_mode = REPLACE(@@sql_mode, 'PAD_CHAR_TO_FULL_LENGTH', ''),
  net_write_timeout = %d, wait_timeout = %[1]d,
  max_sort_length = %d, sort_buffer_size = 8388608`,
		patienceSeconds, MaxSortedBytes+sortOverhead),
}

// ownSettings are like sessionSettings, but only MySQL or only MariaDB has each of them.
var ownSettings = []pgsql.Text{
	"SET SESSION information_schema_stats_expiry = 0", // MySQL would report an AUTO_INCREMENT that is up to a day old.
	"SET SESSION max_execution_time = 0",
	"SET SESSION max_statement_time = 0",
}

const (
	// patienceSeconds is how long the server waits for a client that is busy with seqd or another database.
	patienceSeconds = 7 * 24 * 3600
	// MaxSortedBytes is the length up to which ORDER BY and GROUP BY compare whole binary strings.
	MaxSortedBytes = 4000
	sortOverhead   = 96 // The server keeps the length of a string in its sort key.
)

// Connect opens a read-only session. It reads the files that the URL names, whose relative paths start in dir.
func Connect(ctx context.Context, a *Address, dir string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	c, err := connect(ctx, a, dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a, a.explainConnect(err))
	}

	return c, nil
}

func connect(ctx context.Context, a *Address, dir string) (*Conn, error) {
	config, err := a.config(dir)
	if err != nil {
		return nil, err
	}

	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}

	conn, err := connector.Connect(ctx)
	if err != nil {
		return nil, err
	}

	c := &Conn{conn: conn.(driverConn)}
	if err := c.prepareSession(ctx); err != nil {
		c.Close()
		return nil, err
	}

	return c, nil
}

// config returns the driver's configuration. Its defaults allow no local files, cleartext passwords or multiple
// statements, and no URL can change them.
func (a *Address) config(dir string) (c *mysql.Config, err error) {
	c = mysql.NewConfig()
	c.User = a.user
	c.Passwd = a.password
	c.DBName = a.database
	c.Logger = &mysql.NopLogger{}
	c.InterpolateParams = true
	c.ConnectionAttributes = "program_name:seqd"

	c.Net = "tcp"
	c.Addr = net.JoinHostPort(a.host, a.port)
	if a.socket != "" {
		c.Net = "unix"
		c.Addr = resolve(dir, a.socket)
	}

	if a.passwordFile != "" {
		if c.Passwd, err = readPassword(resolve(dir, a.passwordFile)); err != nil {
			return nil, fmt.Errorf("password-file: %w", err)
		}
	}

	c.AllowFallbackToPlaintext = a.sslMode == sslPreferred
	c.TLS, err = a.tlsConfig(dir)
	return c, err
}

// readPassword returns the only line of a file.
func readPassword(path string) (string, error) {
	content, err := textfile.ReadShared(path)
	if err != nil {
		return "", err
	}

	password := strings.TrimRight(string(content), "\r\n")
	if password == "" || strings.ContainsAny(password, "\r\n") {
		return "", fmt.Errorf("%s must hold one line with only the password", path)
	}

	return password, nil
}

// readPEM returns a file without its byte order mark. It accepts any bytes, because the ca.pem that MySQL generates
// ends with a NUL.
func readPEM(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	return io.ReadAll(textfile.NewReader(f))
}

// tlsConfig returns nil if the connection does not use TLS.
func (a *Address) tlsConfig(dir string) (*tls.Config, error) {
	if a.sslMode == sslDisabled {
		return nil, nil
	}

	c := &tls.Config{ServerName: cmp.Or(a.host, "localhost"), InsecureSkipVerify: a.sslMode != sslVerifyIdentity}
	if a.caFile != "" {
		path := resolve(dir, a.caFile)
		content, err := readPEM(path)
		if err != nil {
			return nil, fmt.Errorf("ssl-ca: %w", err)
		}

		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(content) {
			return nil, fmt.Errorf("ssl-ca: %s has no certificate in PEM format", path)
		}
	}

	if a.sslMode == sslVerifyCA {
		c.VerifyConnection = func(s tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
			for _, certificate := range s.PeerCertificates[1:] {
				options.Intermediates.AddCert(certificate)
			}
			_, err := s.PeerCertificates[0].Verify(options)
			return err
		}
	}

	return c, nil
}

// prepareSession applies the settings, and identifies the server and the account.
func (c *Conn) prepareSession(ctx context.Context) error {
	for _, sql := range sessionSettings {
		if _, err := c.Rows(ctx, sql); err != nil {
			return err
		}
	}

	for _, sql := range ownSettings {
		if _, err := c.Rows(ctx, sql); err != nil && !HasNumber(err, errUnknownVariable) {
			return err
		}
	}

	_, err := c.Rows(ctx, "SET SESSION max_error_count = 65535")
	c.mayHideWarnings = HasNumber(err, errPrivilegeNeeded) // MySQL restricts that variable.
	if err != nil && !c.mayHideWarnings {
		return err
	}

	row, err := c.Row(ctx,
		"SELECT @@version AS version, CURRENT_USER() AS account, DATABASE() AS name, @@max_allowed_packet AS packet")
	if err != nil {
		return err
	}

	c.IsMariaDB = strings.Contains(row["version"], "MariaDB")
	c.Database = row["name"]

	user, host, _ := strings.CutLast(row["account"], "@")
	c.account = account(user, host)

	c.MaxQueryBytes, err = strconv.Atoi(row["packet"])
	return err
}

// deniedAccount matches the account in the message of errDatabaseDenied.
var deniedAccount = regexp.MustCompile(`'(.*?)'@'(.*?)'`)

// explainConnect adds a remedy to the error of a connection attempt. It also replaces the driver's own remedies, which
// name parameters that a URL cannot have.
func (a *Address) explainConnect(err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("connection timed out after %v. Check the host and port, and that the server is MySQL or MariaDB",
			connectTimeout)
	case errors.Is(err, mysql.ErrNoTLS):
		return errors.New("the server does not support TLS. Enable it there, or add ssl-mode=disabled to the URL if you trust the network")
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("%w. Use a host name that the certificate has, or add ssl-ca=FILE and ssl-mode=verify_ca to the URL", err)
	case errors.As(err, new(x509.UnknownAuthorityError)) && a.caFile != "":
		return fmt.Errorf("the CA in %s did not sign the server's certificate. Get the certificate of the server's CA, which MySQL generates as ca.pem in its data directory",
			pgsql.Printable(a.caFile))
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w. Name the certificate of the server's CA with ssl-ca=FILE in the URL", err)
	case errors.Is(err, mysql.ErrCleartextPassword), errors.Is(err, mysql.ErrOldPassword):
		return errors.New("the account's authentication method would expose the password. Use an account with the server's default method")
	}

	err = translate(err)
	if match := deniedAccount.FindStringSubmatch(err.Error()); match != nil && HasNumber(err, errDatabaseDenied) {
		return fmt.Errorf("%w. Check the name of the database. %s", err,
			howToGrant("SELECT", pgsql.Backquoted(a.database)+".*", account(match[1], match[2])))
	}

	return err
}
