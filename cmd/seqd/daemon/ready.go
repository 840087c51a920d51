package daemon

import (
	"fmt"
	"log/slog"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/daemon/sdnotify"
	"seqd/protocol/logsink"
	"seqd/server"
)

// postgresReadyLines are the log lines that Testcontainers and similar tools wait for. The postgres image starts
// its server twice, so those tools wait for the second occurrence of the first line.
const postgresReadyLines = `LOG:  database system is ready to accept connections
PostgreSQL init process complete; ready for start up.
LOG:  database system is ready to accept connections
`

// spacePoll is how often a node that has started on a full disk checks whether it can announce that it is ready.
const spacePoll = 250 * time.Millisecond

// announceWhenWritable calls announceReady, but on a full disk only once there is space, because until then nextval
// fails. The node accepts clients meanwhile, so they can read the data and get an error that names the cause.
func announceWhenWritable(cfg *config.Serve, m *member, line string, logger *slog.Logger) {
	if !m.node.Status().DiskFull {
		announceReady(cfg, line, logger)
		return
	}

	logger.Error("not ready until the disk has free space", "data_dir", cfg.DataDir)

	// Otherwise "systemctl start" would block, and so would a package upgrade.
	notifySystemd(logger, sdnotify.Ready, sdnotify.Status("not ready until the disk of "+cfg.DataDir+" has free space"))
	go func() {
		for m.node.Status().DiskFull {
			select {
			case <-m.closing.Done():
				return
			case <-time.After(spacePoll):
			}
		}
		announceReady(cfg, line, logger)
	}()
}

// announceReady prints the line that says that the server is ready, and notifies systemd.
func announceReady(cfg *config.Serve, line string, logger *slog.Logger) {
	fmt.Fprintln(logsink.Stderr, line)
	if cfg.PostgresReady {
		fmt.Fprint(logsink.Stderr, postgresReadyLines)
	}
	notifySystemd(logger, sdnotify.Ready, sdnotify.Status(line))
}

// notifySystemd sends a notification to systemd. A failure is only logged.
func notifySystemd(logger *slog.Logger, assignments ...string) {
	if err := sdnotify.Send(assignments...); err != nil {
		logger.Warn("cannot send notification to NOTIFY_SOCKET", "error", err)
	}
}

// readyLine returns the line that the server prints when it is ready. Scripts wait for this line and parse the
// first address, so its format must not change.
func readyLine(cfg *config.Serve, listeners server.Listeners, gate *access) string {
	data := "data in " + cfg.DataDir
	if cfg.Ephemeral {
		data = "keeping nothing on disk"
	}
	if dir := gate.entrance.socketDir; dir != "" {
		data = "socket in " + dir + ", " + data
	}

	return fmt.Sprintf("seqd %s ready: listening on %s, %s; try: %s",
		cfg.Version, listeners, data, gate.operatorPsql())
}
