// Package memory tests the limits in docs/reference.md on a seqd process.
//
// TestLoginsCannotExhaustMemory runs for a few seconds by default. To run it longer, with another seed and the
// memory limit of seqd's Kubernetes manifest, run:
//
//	SEQD_MEMORY_DURATION=5m SEQD_MEMORY_SEED=7 SEQD_MEMORY_MIB=1024 go test -v ./cmd/e2e/memory
package memory
