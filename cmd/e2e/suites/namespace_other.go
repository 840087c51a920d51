//go:build !linux

package main

import (
	"errors"
	"os/exec"
)

var errNotLinux = errors.New("the suites run in network namespaces, which only Linux has")

func startInNamespace(*exec.Cmd) error { return errNotLinux }

func setUpNamespace() error { return errNotLinux }
