// Package serverlog tests a server whose standard error is not read, or is closed.
package serverlog
