// Package offline tests sequences with the option offline on real seqd processes.
//
// No test measures time. A sequence with offline=1h stands for a lease that is certain to be valid, and a sequence
// with offline=2s for a lease whose expiry the test waits for.
package offline
