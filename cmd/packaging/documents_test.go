package main

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
	"testing/fstest"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// packaged returns the documents of a package.
func packaged(t *testing.T) fstest.MapFS {
	t.Helper()

	files, err := documents(os.DirFS("../.."), "share/")
	if err != nil {
		t.Fatal(err)
	}

	tree := fstest.MapFS{}
	for _, f := range files {
		tree[f.Path] = &fstest.MapFile{Data: f.Body}
	}

	return tree
}

func TestInstalledLinksResolve(t *testing.T) {
	tree := packaged(t)
	links := 0
	for page, f := range tree {
		if path.Ext(page) != ".md" {
			continue
		}

		for _, m := range link.FindAllStringSubmatch(string(f.Data), -1) {
			links++
			file, _, _ := strings.Cut(m[2], "#")
			if _, err := fs.Stat(tree, path.Join(path.Dir(page), file)); err != nil {
				t.Errorf("%s links to %s, which is not installed", page, m[2])
			}
		}
	}

	if links < 200 {
		t.Errorf("found only %d links", links)
	}
}

// TestReleasedPathsExist checks the paths that earlier packages installed. Never remove an entry.
func TestReleasedPathsExist(t *testing.T) {
	tree := packaged(t)
	for dir, names := range map[string]string{
		"doc/seqd":                  "README.md CHANGELOG.md copyright docs/README.md docs/runbook.md docs/console.png",
		"doc/seqd/monitoring":       "prometheus.yml seqd.rules.yml seqd-dashboard.json",
		"doc/seqd/kubernetes":       "seqd.yaml cert-manager.yaml",
		"doc/seqd/compose":          "compose.yaml",
		"doc/seqd/examples":         "Order.java OrderIds.java Orders.java cache.go pool.go ids.py orders_django.py orders_sqlalchemy.py orders.js orders.rb",
		"seqd/postgresql/seqd_keys": "Makefile README.md seqd_keys.control seqd_keys--1.0.sql seqd_keys--1.0--1.1.sql",
	} {
		for name := range strings.FieldsSeq(names) {
			if tree[path.Join("share", dir, name)] == nil {
				t.Errorf("%s/%s is not installed", dir, name)
			}
		}
	}
}
