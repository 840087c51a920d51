package shell

import (
	"net"
	"strings"
	"testing"
)

func TestRun(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	_, port, _ := net.SplitHostPort(l.Addr().String())
	for _, c := range []struct {
		args   []string
		status int
		output string
	}{
		{[]string{"-c", `echo "$0 $1" | cat; exit 3`, "a", "-b"}, 3, "a -b\n"},
		{[]string{"-ec", "false; echo continued"}, 1, ""},
		{[]string{"-c", "nc -vz -w 1 127.0.0.1 " + port + " && sleep 0.001"}, 0, ""},
		{[]string{"-c", "nc -v 127.0.0.1 " + port}, 1, ""},
		{[]string{"-c", `echo "$(cat shell.go)" >/dev/null && cat missing`}, 1, ""},
		{[]string{"-c", "./missing"}, 127, ""},
		{[]string{"-euo", "pipefail", "-c", "false | true"}, 1, ""},
		{[]string{"-c", "("}, 2, ""},
	} {
		var output, errors strings.Builder
		status := Run(t.Context(), c.args, nil, &output, &errors)
		if status != c.status || output.String() != c.output {
			t.Errorf("%q: got %d %q (%s), want %d %q", c.args, status, &output, &errors, c.status, c.output)
		}
	}
}
