//go:build !linux

package storage

// birthTime returns "", because only some of Linux's file systems are known to keep a file's birth time.
func birthTime(string) string { return "" }
