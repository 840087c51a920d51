package mysqlclient

import (
	"context"

	"seqd/cmd/seqd/tools/pgsql"
)

const (
	// sessionCollation is that of literals and casts. A binary collation never conflicts with a column's, but it
	// replaces that in an expression such as CONCAT(tenant, CAST(year AS CHAR)).
	sessionCollation = "utf8mb4_bin"
	// weakCollation yields to that of any column, because every character set includes ASCII. It would replace the
	// other characters of a literal, so no rows must be read with it.
	weakCollation = "ascii_general_ci"
)

// Collation returns the character set and the collation that a column of a FROM item has from the tables. Both are ""
// if it would have only those of the session.
func (c *Conn) Collation(ctx context.Context, column, from pgsql.Text) (charset, name string, err error) {
	sql := pgsql.Format("SELECT CHARSET(MAX(%s)), COLLATION(MAX(%[1]s)) FROM (SELECT %[1]s FROM %[2]s LIMIT 0) e",
		column, from)
	ask := func() error {
		return c.read(ctx, sql, nil, func(s *Stream) error {
			for {
				values, err := s.next()
				if values == nil {
					return err
				}
				charset, name = Text(values[0]), Text(values[1])
			}
		})
	}

	if err := ask(); err != nil || name != sessionCollation {
		return charset, name, err
	}

	if _, err := c.Rows(ctx, "SET collation_connection = "+weakCollation); err != nil {
		return "", "", err
	}
	weakErr := ask()
	if _, err := c.Rows(ctx, "SET collation_connection = "+sessionCollation); err != nil {
		c.Close()
		return "", "", err
	}

	hasCollateClause := HasNumber(weakErr, errWrongCollation)
	if name == weakCollation || (weakErr != nil && !hasCollateClause) {
		return "", "", nil
	}

	return charset, name, nil
}
