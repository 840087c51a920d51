package skip

import (
	"strings"
	"testing"

	"seqd/engine"
)

func TestReportOmitsTablesOfKeys(t *testing.T) {
	extension := &engine.Extension{
		OID:     engine.ExtensionOID(engine.KeysExtension),
		Name:    engine.KeysExtension,
		Version: "1.0",
		Schema:  1002,
		Owner:   10,
	}
	s := newStore(t, ascending, 5, []string{"s"}, extension.Object(), &engine.Schema{OID: 1003, Name: "app"},
		&engine.Table{OID: 3000, Schema: 1002, Name: engine.KeysTable},
		&engine.Table{OID: 3001, Schema: 1002, Name: engine.RequestsTable},
		&engine.Table{OID: 3002, Schema: 1003, Name: engine.KeysTable})

	r := Plan{Now: now}.Apply(s, 1<<22)
	for _, text := range []string{r.String(), checklist(t, r)} {
		if strings.Contains(text, "public.sequence_") || !strings.Contains(text, "app.sequence_keys") ||
			strings.Contains(text, "shuffled") {
			t.Errorf("unexpected report:\n%s", text)
		}
	}
}

func TestReportMarksShuffledSequences(t *testing.T) {
	p := ascending
	p.Max = 999_999_999
	s := newStore(t, p, 5, []string{"s"})
	tx := engine.Begin(s.Catalog(), first.Database, nil)
	def, _ := tx.Database().SequenceByOID(first.Sequence)
	next := *def
	next.Options = &engine.LabelOptions{
		Values: engine.ShuffledValues,
		Secret: [16]byte{1}}

	pos, _ := s.Position(first)
	if err := tx.SetOptions(&next, pos); err != nil {
		t.Fatal(err)
	}
	if r := s.Apply(1<<21, tx.Commit()); r.Err != nil {
		t.Fatal(r.Err)
	}

	text := Plan{Now: now, Steps: new(uint64(1 << 40))}.Apply(s, 1<<22).String()
	if strings.Count(text, "(shuffled)") != 1 {
		t.Errorf("unexpected report:\n%s", text)
	}
}
