package dumprules

import (
	"testing"

	"seqd/engine"
)

// TestMarkersKeepTheirStoredForm pins the numbers under which the releases have stored their skips.
func TestMarkersKeepTheirStoredForm(t *testing.T) {
	for column, skip := range map[int32]Skip{
		-1:         AnExtension,
		-2:         ADefinition,
		-311275624: Relation("t"),
		-754283875: Columns("t"),
		-884559428: extensionIn("public"),
	} {
		want := engine.Comment{Class: engine.ClassSchema, OID: engine.PublicNamespace, Column: column, Text: "skipped"}
		if got := *skip.Marker(engine.PublicNamespace); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
