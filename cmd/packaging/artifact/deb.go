package artifact

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"io"
	"strings"
	"time"
)

// Package describes a .deb or .rpm package.
type Package struct {
	Name, Version        string
	Architecture         string // A GOARCH value.
	Summary, Description string
	Maintainer, License  string
	Section              string // Section of the Debian archive.
	Depends, Recommends  []string
	Files                []File
	When                 time.Time
	// Scripts holds the installation and removal scripts, keyed by their Debian or RPM names.
	Scripts map[string]string
}

// packageVersion returns the version with "~" in place of "-", so that package managers sort a prerelease before
// the release.
func (p *Package) packageVersion() string { return strings.Replace(p.Version, "-", "~", 1) }

// Deb writes a package in the format of deb(5). It uses no packaging tool so that every test run can install a
// package: building such a tool would exceed the tests' time budget.
func Deb(w io.Writer, p *Package) error {
	var control, data bytes.Buffer
	if err := compressed(&data, func(z io.Writer) error { return writeTar(z, "./", p.Files, p.When) }); err != nil {
		return err
	}

	err := compressed(&control, func(z io.Writer) error { return writeTar(z, "./", p.control(), p.When) })
	if err != nil {
		return err
	}
	if _, err := io.WriteString(w, "!<arch>\n"); err != nil {
		return err
	}

	for _, member := range []struct {
		name string
		body []byte
	}{{"debian-binary", []byte("2.0\n")}, {"control.tar.gz", control.Bytes()}, {"data.tar.gz", data.Bytes()}} {
		padding := ""
		if len(member.body)%2 == 1 {
			padding = "\n"
		}
		if _, err := fmt.Fprintf(w, "%-16s%-12d%-6d%-6d%-8s%-10d`\n%s%s", member.name, p.When.Unix(), 0, 0, "100644",
			len(member.body), member.body, padding); err != nil {
			return err
		}
	}

	return nil
}

// control returns the files of the package's control archive.
func (p *Package) control() []File {
	var sums, kept strings.Builder
	size := 0
	for _, f := range withDirs(p.Files) {
		if f.Mode.IsDir() {
			continue
		}
		size += (len(f.Body) + 1023) / 1024
		fmt.Fprintf(&sums, "%x  %s\n", md5.Sum(f.Body), f.Path)
		if f.Config {
			fmt.Fprintf(&kept, "/%s\n", f.Path)
		}
	}

	var about strings.Builder
	fmt.Fprintf(&about, "Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: %s\nInstalled-Size: %d\nDepends: %s\nRecommends: %s\n"+
		"Section: %s\nPriority: optional\nDescription: %s\n",
		p.Name, p.packageVersion(), p.Architecture, p.Maintainer, size,
		strings.Join(p.Depends, ", "), strings.Join(p.Recommends, ", "), p.Section, p.Summary)
	for line := range strings.Lines(p.Description) {
		about.WriteString(" " + strings.TrimSpace(line) + "\n")
	}

	files := []File{
		{Path: "control", Mode: 0o644, Body: []byte(about.String())},
		{Path: "md5sums", Mode: 0o644, Body: []byte(sums.String())},
	}
	if kept.Len() > 0 {
		files = append(files, File{Path: "conffiles", Mode: 0o644, Body: []byte(kept.String())})
	}

	for name, script := range p.Scripts {
		files = append(files, File{Path: name, Mode: 0o755, Body: []byte(script)})
	}

	return files
}
