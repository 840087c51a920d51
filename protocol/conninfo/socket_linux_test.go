package conninfo

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestAbstractSocket(t *testing.T) {
	inHome(t, "")
	name := fmt.Sprint("@seqd-conninfo-", os.Getpid())
	l, err := net.Listen("unix", name+"/.s.PGSQL.7")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	go func() {
		if conn, err := l.Accept(); err == nil {
			refusal := "SFATAL\x00C3D000\x00Mreached\x00\x00"
			_, _ = conn.Write(append([]byte{'E', 0, 0, 0, byte(4 + len(refusal))}, refusal...))
		}
	}()

	p, err := Parse("port=7 host=" + name)
	if err == nil {
		_, _, err = p.Connect(t.Context(), func(*pgx.ConnConfig) {})
	}
	if !strings.Contains(fmt.Sprint(err), "reached") {
		t.Errorf("got %v", err)
	}
}
