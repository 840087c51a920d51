package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// BenchmarkTenYears numbers a million invoices a year on a standalone server. At the end of each year, when the server
// holds the most data, it kills the server, restarts it and checks all counters. It then deletes that year's request
// IDs as the manual says, and prints a row. --key-memory is the default of a 1 GiB machine.
//
// The figures must stay flat once the Raft log has reached its full size.
func BenchmarkTenYears(b *testing.B) {
	const (
		years    = 10
		invoices = 1_000_000
		tenants  = 10
		batch    = 4000
	)

	dir := b.TempDir()
	s := seqdserver.ForTest(b, seqdserver.Options{DataDir: dir, Args: []string{"--key-memory", "128MiB"}})
	sqltest.Run(b, s.DSN(), invoicesSchema)
	procedure := readRequestDeletion(b).inSeqd()

	expect := func(sql string, want int) {
		if got := sqltest.Run(b, s.DSN(), sql).First(); got != strconv.Itoa(want) {
			b.Fatalf("%s returned %s, want %d", sql, got, want)
		}
	}

	fmt.Println("| Year | Peak memory, MB | Key memory left in use, bytes | Disk, MB | Deletion, s | Restart, s | Restart, CPU s |")
	fmt.Println("|--:|--:|--:|--:|--:|--:|--:|")

	for n := 1; n <= years; n++ {
		year := 2025 + n
		for range invoices / batch {
			expect(numberInvoices(year, tenants, batch), batch)
		}

		memory := usageOf(b, s.PID()).peakMemory
		must.OK(b, s.Kill9())
		disk := directorySize(b, dir)

		began := time.Now()
		must.OK(b, s.Restart())
		expect(fmt.Sprint("SELECT count(*) FROM sequence_keys WHERE last_value = ", invoices/tenants), n*tenants)
		restart := time.Since(began)
		restartCPU := usageOf(b, s.PID()).cpu

		began = time.Now()
		sqltest.Run(b, s.DSN(), strings.ReplaceAll(procedure, "2026", strconv.Itoa(year)))
		deletion := time.Since(began)

		expect("SELECT count(*) FROM sequence_requests", 0)
		keyMemory := sqltest.Run(b, s.DSN(), "SHOW seqd.key_memory_used").First()
		fmt.Printf("| %d | %d | %s | %d | %.2f | %.1f | %.1f |\n",
			n, memory/1e6, keyMemory, disk/1e6, deletion.Seconds(), restart.Seconds(), restartCPU.Seconds())
	}

	expect("SELECT nextval('invoices', 't0/2026', 'late')", invoices/tenants+1)
	b.ReportMetric(0, "ns/op")
}
