package mysqlclient

import (
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"

	"github.com/go-sql-driver/mysql"

	"seqd/cmd/seqd/tools/pgsql"
)

// Numbers of the server's errors and warnings.
const (
	ErrDuplicateColumn = 1060
	ErrNoTable         = 1146

	errDatabaseDenied  = 1044
	errTableDenied     = 1142
	errColumnDenied    = 1143
	errUnknownVariable = 1193
	errPrivilegeNeeded = 1227
	errWrongCollation  = 1253
)

// serverError is an error that the server has sent.
type serverError struct {
	number  uint16
	message string
}

func (e *serverError) Error() string {
	return fmt.Sprintf("%s (MySQL error %d)", pgsql.Printable(e.message), e.number)
}

// HasNumber reports whether err is a server error with one of the given numbers.
func HasNumber(err error, numbers ...uint16) bool {
	e, ok := errors.AsType[*serverError](err)
	return ok && slices.Contains(numbers, e.number)
}

// translate rewords an error of the driver, which can be nil.
func translate(err error) error {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return &serverError{e.Number, e.Message}
	}
	if errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, driver.ErrBadConn) {
		return errors.New("the server closed the connection")
	}

	return err
}

// Needs returns err, unless it says that the account lacks a privilege. The result then names the privilege that the
// caller's statement needs on an object, and the statement that grants it.
func (c *Conn) Needs(err error, privilege, object pgsql.Text) error {
	if !HasNumber(err, errDatabaseDenied, errTableDenied, errColumnDenied, errPrivilegeNeeded) {
		return err
	}
	return fmt.Errorf("the account lacks the privilege %s. %s", privilege, c.HowToGrant(privilege, object))
}

// HowToGrant returns a sentence with the statement that grants a privilege to the session's account.
func (c *Conn) HowToGrant(privilege, object pgsql.Text) string {
	return howToGrant(privilege, object, c.account)
}

func howToGrant(privilege, object, account pgsql.Text) string {
	return fmt.Sprintf("As an administrator, run there: GRANT %s ON %s TO %s;", privilege, object, account)
}

// account returns the name of an account in the syntax of GRANT.
func account(user, host string) pgsql.Text {
	return pgsql.Backquoted(user) + "@" + pgsql.Backquoted(host)
}
