//go:build !linux

package storage

import "os"

// asyncSyncer is not available on this system.
type asyncSyncer struct{}

func newAsyncSyncer(*os.File) *asyncSyncer             { return nil }
func (*asyncSyncer) sync() (submitted bool, err error) { return false, nil }
func (*asyncSyncer) close()                            {}
