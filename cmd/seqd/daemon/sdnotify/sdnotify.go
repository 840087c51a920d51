// Package sdnotify implements the sd_notify(3) protocol, by which a service reports its state to systemd or a
// compatible service manager.
package sdnotify

import (
	"errors"
	"net"
	"os"
	"strings"
	"time"
)

// State changes that a service can report.
const (
	Ready    = "READY=1"
	Stopping = "STOPPING=1"
)

// sendTimeout limits how long a service manager can delay the server.
const sendTimeout = time.Second

var errNotRead = errors.New("the service manager is not reading its socket, so the notification is delayed")

// Status returns the notification ("STATUS=…") that sets the text shown by "systemctl status".
func Status(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", " ") }

// Send sends notifications, such as Ready, to the service manager in one message. It does nothing if NOTIFY_SOCKET
// is not set. If the manager does not read its socket, Send returns an error after a short time, and the message is
// delivered when the manager continues.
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

	sent := make(chan error, 1)
	go func() {
		_, err := conn.Write([]byte(strings.Join(assignments, "\n")))
		sent <- errors.Join(err, conn.Close())
	}()

	select {
	case err := <-sent:
		return err
	case <-time.After(sendTimeout):
		return errNotRead
	}
}
