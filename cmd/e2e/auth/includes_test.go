package auth

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestPatternsAndIncludes checks that seqd and PostgreSQL 18 accept the same logins under rules that use regular
// expressions and include directives.
func TestPatternsAndIncludes(t *testing.T) {
	t.Parallel()

	files := map[string]string{
		"rules.conf": "include_if_exists missing.conf\ninclude first.conf\ninclude_dir rules.d\nhost all all all trust\n",
		"first.conf": `host all "/^app_\d{2,3}$" all reject` + "\nhost /^temp /^bo,@names all reject\n",
		"names":      "/nn$\n",

		"rules.d/10.conf":         "host all early all trust\ninclude ../nested\n",
		"rules.d/9.conf":          "host all early,late all reject\n",
		"rules.d/.hidden.conf":    "host all all all reject\n",
		"rules.d/0.conf.disabled": "host all all all reject\n",
		"rules.d/0.conf/a.conf":   "host all all all reject\n",
		"nested":                  "host all /(?i)^NESTED all reject\n",
	}

	dir, err := os.MkdirTemp("", "seqd-rules-") // PostgreSQL may run as another user, who cannot read t.TempDir.
	must.OK(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	must.OK(t, os.Chmod(dir, 0o755))
	for name, content := range files {
		path := filepath.Join(dir, name)
		must.OK(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must.OK(t, os.WriteFile(path, []byte(content), 0o644))
	}

	rules := filepath.Join(dir, "rules.conf")
	t.Run("seqd", func(t *testing.T) {
		s := seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--cluster-listen", "off", "--hba-file", rules}})
		checkLogins(t, s.Port())
	})

	t.Run("PostgreSQL 18", func(t *testing.T) {
		s := pgserver.ForTest(t, pgserver.Options{
			Bin:      pgserver.Require18(t),
			Settings: map[string]string{"hba_file": rules},
		})
		checkLogins(t, s.Port)
	})
}

func checkLogins(t *testing.T, port int) {
	dsn := func(user, database string) string {
		return fmt.Sprintf("host=127.0.0.1 port=%d user=%s dbname=%s sslmode=disable", port, user, database)
	}
	for _, user := range []string{"app_1", "app_12", "bob", "ann", "early", "late", "nested"} {
		sqltest.Run(t, dsn("postgres", "postgres"), "CREATE USER "+user)
	}

	for _, c := range []struct {
		user, database string
		accepted       bool
	}{
		{"app_1", "postgres", true}, {"app_12", "postgres", false}, {"app_1", "template1", true},
		{"bob", "postgres", true}, {"bob", "template1", false}, {"ann", "template1", false},
		{"early", "postgres", true}, {"late", "postgres", false}, {"nested", "postgres", false},
	} {
		conn, err := pgconn.Connect(t.Context(), dsn(c.user, c.database))
		if err == nil {
			_ = conn.Close(t.Context())
		}
		rejected := err != nil && strings.Contains(err.Error(), "pg_hba.conf rejects connection")
		if (c.accepted && err != nil) || (!c.accepted && !rejected) {
			t.Errorf("%+v: unexpected login result: %v", c, err)
		}
	}
}
