package e2e

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

const (
	sizingSchema = "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s WITH (retain = 'forever')"
	plainCall    = "SELECT nextval('s')"
	keyedCall    = "\\set key random(1, 100000)\nSELECT nextval('s', :key)"
	newKeys      = "nextvals('s', array_agg(gen_random_uuid()::text))"
	newRequests  = "nextvals('s', array_agg('acme'::text), array_agg(gen_random_uuid()::text))"
)

// BenchmarkSizing prints the figures for "Choosing a machine" in docs/install.md. Each row has a new cluster of three
// nodes, and shows what its leader uses during ten seconds of a load, or after it has stored some data.
func BenchmarkSizing(b *testing.B) {
	steady := func(script string, rate int) func(*testing.B, *seqdserver.Server) {
		return func(b *testing.B, leader *seqdserver.Server) {
			callRate(b, leader.DSN(), script, "--time=10", "--rate="+strconv.Itoa(rate))
		}
	}

	// A million values are stored in 250 commits, so that the Raft log grows as it does in real use.
	million := func(call string) func(*testing.B, *seqdserver.Server) {
		return func(b *testing.B, leader *seqdserver.Server) {
			for range 250 {
				sqltest.Run(b, leader.DSN(), "SELECT "+call+" FROM generate_series(1, 4000)")
			}
		}
	}

	for _, row := range []struct {
		name string
		load func(*testing.B, *seqdserver.Server)
	}{
		{"idle", func(*testing.B, *seqdserver.Server) { time.Sleep(10 * time.Second) }},
		{"10,000 plain IDs per second", steady(plainCall, 10_000)},
		{"1,000 keyed calls per second", steady(keyedCall, 1000)},
		{"a million request IDs", million(newRequests)},
		{"a million keys", million(newKeys)},
	} {
		b.Run(row.name, func(b *testing.B) {
			c := seqdserver.ClusterForTest(b, seqdserver.ClusterOptions{DataDir: b.TempDir()})
			i, err := c.Leader()
			must.OK(b, err)
			leader := c.Nodes[i]
			sqltest.Run(b, leader.DSN(), sizingSchema)

			before := usageOf(b, leader.PID())
			writtenBefore := bytesWritten(b, leader.PID())
			began := time.Now()
			row.load(b, leader)
			after := usageOf(b, leader.PID())
			seconds := time.Since(began).Seconds()
			written := bytesWritten(b, leader.PID()) - writtenBefore

			keyMemory, err := strconv.Atoi(sqltest.Run(b, leader.DSN(), "SHOW seqd.key_memory_used").First())
			must.OK(b, err)

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(100*(after.cpu-before.cpu).Seconds()/seconds, "%CPU")
			b.ReportMetric(float64(written)/seconds/1e6, "MB/s-written")
			b.ReportMetric(float64(after.peakMemory)/1e6, "MB-memory")
			b.ReportMetric(float64(keyMemory)/1e6, "MB-key-memory")
			b.ReportMetric(float64(directorySize(b, c.DataDir(i)))/1e6, "MB-disk")

			must.OK(b, c.Stop(i))
			began = time.Now()
			must.OK(b, c.Restart(i))
			must.OK(b, c.AwaitApplied())
			b.ReportMetric(time.Since(began).Seconds(), "s-restart")
		})
	}
}

// BenchmarkArchive prints the figures for "With an archive" in docs/benchmarks.md: the share of its rate that a
// standalone server keeps with an archive. It is the median of 21 pairs of one-second runs.
func BenchmarkArchive(b *testing.B) {
	pg := pgserver.ForTest(b, pgserver.Options{Fsync: true})
	without := seqdserver.ForTest(b, seqdserver.Options{DataDir: b.TempDir()})
	with := seqdserver.ForTest(b, seqdserver.Options{
		DataDir: b.TempDir(),
		Args:    []string{"--archive", pg.DSN("postgres")},
	})
	sqltest.Run(b, without.DSN(), sizingSchema)
	sqltest.Run(b, with.DSN(), sizingSchema)

	for unit, script := range map[string]string{"%plain": plainCall, "%keyed": keyedCall} {
		var shares []float64
		for range 21 {
			shares = append(shares,
				100*callRate(b, with.DSN(), script, "--time=1")/callRate(b, without.DSN(), script, "--time=1"))
		}

		slices.Sort(shares)
		b.ReportMetric(shares[len(shares)/2], unit)
	}
}

var pgbenchRate = regexp.MustCompile(`tps = ([\d.]+)`)

// callRate runs a script with 32 clients of pgbench, and returns the number of calls per second.
func callRate(b *testing.B, dsn, script string, flags ...string) float64 {
	flags = append(flags, "--no-vacuum", "--protocol=prepared", "--client=32", "--file=-", dsn)
	out, err := pgserver.Run(b, script, "pgbench", flags...)
	must.OK(b, err)

	m := pgbenchRate.FindStringSubmatch(out)
	if m == nil {
		b.Fatalf("pgbench printed no rate:\n%s", out)
	}

	rate, err := strconv.ParseFloat(m[1], 64)
	must.OK(b, err)
	return rate
}

func directorySize(b *testing.B, dir string) (size int64) {
	must.OK(b, filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if info, err := d.Info(); err == nil { // The node may have just deleted the file.
			size += info.Size()
		}
		return nil
	}))

	return size
}
