// Package machine reads the properties of this machine that each operating system reports in its own way.
package machine
