package seqsync

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/tooltest"
)

const idsSchema = `
CREATE EXTENSION seqd_keys;
CREATE SEQUENCE orders_id_seq; CREATE SEQUENCE moved_id_seq; CREATE SEQUENCE imported_id_seq; CREATE SEQUENCE invoices;
CREATE SEQUENCE scans_id_seq; SECURITY LABEL FOR seqd ON SEQUENCE scans_id_seq IS 'order=node offline=10s';
CREATE SEQUENCE events; SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time';
CREATE SEQUENCE tickets MAXVALUE 1000000; SECURITY LABEL FOR seqd ON SEQUENCE tickets IS 'values=shuffled';
CREATE TABLE counters (name text PRIMARY KEY, last bigint); INSERT INTO counters VALUES ('receipts', 0);
CREATE TABLE snowflake_time (number bigint PRIMARY KEY, reserved bigint NOT NULL)`

// shopSchema has a unique constraint for every kind of ID, so that PostgreSQL rejects any repetition.
const shopSchema = `
CREATE TABLE orders (id bigserial PRIMARY KEY); CREATE TABLE moved (id bigserial PRIMARY KEY); CREATE TABLE imported (id bigserial PRIMARY KEY);
CREATE TABLE scans (id bigserial PRIMARY KEY); CREATE TABLE refunds (id bigserial PRIMARY KEY);
CREATE TABLE events (id bigint PRIMARY KEY); CREATE TABLE tickets (id bigint PRIMARY KEY); CREATE TABLE receipts (number bigint PRIMARY KEY);
CREATE TABLE documents (id text PRIMARY KEY, number_key text, number bigint, UNIQUE (number_key, number));
CREATE TABLE reserved_seconds (second bigint PRIMARY KEY)`

const lostChanges = `
ALTER SEQUENCE moved_id_seq RESTART 50000000; SELECT setval('imported_id_seq', 70000000); CREATE SEQUENCE refunds_id_seq;`

// useIDs allocates IDs of every kind, and stores them. The argument n is the number of IDs per sequence.
func useIDs(ids, shop *tooltest.Database, n int, round string, sequences ...string) {
	ids.T.Helper()
	for _, name := range append(sequences, "orders_id_seq", "moved_id_seq", "imported_id_seq",
		"scans_id_seq", "events", "tickets") {
		tooltest.Store(ids, shop, strings.TrimSuffix(name, "_id_seq"),
			fmt.Sprintf("SELECT nextval('%s') FROM generate_series(1, %d)", name, n))
	}

	tooltest.Store(ids, shop, "receipts", "UPDATE counters SET last = last + 1 RETURNING last")
	tooltest.Store(ids, shop, "reserved_seconds", `
INSERT INTO snowflake_time AS t VALUES (7, 1000) ON CONFLICT (number) DO UPDATE SET reserved = t.reserved + 1000 RETURNING reserved / 1000`)

	for _, key := range []string{"before", "lost", "after"} {
		if key == "before" || round != "before" {
			id := key + round
			shop.Exec(fmt.Sprintf("INSERT INTO documents VALUES ('%s', '%s', %d)",
				id, key, ids.Number("SELECT nextval('invoices', $1, $2)", key, id)))
		}
	}
}

// TestOldRestoreProcedure follows the manual of 0.5.0. After the data was saved, the old server executed DDL and
// setval, and returned more IDs than seqd estimates.
func TestOldRestoreProcedure(t *testing.T) {
	t.Parallel()

	for command, other := range map[string]string{
		"seqd restore":         "seqd cluster recover",
		"seqd cluster recover": "seqd restore",
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()

			const parcels = "CREATE TABLE parcels (id bigserial PRIMARY KEY)"
			shop := tooltest.InPostgres(t, shopSchema)
			eu := tooltest.InPostgres(t, parcels)
			us := tooltest.InPostgres(t, parcels)
			dir := t.TempDir()
			clusterPort := ports.AddrForTest(t)
			data := filepath.Join(dir, "data")
			old := seqdserver.ForTest(t, seqdserver.Options{
				DataDir: filepath.Join(dir, "old"),
				Args:    []string{"--cluster-listen", clusterPort},
			})
			ids := tooltest.On(t, old, "postgres")
			ids.Exec(idsSchema)
			ids.Exec(tooltest.Seqd(t, 0, "feed", "--print-grants", "feeder", "--from", ids.DSN()))
			useIDs(ids, shop, 10, "before")
			tooltest.Seqd(t, 0, "feed", "--once", "--from", ids.DSN()+" user=feeder",
				"--to", eu.DSN(), "--block", "100")

			if command == "seqd restore" {
				tooltest.Seqd(t, 0, "backup", filepath.Join(dir, "backup"), "--node", clusterPort)
			} else { // A copy of the data directory stands for a node that lags behind.
				must.OK(t, old.Stop())
				must.OK(t, os.CopyFS(data, os.DirFS(filepath.Join(dir, "old"))))
				must.OK(t, old.Restart())
				ids = tooltest.On(t, old, "postgres")
			}

			ids.Exec(lostChanges + "SELECT seqd.advance('events', nextval('events') + (3600000::bigint << 22))")

			// The stored IDs must straddle the 4,096 values that seqd skips.
			ids.Exec("SELECT count(nextval('orders_id_seq')), count(nextval('tickets')) FROM generate_series(1, 4000)")
			useIDs(ids, shop, 1500, "lost", "refunds_id_seq")
			tooltest.Seqd(t, 0, "feed", "--once", "--from", ids.DSN()+" user=feeder",
				"--to", eu.DSN(), "--to", us.DSN(), "--block", "100000000")
			must.OK(t, old.Kill9())

			must.OK(t, os.WriteFile(filepath.Join(dir, "lost-changes.sql"), []byte(lostChanges), 0o600))
			followProcedure(t, dir, other, "/backups/seqd", "backup", "/srv/seqd", data,
				"host=a dbname=shop user=watcher", shop.DSN(),
				"host=b dbname=eu user=feeder", eu.DSN(), "host=c dbname=us user=feeder", us.DSN())

			ids = tooltest.On(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: data}), "postgres")
			got := ids.Number("SELECT nextval('invoices', 'lost', 'lostlost')")
			want := shop.Number("SELECT number FROM documents WHERE id = 'lostlost'")
			if got != want {
				t.Errorf("a retried request received %d, want %d", got, want)
			}

			lastEvent := shop.Number("SELECT max(id) FROM events")
			useIDs(ids, shop, 500, "after", "refunds_id_seq")
			if n := shop.Number("SELECT count(*) FROM events WHERE id > $1", lastEvent); n != 500 {
				t.Errorf("only %d of 500 time-ordered IDs follow the old ones", n)
			}

			next := ids.Number("SELECT nextval('parcels_id_seq')")
			end := us.Number("SELECT max_value FROM pg_sequences")
			if next <= end {
				t.Errorf("seqd feed would assign the ID %d, but IDs up to %d are assigned", next, end)
			}
		})
	}
}

// followProcedure runs the commands of the old procedure, except for the block that starts with omit. The remaining
// arguments are pairs of old and new text.
func followProcedure(t *testing.T, dir, omit string, replace ...string) {
	t.Helper()

	addr := ports.AddrForTest(t)
	replace = append(replace, "127.0.0.1:6433", addr, "port=6433", "port="+strings.TrimPrefix(addr, "127.0.0.1:"))
	here := strings.NewReplacer(replace...)
	text, err := os.ReadFile("testdata/procedure-0.5.0.txt")
	must.OK(t, err)
	page := here.Replace(string(text))

	var commands []string
	var server *seqdserver.Server
	for _, block := range manual.Blocks(page) {
		switch first := strings.TrimSpace(block.Commands[0]); {
		case strings.HasPrefix(first, omit):
		case strings.HasPrefix(first, "seqd --"):
			tooltest.Shell(t, dir, commands)
			words := strings.Fields(first)
			server = seqdserver.ForTest(t, seqdserver.Options{DataDir: words[2], Listen: words[4], Args: words[5:]})
			commands = nil
		default:
			commands = append(commands, block.Commands...)
		}
	}

	tooltest.Shell(t, dir, commands)
	must.OK(t, server.Stop())
}

// restoredSeqd returns a database of a restored seqd server, whose backup was taken after setup.
func restoredSeqd(t *testing.T, setup string) *tooltest.Database {
	dir := t.TempDir()
	clusterPort := ports.AddrForTest(t)
	old := seqdserver.ForTest(t, seqdserver.Options{
		DataDir: filepath.Join(dir, "old"),
		Args:    []string{"--cluster-listen", clusterPort},
	})
	name := tooltest.NewDatabase(t, old.Port(), setup).Name
	tooltest.Seqd(t, 0, "backup", filepath.Join(dir, "backup"), "--node", clusterPort)
	must.OK(t, old.Kill9())
	tooltest.Seqd(t, 0, "restore", filepath.Join(dir, "backup"),
		"--data-dir", filepath.Join(dir, "new"), "--skip", "100")

	return tooltest.On(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: filepath.Join(dir, "new")}), name)
}

func TestUncheckedAfterRestore(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, `
CREATE TABLE fine (id bigserial PRIMARY KEY); CREATE TABLE keyed (id bigserial PRIMARY KEY);
CREATE TABLE orders (id bigint PRIMARY KEY); INSERT INTO orders VALUES (5000);
CREATE SEQUENCE stale; SELECT nextval('stale'); CREATE TABLE old (id bigint PRIMARY KEY); INSERT INTO old VALUES (6000);
CREATE TABLE bounded (id bigint GENERATED BY DEFAULT AS IDENTITY (MAXVALUE 50) PRIMARY KEY);
CREATE TABLE ring (id bigint GENERATED BY DEFAULT AS IDENTITY (CYCLE) PRIMARY KEY)`)

	ids := restoredSeqd(t, `
CREATE EXTENSION seqd_keys; CREATE SEQUENCE fine_id_seq; CREATE SEQUENCE keyed_id_seq; INSERT INTO sequence_keys VALUES ('keyed_id_seq', 'k', 1);
CREATE SEQUENCE orders; CREATE SEQUENCE stale; CREATE SEQUENCE bounded_id_seq; CREATE SEQUENCE ring_id_seq CYCLE; CREATE TABLE own (id serial);
CREATE SEQUENCE events; SECURITY LABEL FOR seqd ON SEQUENCE events IS 'values=time';
CREATE SEQUENCE tickets MAXVALUE 1000000; SECURITY LABEL FOR seqd ON SEQUENCE tickets IS 'values=shuffled'`)

	tooltest.WantLine(t, tooltest.Sync(shop, ids, 2, "--only", "fine_id_seq"),
		"unchecked", "public.fine_id_seq", "suspended")
	ids.Exec("SELECT seqd.resume(sequence) FROM seqd.suspended_sequences WHERE missing = 'keys'")

	out := tooltest.Sync(shop, ids, 2)
	for name, advice := range map[string]string{
		"orders":         "--map NAME=public.orders",
		"own_id_seq":     "--map",
		"stale":          "ALTER SEQUENCE public.stale OWNED BY",
		"bounded_id_seq": "beyond 50",
		"ring_id_seq":    "CYCLE",
		"keyed_id_seq":   "sequence_keys",
		"events":         "seqd.advance",
		"tickets":        "seqd.advance_shuffled",
	} {
		tooltest.WantLine(t, out, "unchecked public."+name+":", advice, "--except")
	}

	tooltest.WantLine(t, out, "1 up to date, 8 unchecked")
	tooltest.WantLine(t, tooltest.Sync(shop, ids, 2, "--only", "orders"), "unchecked public.orders")
	tooltest.WantLine(t, tooltest.Sync(tooltest.NewDatabase(t, ids.Port, "CREATE SEQUENCE fine_id_seq"),
		ids, 2, "--only", "fine_id_seq"),
		"unchecked", "restored too")
	tooltest.WantLine(t,
		tooltest.Sync(tooltest.InPostgres(t, "SELECT"), &tooltest.Database{Port: ids.Port, Name: "postgres"}, 2),
		"has no sequences")

	shop.Exec("CREATE SEQUENCE named OWNED BY orders.id; ALTER SEQUENCE stale OWNED BY old.id")
	tooltest.Sync(shop, ids, 0, "--map", "named=public.orders",
		"--except", "own_id_seq,bounded_id_seq,ring_id_seq,keyed_id_seq,events,tickets")
	ids.WantNext(map[string]int64{"orders": 5001, "stale": 6001})

	// A node that has joined the restored one does not know of the restore.
	tooltest.WantLine(t, tooltest.Sync(shop, tooltest.InSeqd(t, "CREATE SEQUENCE orders"), 2, "--only", "orders"),
		"unchecked public.orders")
}

// After a restore, every column that uses a sequence is either read or reported.
func TestColumnsAfterRestore(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, `
CREATE SEQUENCE label; CREATE TABLE labels (id text DEFAULT 'INV-' || nextval('label')); INSERT INTO labels VALUES ('INV-5000');
CREATE SEQUENCE scaled; CREATE TABLE scaled_rows (id bigint DEFAULT nextval('scaled') * 10); INSERT INTO scaled_rows VALUES (60000);
CREATE SEQUENCE hashed; CREATE TABLE hashes (id bigint DEFAULT nextval('hashed'), hash text DEFAULT md5(nextval('hashed')::text));
CREATE SEQUENCE dated; CREATE TABLE dates (id text PRIMARY KEY DEFAULT to_char(now(), 'DD-') || nextval('dated'));
CREATE FOREIGN DATA WRAPPER nothing; CREATE SERVER elsewhere FOREIGN DATA WRAPPER nothing;
CREATE SEQUENCE remote; CREATE FOREIGN TABLE remote_rows (id bigint DEFAULT nextval('remote')) SERVER elsewhere`)

	const schema = "CREATE SEQUENCE label; CREATE SEQUENCE scaled; CREATE SEQUENCE hashed; CREATE SEQUENCE dated; CREATE SEQUENCE remote"
	ids := restoredSeqd(t, schema)

	tooltest.WantLine(t, tooltest.Sync(ids, shop, 2, "--margin", "100000"),
		"public.labels.id on the target contains 5000", "swap --from and --to", "nothing was changed")
	tooltest.WantLine(t, tooltest.Sync(shop, ids, 2, "--except", "*"), "leaves no sequence")
	tooltest.Sync(shop, ids, 0, "--except", "label,scaled,hashed,dated,remote")

	out := tooltest.Sync(shop, ids, 2)
	tooltest.WantLine(t, out, "unchecked public.hashed:", "public.hashes.hash")
	tooltest.WantLine(t, out, "unchecked public.dated:", "public.dates.id")
	tooltest.WantLine(t, out, "unchecked public.remote:")
	ids.WantNext(map[string]int64{"label": 5001, "scaled": 6001})

	// Now that the restore is complete, the node can be the source of a migration.
	tooltest.WantLine(t, tooltest.Sync(ids, shop, 0), "note", "the source is a restored seqd node")
	shop.WantNext(map[string]int64{"label": 5002})
}

func TestRecoverDryRun(t *testing.T) {
	t.Parallel()

	dir := filepath.Join(t.TempDir(), "data")
	must.OK(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: dir}).Stop())

	files := func() map[string]string {
		contents := map[string]string{}
		must.OK(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && d.Name() != "lock" {
				var content []byte
				content, err = os.ReadFile(path)
				contents[path] = string(content)
			}
			return err
		}))

		return contents
	}

	wantNoChange := func(exit int, text string, flags ...string) {
		t.Helper()
		before := files()
		tooltest.WantLine(t,
			tooltest.Seqd(t, exit, append([]string{"cluster", "recover", "--data-dir", dir}, flags...)...), text)
		if !maps.Equal(before, files()) {
			t.Errorf("recover %v changed the data directory", flags)
		}
	}

	wantNoChange(0, "Nothing was changed", "--dry-run", "--yes")
	wantNoChange(0, "Would advance 0 sequences", "--dry-run")
	wantNoChange(1, "nothing was changed; pass --yes")

	// An interrupted recovery leaves the identity file in a subdirectory.
	must.OK(t, os.Mkdir(filepath.Join(dir, "recovered"), 0o700))
	must.OK(t, os.Rename(filepath.Join(dir, "identity.json"), filepath.Join(dir, "recovered", "identity.json")))
	wantNoChange(1, "was interrupted", "--dry-run")
}
