// Package timeorder tests time-ordered sequences (values=time) on real seqd processes. The servers and the tests
// share one clock, so the time that a value encodes must lie between the client's readings before and after the call.
// The cluster simulation (raftfsm/simcluster) covers wrong clocks.
package timeorder
