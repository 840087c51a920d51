// Package sdnotify implements the sd_notify(3) protocol, by which a service reports its state to systemd or a
// compatible service manager.
package sdnotify

import (
	"errors"
	"net"
	"os"
	"strings"
)

// State changes that a service can report.
const (
	Ready    = "READY=1"
	Stopping = "STOPPING=1"
)

// Status returns the notification ("STATUS=…") that sets the text shown by "systemctl status".
func Status(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", " ") }

// Send sends notifications, such as Ready, to the service manager in one message. It does nothing if NOTIFY_SOCKET
// is not set.
func Send(assignments ...string) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	// A leading @ in NOTIFY_SOCKET means an abstract socket. Package net uses the same convention, so no conversion
	// is needed.
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return err
	}
	_, err = conn.Write([]byte(strings.Join(assignments, "\n")))
	return errors.Join(err, conn.Close())
}
