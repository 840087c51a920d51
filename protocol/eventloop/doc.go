// Package eventloop multiplexes all client connections on one epoll instance, so that an idle connection needs
// neither a goroutine nor a buffer.
//
// A connection is owned by the goroutine that is serving it. When the owner has consumed all input, it disowns the
// connection (Conn.Disown), and the next input assigns a new owner. The new owner is a poller: a goroutine that waits
// for events on all connections and serves them one at a time on its own stack. A request that can be answered
// immediately therefore wakes no other goroutine.
//
// Before an owner blocks on anything else, it calls Conn.HandOff. If the owner is a poller, another goroutine takes
// over polling, and the owner continues as an ordinary goroutine. Blocking code therefore needs no asynchronous
// variant. If an owner blocks or computes for several milliseconds without calling HandOff, a watchdog hands the
// poller off on its behalf. An owner that can save its work calls Conn.Suspend instead of blocking.
//
// While package oneproc has reduced the process to one P, the poller waits in Go's network poller. Every handoff ends
// that mode.
//
// The event loop is only available on Linux. On other platforms, Adopt returns nil and each connection has its own
// goroutine.
package eventloop
