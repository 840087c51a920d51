package main

import (
	"bytes"
	"debug/macho"
	"os"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/testskip"
)

// TestMacProgramsAreReproducibleAndHaveAUUID builds a small program in two directories.
func TestMacProgramsAreReproducibleAndHaveAUUID(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	var programs [2][]byte
	for i := range programs {
		t.Chdir(t.TempDir())
		must.OK(t, os.WriteFile("go.mod", []byte("module small\n"), 0o644))
		must.OK(t, os.WriteFile("main.go", []byte("package main\n\nfunc main() {}\n"), 0o644))

		var err error
		programs[i], err = buildProgram(".", "darwin", "arm64", "abcdef0")
		must.OK(t, err)
	}

	if !bytes.Equal(programs[0], programs[1]) {
		t.Error("two builds differ")
	}

	file, err := macho.NewFile(bytes.NewReader(programs[0]))
	must.OK(t, err)

	const lcUUID = 0x1b
	if !slices.ContainsFunc(file.Loads, func(l macho.Load) bool { return file.ByteOrder.Uint32(l.Raw()) == lcUUID }) {
		t.Error("the program has no LC_UUID")
	}
}
