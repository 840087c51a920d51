package query

import "testing"

// TestDeferredChecksAtSavepoint checks that a savepoint shares the list, and that a rollback frees the later checks.
func TestDeferredChecksAtSavepoint(t *testing.T) {
	check := deferredCheck{checkTarget: new(checkTarget)}
	d := DeferredChecks{list: make([]deferredCheck, 0, 2)}
	d.push(check)

	saved := d
	d.push(check)
	grown := d
	grown.push(check)
	if !d.Shares(&saved) || grown.Shares(&saved) {
		t.Error("a list must share its array exactly until it outgrows it")
	}

	saved.DropLater()
	if d.list[0] != check || d.list[1].checkTarget != nil {
		t.Errorf("after the rollback, the array has %v, want only its first check", d.list)
	}
}
