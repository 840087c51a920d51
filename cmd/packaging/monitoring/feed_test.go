package monitoring

import (
	"context"
	"syscall"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/proc"
)

// feedFindsOverlap lets one of two fed sequences leave its block. It then stops seqd feed.
func feedFindsOverlap(j *job) {
	pg := pgserver.ForTest(j, pgserver.Options{})
	address := ports.AddrForTest(j)
	args := []string{"feed", "--every", "1s", "--from", seqdserver.ForTest(j, seqdserver.Options{}).DSN()}
	for _, name := range []string{"a", "b"} {
		sqltest.Connect(j, pg.DSN("postgres")).Exec("CREATE DATABASE " + name)
		sqltest.Connect(j, pg.DSN(name)).Exec("CREATE SEQUENCE s")
		args = append(args, "--to", pg.DSN(name))
	}

	seqdserver.RunForTest(j, append(args, "--once")...)
	start := func() (stop func()) {
		feeder, err := proc.Start(seqdserver.Cmd(context.Background(), append(args, "--metrics", address)...),
			syscall.SIGKILL, nil)
		must.OK(j, err)
		stop = func() { _ = feeder.Stop(syscall.SIGKILL, waitTimeout) }
		j.Cleanup(stop)
		return stop
	}

	// On a busy machine, the first poll can outlast the shortened duration.
	j.seen = append(j.seen, "SeqdFeedUnhealthy")
	stop := start()
	j.scrape(address)
	j.silent()
	sqltest.Connect(j, pg.DSN("a")).Exec("ALTER SEQUENCE s NO MAXVALUE")
	j.fires(alert{"SeqdFeedOverlap", "has found overlapping ID ranges"})
	stop()
	j.fires(alert{"SeqdFeedUnhealthy", "has too few values in reserve"})
	start()
}
