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
		ephemeral  = "SEQD_EPHEMERAL=true"
		unused     = "is not on the volume at "
	)
	for _, c := range []struct {
		env, args, mount, files string
		dir, warns, fails       string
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
		{env: dropIn + "PGDATA=/d", mount: "/d " + home + "/backups", dir: "/d"},
		{args: "--data-dir=/d", mount: "/d " + home + "/backups", dir: DataDir},
		// The volume is unused.
		{mount: home + "/a " + home + "/b", dir: DataDir, warns: unused + home + "/b"},
		{env: dropIn + "PGDATA=" + pg18, mount: PostgresDataDir, dir: pg18, warns: unused + PostgresDataDir},
		{env: dropIn + "PGDATA=/d", mount: "/d/data", dir: "/d", warns: unused + "/d/data"},
		{args: "postgres -D /d", mount: pg18, dir: "/d", warns: unused + pg18},
		{args: "--data-dir=/d", mount: pg18, files: pg18 + id, fails: "is not on it"},
		{args: "init --data-dir=/d", mount: pg18, files: pg18 + id, fails: "is not on it"},
		{args: "restore f --data-dir=/d", mount: pg18, files: pg18 + id, dir: DataDir, warns: unused + pg18},
		{args: "--data-dir=" + home + "/a", mount: home + "/a " + home + "/b", dir: DataDir},
		// A server has waited on the volume.
		{mount: home + "/mine", files: home + "/mine/waiting", dir: home + "/mine"},
		{args: "init", mount: home + "/mine", files: home + "/mine/other-cluster", dir: home + "/mine"},
		// An ephemeral server gets the directory only if it holds data.
		{env: ephemeral, mount: home + "/a " + home + "/b", dir: DataDir},
		{env: ephemeral, mount: pg18, dir: DataDir},
		{env: ephemeral, mount: pg18, files: pg18 + id, dir: pg18},
		{env: dropIn + "PGDATA=/d", args: "--ephemeral", mount: "/d", files: "/d" + id, dir: "/d"},
		{env: ephemeral, mount: home, files: pg18 + id, fails: "remove --ephemeral"},
		// The data is found after the mount point or PGDATA has changed.
		{mount: home, files: home + id, dir: home},
		{mount: home + "/a " + home + "/b", files: home + "/b" + id, dir: home + "/b"},
		{mount: home + "/root", files: home + "/root" + id, dir: home + "/root"},
		{args: "init", mount: home + "/a", files: home + "/a/old" + id, fails: "holds seqd's data"},
		{args: "init", mount: home, files: pg18 + id, fails: pg18 + " holds seqd's data"},
		{mount: home, files: pg18 + id, fails: pg18 + " holds seqd's data"},
		{args: "restore f", mount: home, files: home + "/old" + id, dir: PostgresDataDir, warns: "holds seqd's data"},
		// An earlier release has ignored the volume.
		{mount: pg18, files: DataDir + id + " " + pg18 + "/" + pointerFile, dir: DataDir},
		{mount: pg18, files: pg18 + "/" + pointerFile, dir: pg18, warns: "an earlier container"},
		{args: "init", mount: pg18, files: pg18 + "/" + pointerFile, fails: "an earlier container"},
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
		notes := strings.Join(plan.Notes, "\n")
		warns := strings.Contains(notes, "warning:")
		if err != nil || dir != c.dir || warns != (c.warns != "") || !strings.Contains(notes, c.warns) {
			t.Errorf("%+v: got the directory %s, the notes %q and the error %v", c, dir, notes, err)
		}
	}
}
