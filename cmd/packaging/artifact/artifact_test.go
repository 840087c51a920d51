package artifact

import (
	"bytes"
	"io"
	"io/fs"
	"slices"
	"testing"
	"time"
)

// TestEqualContentGivesEqualBytes checks that all formats are reproducible.
func TestEqualContentGivesEqualBytes(t *testing.T) {
	files := []File{
		{Path: "usr/bin/seqd", Mode: 0o755, Body: bytes.Repeat([]byte("program"), 1000)},
		{Path: "etc/seqd/seqd.yaml", Mode: 0o644, Body: []byte("listen: 127.0.0.1:5433\n"), Config: true},
		{Path: "var/lib/seqd", Mode: fs.ModeDir | 0o700, Owner: 7},
	}

	when := time.Unix(1_800_000_000, 0)
	write := func(files []File) map[string][]byte {
		p := &Package{
			Name:         "seqd",
			Version:      "1.0.0-dev",
			Architecture: "amd64",
			Summary:      "s",
			Description:  "d",
			Depends:      []string{"passwd"},
			When:         when,
			Scripts:      map[string]string{"postinst": "a", "prerm": "b", "post": "c"},
			Files:        files,
		}
		all := map[string][]byte{}
		for kind, write := range map[string]func(io.Writer) error{
			"tar.gz": func(w io.Writer) error { return TarGz(w, "seqd-1.0.0", files, when) },
			"deb":    func(w io.Writer) error { return Deb(w, p) },
			"rpm":    func(w io.Writer) error { return RPM(w, p) },
			"wheel": func(w io.Writer) error {
				return WriteWheel(w, &Wheel{Name: "seqd", Version: "1.0.0", When: when, Scripts: files})
			},
			"image": func(w io.Writer) error {
				images := &Images{Runs: map[string]Run{"a": {}, "b": {}}, Tags: []string{"1"}, When: when, Files: files}
				return WriteImages(w, images)
			},
		} {
			var b bytes.Buffer
			if err := write(&b); err != nil {
				t.Fatalf("%s: %v", kind, err)
			}
			all[kind] = b.Bytes()
		}

		return all
	}

	first := write(files)
	slices.Reverse(files)

	for kind, again := range write(files) {
		if !bytes.Equal(first[kind], again) {
			t.Errorf("%s: other bytes for the same files in another order", kind)
		}
	}
}
