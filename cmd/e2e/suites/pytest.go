package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// python is Debian's interpreter, which finds Debian's Python packages.
const python = "/usr/bin/python3"

// pytest is the framework for the tests of a Python module that is installed as the Debian package python3-MODULE.
type pytest struct {
	module string
	// needs lists the other modules that the tests import, apart from pytest.
	needs []string
	// sourcePackage is the Debian source package that contains the tests. If it is empty, the installed module
	// contains them, and testdata/MODULE has the files with which pytest finds and configures them.
	sourcePackage string
	// testDir is the directory of the tests in the source package (default: tests).
	testDir string
	// config is a configuration file that the tests need from the source package, or is empty.
	config string
	// args contains additional arguments of pytest.
	args []string
}

// pytestEvent is a line that testdata/suites_plugin.py prints, without the prefix pytestPrefix.
type pytestEvent struct {
	Test   string
	Status status // empty when the test starts
	Output string
}

const pytestPrefix = "suites-event: "

func (p pytest) prepare(ctx context.Context, dir string) (*program, error) {
	modules := append([]string{"pytest", p.module}, p.needs...)
	script := fmt.Sprintf("import %s; print(%s.__version__)", strings.Join(modules, ", "), p.module)
	version, err := output(ctx, dir, python, "-c", script)
	if err != nil {
		packages := strings.ReplaceAll(strings.Join(modules, ", python3-"), "_", "-")
		return nil, fmt.Errorf("install the Debian packages python3-%s: %w", packages, err)
	}

	source, err := p.source(ctx, dir)
	return &program{Version: strings.TrimSpace(string(version)), Source: source}, err
}

// source returns the directory in which pytest runs. It has only the tests of a source package, so that Python
// imports the installed module.
func (p pytest) source(ctx context.Context, dir string) (string, error) {
	if p.sourcePackage == "" {
		return filepath.Abs(filepath.Join(testdata, p.module))
	}

	unpacked, err := debianSource(ctx, dir, p.sourcePackage, "python3-"+p.module)
	if err != nil {
		return "", err
	}

	source := filepath.Join(dir, "source")
	if err := os.RemoveAll(source); err != nil {
		return "", err
	}

	tests := cmp.Or(p.testDir, "tests")
	if err := os.CopyFS(filepath.Join(source, tests), os.DirFS(filepath.Join(unpacked, tests))); err != nil ||
		p.config == "" {
		return source, err
	}

	config, err := os.ReadFile(filepath.Join(unpacked, p.config))
	if err != nil {
		return "", err
	}

	return source, os.WriteFile(filepath.Join(source, p.config), config, 0o644)
}

func (p pytest) list(ctx context.Context, w *workspace) ([]string, error) {
	var tests []string
	err := p.start(ctx, w, func(e pytestEvent) { tests = append(tests, e.Test) }, "--collect-only")
	if err == nil && len(tests) == 0 {
		err = errors.New("pytest found no tests")
	}

	slices.Sort(tests)
	return slices.Compact(tests), err
}

func (p pytest) run(ctx context.Context, w *workspace, tests []string, _ bool) (results, error) {
	selection := filepath.Join(w.temp, "selection")
	if err := os.WriteFile(selection, []byte(strings.Join(tests, "\n")), 0o644); err != nil {
		return nil, err
	}

	found := results{}
	var running string
	err := p.start(ctx, w, func(e pytestEvent) {
		if found[e.Test] == nil {
			found[e.Test] = &result{Status: skipped}
		}

		// A test with subtests has several results. It fails if any of them fails.
		r := found[e.Test]
		running = ""
		switch {
		case e.Status == "":
			running = e.Test
		case e.Status == failed:
			r.Status = failed
			r.Failures = append(r.Failures, e.Output)
		case r.Status == skipped:
			r.Status = e.Status
		}
	}, "--selection="+selection)

	if r := found[running]; r != nil {
		r.Status = failed
		r.Failures = append(r.Failures, "pytest crashed or hung during the test\n")
	}

	return found, err
}

// start runs pytest and passes the events of the plugin to onEvent.
func (p pytest) start(ctx context.Context, w *workspace, onEvent func(pytestEvent), flag string) error {
	plugins, err := filepath.Abs(testdata)
	if err != nil {
		return err
	}

	args := []string{"env", "PYTHONPATH=" + plugins, "PYTHONHASHSEED=0", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1",
		python, "-B", "-m", "pytest", "-p", "suites_plugin", "-qq", "--tb=native", "--assert=plain", flag}
	return w.runProcess(ctx, w.source, append(args, p.args...), func(line string) {
		var e pytestEvent
		if text, ok := strings.CutPrefix(line, pytestPrefix); ok && json.Unmarshal([]byte(text), &e) == nil {
			onEvent(e)
		}
	})
}
