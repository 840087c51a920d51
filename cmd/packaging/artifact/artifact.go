// Package artifact writes the formats in which seqd is distributed: tar.gz, .deb, .rpm, OCI images and Python wheels.
// The same input always produces the same bytes.
package artifact

import (
	"archive/tar"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip" // It is faster than compress/gzip.
)

// File is a file, directory or symbolic link in an archive.
type File struct {
	Path   string // Relative path, without a leading slash.
	Mode   fs.FileMode
	Body   []byte
	Link   string // Target of a symbolic link. Only tar archives and images can contain links.
	Owner  int    // Numeric user and group ID.
	Group  string // Name of the group, if it is not root. Only an .rpm can have one, which its script "pre" must create.
	Config bool   // A configuration file, whose local changes survive an upgrade.
}

// withDirs returns files plus all their parent directories, sorted by path.
func withDirs(files []File) []File {
	known := map[string]bool{}
	for _, f := range files {
		known[f.Path] = true
	}

	all := slices.Clone(files)
	for _, f := range files {
		for dir := path.Dir(f.Path); dir != "." && !known[dir]; dir = path.Dir(dir) {
			known[dir] = true
			all = append(all, File{Path: dir, Mode: fs.ModeDir | 0o755})
		}
	}

	slices.SortFunc(all, byPath)
	return all
}

func byPath(a, b File) int { return strings.Compare(a.Path, b.Path) }

// writeTar writes files as a tar archive. It adds prefix to each path and sets all modification times to when.
func writeTar(w io.Writer, prefix string, files []File, when time.Time) error {
	t := tar.NewWriter(w)
	for _, f := range withDirs(files) {
		h := &tar.Header{
			Typeflag: tar.TypeReg,
			Name:     prefix + f.Path,
			Mode:     int64(f.Mode.Perm()),
			Size:     int64(len(f.Body)),
			Uid:      f.Owner,
			Gid:      f.Owner,
			ModTime:  when,
			Format:   tar.FormatGNU,
		}
		if f.Owner == 0 {
			h.Uname = "root"
			h.Gname = "root"
		}
		if f.Mode.IsDir() {
			h.Typeflag = tar.TypeDir
			h.Name += "/"
		}
		if f.Link != "" {
			h.Typeflag = tar.TypeSymlink
			h.Linkname = f.Link
			h.Mode = 0o777
		}
		if f.Mode&fs.ModeSticky != 0 {
			h.Mode |= 0o1000
		}

		if err := t.WriteHeader(h); err != nil {
			return err
		}
		if _, err := t.Write(f.Body); err != nil {
			return err
		}
	}

	return t.Close()
}

// TarGz writes a gzipped tar archive that contains files under the directory dir.
func TarGz(w io.Writer, dir string, files []File, when time.Time) error {
	return compressed(w, func(z io.Writer) error { return writeTar(z, dir+"/", files, when) })
}

// compressed calls content with a writer that compresses to w with gzip.
func compressed(w io.Writer, content func(io.Writer) error) error {
	z := gzip.NewWriter(w)
	if err := content(z); err != nil {
		return err
	}
	return z.Close()
}
