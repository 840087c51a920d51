package session

import (
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

func (m *memory) Available() bool { return !m.unavailable }

// TestUnavailableNodeLooksReadOnly checks the answers by which drivers skip a leader that cannot serve. The login must
// report nothing that a pooler could cache, statements must still run, and the session must see the recovery.
func TestUnavailableNodeLooksReadOnly(t *testing.T) {
	m := newMemory()
	m.unavailable = true
	ask := []pgproto3.FrontendMessage{simple("show transaction_read_only"), simple("select pg_is_in_recovery()")}

	c := &script{in: append([]pgproto3.FrontendMessage{
		simple("create sequence s"),
		simple("begin; set transaction_read_only from current; select nextval('s'); commit"),
	}, ask...)}

	c.onEnd = func() error {
		if !m.unavailable {
			return io.EOF
		}
		m.unavailable = false
		c.in = append(c.in, ask...)
		return nil
	}

	if _, err := runSession(t, open(t, m, c)); err != io.EOF {
		t.Fatal(err)
	}

	var got []string
	for _, a := range c.answers {
		if strings.HasPrefix(a, "DataRow") || strings.Contains(a, "ERROR") ||
			strings.Contains(a, "in_hot_standby") || strings.Contains(a, "read_only=on") {
			got = append(got, a)
		}
	}

	expect(t, got, `DataRow "1"`, `DataRow "on"`, `DataRow "t"`, `DataRow "off"`,
		"ParameterStatus in_hot_standby=off", `DataRow "f"`)
}
