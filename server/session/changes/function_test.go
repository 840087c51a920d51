package changes

import (
	"slices"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/server/audit"
)

func TestReplacedFunctionIsLoggedWithoutItsBody(t *testing.T) {
	f := engine.Function{
		OID:    20000,
		Schema: engine.PublicNamespace,
		Name:   "f",
		Owner:  engine.BootstrapSuperuser,
		Body:   "SELECT 1",
		Params: []engine.FunctionParam{{Type: 23, Mode: 'i'}},
	}
	next := f
	next.Body = "SELECT 'token'"
	next.SecurityDefiner = true
	s := engine.NewStore()
	s.Apply(2, &engine.Commit{Database: engine.PostgresDatabase, Writes: []engine.Write{&engine.Put{Object: &f}}})
	tx := &Transaction{
		Before:   s.Catalog(),
		Database: engine.PostgresDatabase,
		Commit: &engine.Commit{
			Database: engine.PostgresDatabase,
			Writes:   []engine.Write{&engine.Put{Object: &next, Expect: 2}},
		},
	}
	s.Apply(3, tx.Commit)
	tx.After = s.Catalog()

	got := slices.Collect(Of(tx))
	if len(got) != 2 || got[0].Kind != audit.PrivilegeChange || got[0].New != "security_definer=true" ||
		got[1].Object != "function public.f(integer)" ||
		!strings.HasPrefix(got[1].New, "body_sha256=") || strings.Contains(got[1].New, "token") {
		t.Errorf("entries: %+v", got)
	}
}
