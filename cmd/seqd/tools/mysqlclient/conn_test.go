package mysqlclient

import (
	"context"
	"database/sql/driver"
	"io"
	"strings"
	"testing"
)

// fakeServer answers every query with rows of variables.
type fakeServer struct {
	driverConn
	variables   []string // each is NAME=VALUE
	hadDeadline bool
}

func (f *fakeServer) QueryContext(ctx context.Context, _ string, _ []driver.NamedValue) (driver.Rows, error) {
	_, f.hadDeadline = ctx.Deadline()
	return f, nil
}

func (f *fakeServer) Columns() []string { return []string{"Variable_name", "Value"} }

func (f *fakeServer) ColumnTypeDatabaseTypeName(int) string { return "VARCHAR" }

func (f *fakeServer) ColumnTypePrecisionScale(int) (int64, int64, bool) { return 0, 0, false }

func (f *fakeServer) Close() error { return nil }

func (f *fakeServer) Next(values []driver.Value) error {
	if len(f.variables) == 0 {
		return io.EOF
	}

	values[0], values[1], _ = strings.Cut(f.variables[0], "=")
	f.variables = f.variables[1:]
	return nil
}

func TestUserSQLHasNoTimeLimit(t *testing.T) {
	server := &fakeServer{}
	c := &Conn{conn: server}
	if _, err := c.Describe(t.Context(), "SELECT 1"); err != nil || server.hadDeadline {
		t.Errorf("Describe: error %v, deadline %t", err, server.hadDeadline)
	}
	if _, _, err := c.Collation(t.Context(), "k", "t"); err != nil || server.hadDeadline {
		t.Errorf("Collation: error %v, deadline %t", err, server.hadDeadline)
	}
}

func TestHasOtherPrimaries(t *testing.T) {
	for variables, want := range map[string]bool{
		"":                                      false,
		"wsrep_on=OFF wsrep_provider=galera.so": false,
		"wsrep_on=ON wsrep_provider=none":       false,
		"wsrep_on=ON wsrep_provider=galera.so":  true,
		"group_replication_group_name=a group_replication_single_primary_mode=OFF": true,
		"group_replication_group_name=a group_replication_single_primary_mode=ON":  false,
		"group_replication_group_name= group_replication_single_primary_mode=OFF":  false,
	} {
		c := &Conn{conn: &fakeServer{variables: strings.Fields(variables)}}
		if got, err := c.HasOtherPrimaries(t.Context()); got != want || err != nil {
			t.Errorf("%q: got %t, %v", variables, got, err)
		}
	}
}
