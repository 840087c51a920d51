package artifact

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zip" // It is faster than archive/zip.
)

// Wheel is a Python package that installs executables, and contains no Python code.
type Wheel struct {
	Name, Version        string // Neither may contain a hyphen.
	Summary, Description string
	License              string
	Platforms            []string // Platform tags, in alphabetical order.
	When                 time.Time
	Scripts              []File // Files for the bin directory of the environment.
	Licenses             []File
}

// anyPython is the start of a tag that accepts every Python 3 and every ABI.
const anyPython = "py3-none-"

// FileName returns the name that the wheel's file must have, because installers read the tags from it.
func (p *Wheel) FileName() string {
	return fmt.Sprintf("%s-%s-%s%s.whl", p.Name, p.Version, anyPython, strings.Join(p.Platforms, "."))
}

// WriteWheel writes a wheel in Python's binary distribution format.
func WriteWheel(w io.Writer, p *Wheel) error {
	data := p.Name + "-" + p.Version + ".data/"
	info := p.Name + "-" + p.Version + ".dist-info/"

	files := slices.Concat(withPrefix(data+"scripts/", p.Scripts), withPrefix(info+"licenses/", p.Licenses), []File{
		{Path: info + "METADATA", Mode: 0o644, Body: p.coreMetadata()},
		{Path: info + "WHEEL", Mode: 0o644, Body: p.archiveMetadata()},
	})
	slices.SortFunc(files, byPath)

	return writeZip(w, append(files, record(info+"RECORD", files)), p.When)
}

// coreMetadata returns the file METADATA. Its classifier makes PyPI reject an upload.
func (p *Wheel) coreMetadata() []byte {
	return fmt.Appendf(nil, `Metadata-Version: 2.1
Name: %s
Version: %s
Summary: %s
License: %s
Classifier: Private :: Do Not Upload

%s
`, p.Name, p.Version, p.Summary, p.License, p.Description)
}

// archiveMetadata returns the file WHEEL.
func (p *Wheel) archiveMetadata() []byte {
	text := []byte("Wheel-Version: 1.0\nGenerator: seqd\nRoot-Is-Purelib: false\n")
	for _, platform := range p.Platforms {
		text = fmt.Appendf(text, "Tag: %s%s\n", anyPython, platform)
	}

	return text
}

// record returns the file RECORD, which lists the other files with their hashes and sizes, and itself without them.
func record(path string, files []File) File {
	var text []byte
	for _, f := range files {
		hash := sha256.Sum256(f.Body)
		text = fmt.Appendf(text, "%s,sha256=%s,%d\n",
			f.Path, base64.RawURLEncoding.EncodeToString(hash[:]), len(f.Body))
	}

	return File{Path: path, Mode: 0o644, Body: fmt.Appendf(text, "%s,,\n", path)}
}

// withPrefix returns a copy of files in which each path starts with prefix.
func withPrefix(prefix string, files []File) []File {
	files = slices.Clone(files)
	for i := range files {
		files[i].Path = prefix + files[i].Path
	}

	return files
}

// zipEpoch is the earliest time that a zip archive can store.
var zipEpoch = time.Date(1980, time.January, 1, 0, 0, 0, 0, time.UTC)

// writeZip writes regular files as a zip archive, and sets all modification times to when.
func writeZip(w io.Writer, files []File, when time.Time) error {
	if when.Before(zipEpoch) {
		when = zipEpoch
	}

	z := zip.NewWriter(w)
	for _, f := range files {
		h := &zip.FileHeader{Name: f.Path, Method: zip.Deflate, Modified: when.UTC()}
		h.SetMode(f.Mode.Perm()) // This also stores the type S_IFREG, without which pip ignores the execute bits.

		entry, err := z.CreateHeader(h)
		if err != nil {
			return err
		}
		if _, err := entry.Write(f.Body); err != nil {
			return err
		}
	}

	return z.Close()
}
