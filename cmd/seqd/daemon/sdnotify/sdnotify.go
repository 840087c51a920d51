// Package sdnotify tells systemd, or whatever has started the process in its manner, how it is
// doing: the protocol of sd_notify(3).
package sdnotify

import (
	"errors"
	"net"
	"os"
	"strings"
)

// What a service says.
const (
	Ready    = "READY=1"
	Stopping = "STOPPING=1"
)

// Status is a line for people, which systemctl status shows.
func Status(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", " ") }

// Send sends the assignments in one message. If nobody has asked to be told, it does nothing.
func Send(assignments ...string) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"}) // @ is an abstract name there, too
	if err != nil {
		return err
	}
	_, err = conn.Write([]byte(strings.Join(assignments, "\n")))
	return errors.Join(err, conn.Close())
}
