package query

import (
	"testing"

	"seqd/engine"
	"seqd/server/sql/tuple"
)

func TestHasExtendedValues(t *testing.T) {
	const char, money, xml = 18, 790, 142
	withKey := string(tuple.Keys("").With(1, []byte("k")))
	for _, c := range []struct {
		typ    engine.OID
		values string
		want   bool
	}{
		{money, "", false},
		{money, "\x021", true},
		{char, "\x02a", false},
		{char, "\x02\xe9", true},
		{xml, "\x02a", false},
		{money, withKey, false},
	} {
		table := &engine.Table{
			OID:         16386,
			Schema:      engine.PublicNamespace,
			Name:        "t",
			Owner:       engine.BootstrapSuperuser,
			Persistence: engine.Permanent,
			Columns:     []engine.Column{{Name: "a", Type: c.typ}},
		}
		store := engine.NewStore()
		for i, commit := range []*engine.Commit{
			{Writes: []engine.Write{&engine.Put{Object: table}}},
			{Rows: []engine.ChangeRows{{
				Table: table.OID,
				Touch: true,
				Put:   []engine.Row{{Number: 1, Values: c.values}},
			}}},
		} {
			commit.Database = engine.PostgresDatabase
			if err := store.Apply(uint64(i+1), commit).Err; err != nil {
				t.Fatal(err)
			}
		}

		if got := HasExtendedValues(store.Contents()); got != c.want {
			t.Errorf("type %d, row %q: got %v, want %v", c.typ, c.values, got, c.want)
		}
		if got := HasStoredKeys(store.Contents()); got != (c.values == withKey) {
			t.Errorf("row %q: HasStoredKeys returns %v", c.values, got)
		}
	}
}
