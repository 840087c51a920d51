package scenario

// Diff shows two short outputs as one: lines that are only in want begin with "-", those only in got with "+".
func Diff(want, got []string) []string { return diff(want, got) }
