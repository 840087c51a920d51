package entrypoint

import (
	"cmp"
	"strings"
	"testing"
)

func TestVolumes(t *testing.T) {
	const (
		home, pg18 = postgresHome, Postgres18DataDir
		dropIn     = "POSTGRES_PASSWORD=p "
		id         = "/identity.json"
	)
	for _, c := range []struct {
		env, args, mount, files string
		dir, pointers, fails    string
	}{
		// A new cluster is created on the user's volume.
		{mount: pg18, dir: pg18},
		{mount: home + "/18", dir: pg18},
		{mount: home + "/16/main", dir: home + "/16/main"},
		{mount: PostgresDataDir + "/pgdata", dir: PostgresDataDir + "/pgdata"},
		{mount: DataDir + "/data", dir: DataDir + "/data"},
		{mount: home + "/archive " + PostgresDataDir, dir: PostgresDataDir},
		{env: "PGDATA=/d/e", mount: "/d", dir: "/d/e"},
		{mount: home + "/certs " + home + "/server.key " + DataDir + "/seqd-tls",
			files: home + "/server.key", dir: DataDir},
		{args: "--data-dir /d", mount: "/d " + pg18, dir: DataDir}, // The argument overrides the variable.
		{mount: home + "/16/main " + home + "/archive", dir: home + "/16/main"},
		{mount: home + "/mine", files: home + "/mine/lost+found/x", dir: home + "/mine"},
		// The volume has another purpose.
		{mount: home + "/fixtures", files: home + "/fixtures/a.csv", dir: DataDir},
		{mount: home + "/root", dir: DataDir},
		{mount: home + "/fixtures", files: home + "/fixtures/a.csv " + DataDir + id, dir: DataDir},
		{env: dropIn + "PGDATA=/d", mount: home + "/backups", dir: "/d"},
		{args: "--data-dir=/d", mount: home + "/backups", dir: DataDir},
		// The volume is unused. The first container repeats no value, but the next one would.
		{mount: home + "/a " + home + "/b", dir: DataDir, pointers: home + "/a " + home + "/b"},
		{mount: home + "/a " + home + "/b", files: home + "/a/" + pointerFile, fails: "that data is missing"},
		{env: dropIn + "PGDATA=" + pg18, mount: PostgresDataDir, dir: pg18, pointers: PostgresDataDir},
		{env: dropIn + "PGDATA=" + pg18, mount: PostgresDataDir, files: PostgresDataDir + "/" + pointerFile,
			fails: "that data is missing"},
		{env: dropIn + "PGDATA=/d", mount: "/d/data", dir: "/d", pointers: "/d/data"},
		{args: "--data-dir=/d", mount: pg18, dir: DataDir, pointers: pg18},
		{args: "postgres -D /d", mount: pg18, dir: "/d", pointers: pg18},
		{args: "--data-dir=/d", mount: pg18, files: pg18 + id, fails: "is not on the volume"},
		{env: "PGDATA=/root", args: "--data-dir=/d", mount: "/root", fails: "is not on the volume"},
		// The user has followed the warning.
		{args: "--data-dir=" + home + "/a", mount: home + "/a " + home + "/b",
			files: home + "/b/" + pointerFile, fails: "delete " + home + "/b/"},
		{args: "--data-dir=" + home + "/a", mount: home + "/a " + home + "/b", dir: DataDir},
		{env: "SEQD_EPHEMERAL=true", mount: home + "/a " + home + "/b", dir: DataDir},
		// The data is found after the mount point or PGDATA has changed.
		{mount: home, files: home + id, dir: home},
		{mount: home + "/a " + home + "/b", files: home + "/b" + id, dir: home + "/b"},
		{mount: home + "/root", files: home + "/root" + id, dir: home + "/root"},
		{mount: home + "/a", files: home + "/a/old" + id, fails: "holds seqd's data"},
		{mount: home, files: pg18 + id, fails: pg18 + " holds seqd's data"},
		{args: "restore f", mount: home, files: home + "/old" + id, dir: PostgresDataDir},
		// An earlier release has ignored the volume.
		{mount: pg18, files: DataDir + id, dir: DataDir, pointers: pg18},
		{mount: pg18, files: pg18 + "/" + pointerFile, fails: "that data is missing"},
		{mount: pg18, files: DataDir + id + " " + pg18 + id, fails: "hold seqd's data"},
		{mount: PostgresDataDir, files: DataDir + id + " " + PostgresDataDir + id, dir: PostgresDataDir},
	} {
		files := map[string]string{}
		for name := range strings.FieldsSeq(c.files) {
			files[name] = ""
		}

		plan, err := testCase{env: c.env, args: c.args, mount: c.mount, files: files}.translate()
		if c.fails != "" {
			if err == nil || !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%+v: got the error %v", c, err)
			}
			continue
		}

		dir := cmp.Or(plan.Env["SEQD_DATA_DIR"], DataDir)
		if err != nil || dir != c.dir || strings.Join(plan.Pointers, " ") != c.pointers {
			t.Errorf("%+v: got the directory %s, the pointers %v and the error %v", c, dir, plan.Pointers, err)
		}
	}
}
