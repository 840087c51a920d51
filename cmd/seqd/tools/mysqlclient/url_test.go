package mysqlclient

import (
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/cmd/seqd/tools/pgsql"
)

var validURLs = map[string]Address{
	"mysql://u:p%2Fw@d@db1/shop": {user: "u", password: "p/w@d", database: "shop", host: "db1", port: "3306",
		sslMode: sslVerifyIdentity},
	"MariaDB://u@[::1]:3307": {user: "u", host: "::1", port: "3307", sslMode: sslPreferred},
	"mysql://u@127.0.0.1/?ssl-ca=a+b%20c": {user: "u", host: "127.0.0.1", port: "3306", caFile: "a+b c",
		sslMode: sslVerifyIdentity},
	"mysql://u@localhost/shop?socket=/run/s&password-file=p": {user: "u", database: "shop", socket: "/run/s",
		passwordFile: "p", sslMode: sslPreferred},
	"mysql://u%40x@db1?ssl-mode=DISABLED": {user: "u@x", host: "db1", port: "3306", sslMode: sslDisabled},
}

func TestParseURL(t *testing.T) {
	for text, want := range validURLs {
		if got, err := ParseURL(text); err != nil || *got != want {
			t.Errorf("%s: got %#v, %v", text, got, err)
		}
	}
}

var invalidURLs = map[string]string{
	"mysql://u:secret/x@db/shop":              "percent-encoded",
	"mysql://u:12/secret@db/shop":             "percent-encoded",
	"mysql://u:a@secret/x@db":                 "percent-encoded",
	"mysql://u:a@secret?x@db":                 "percent-encoded",
	"mysql://u:a@secret#x@db":                 "percent-encoded",
	"mysql://u:secret%@db":                    "percent-encoded",
	"mysql://u:secret":                        "expected mysql://",
	"mysql://u;secret@db":                     "expected mysql://",
	"mysql:/u:secret@db":                      "expected mysql://",
	"mysql://u:secret@tcp(db:3306)/shop":      "expected mysql://",
	"mysql+pymysql://u:secret@db":             "expected mysql://",
	"mysql://u@db:99999":                      "expected mysql://",
	"mysql://u@db/shop&password=secret":       "expected mysql://",
	"mysql://u@db?password=secret":            "unknown parameter",
	"mysql://u@db?allowAllFiles=true":         "unknown parameter",
	"mysql://u@db?ssl-ca=a;password=secret":   "ssl-ca needs one value",
	"mysql://u@db?ssl-ca=a&ssl-ca=b":          "ssl-ca needs one value",
	"mysql://u@db?ssl-mode=secret":            "must be one of",
	"mysql://u@db?ssl-mode=required&ssl-ca=a": "would ignore ssl-ca",
	"mysql://u@db?ssl-mode=verify_ca":         "needs ssl-ca",
	"mysql://u:secret@db?password-file=p":     "remove the password",
	"mysql://u@db?socket=/s":                  "must be localhost",
	"mysql://u@/shop":                         "needs a host",
}

func TestParseURLRejects(t *testing.T) {
	for text, want := range invalidURLs {
		_, err := ParseURL(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// FuzzParseURL surrounds a password with any text. The word must not appear in what the command could print.
func FuzzParseURL(f *testing.F) {
	f.Add("", "")
	f.Add("a@", "/b?ssl-ca=")
	f.Add("1/", "#")

	const word = "hunter2"
	f.Fuzz(func(t *testing.T, before, after string) {
		if strings.Contains(before+after, word) {
			return
		}

		var shown string
		if a, err := ParseURL("mysql://u:" + before + word + after + "@db/shop"); err != nil {
			shown = err.Error()
		} else {
			shown = a.String() + a.user + a.passwordFile + a.caFile
		}
		if strings.Contains(shown, word) || pgsql.Printable(shown) != shown {
			t.Errorf("%q, %q: %q", before, after, shown)
		}
	})
}
