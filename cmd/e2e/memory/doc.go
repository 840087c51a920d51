// Package memory tests the limits in docs/reference.md on a seqd process.
//
// TestLoginsCannotExhaustMemory runs for a few seconds by default. A scale above 1 makes it longer, and
// selects the memory limit of seqd's Kubernetes manifest. To run it for five minutes with another seed, run:
//
//	SEQD_SEED=7 SEQD_SCALE=60 go test -v ./cmd/e2e/memory
package memory
