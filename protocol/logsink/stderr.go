package logsink

import (
	"os"
	"os/signal"
	"syscall"
)

// Stderr is the Sink for standard error. A process that uses it must call Finish before it exits.
var Stderr = New(os.Stderr)

// SurviveClosedPipe keeps the process running if the reader of its standard output or standard error exits. By
// default, the next write would kill it. Programs that the process starts do not inherit this setting.
func SurviveClosedPipe() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }
