package entrypoint

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A container that keeps its data outside the user's volume loses it when it is replaced. The entry point therefore
// uses the user's volume if it can.
//
// The image declares a volume at DataDir, so a mount there may be anonymous and disappear with the container. Earlier
// releases kept their data there if they did not recognize the user's volume, and that data is still found.

// pointerFile is the file with which release 1.1.0 marked a volume that it did not use for the data.
const pointerFile = "seqd-data-is-elsewhere"

// within reports whether file is dir or is below it.
func within(file, dir string) bool { return strings.HasPrefix(file+"/", dir+"/") }

func onAny(dir string, mounts []string) bool {
	return slices.ContainsFunc(mounts, func(m string) bool { return path.IsAbs(m) && within(dir, m) })
}

func (t *translator) holdsData(dir string) bool { return t.exists(path.Join(dir, "identity.json")) }

// pgdata returns PGDATA as an absolute path, or "" if it is not set.
func (t *translator) pgdata() string {
	if t.get("PGDATA") == "" {
		return ""
	}
	return "/" + relative(t.get("PGDATA"))
}

// dataName matches the names that directories for PostgreSQL's data commonly have.
var dataName = regexp.MustCompile(`^(data|pgdata|main|docker|\d+)$`)

// usual reports whether a mount point contains a data directory of the postgres image.
func (t *translator) usual(m string) bool {
	pgdata := t.pgdata()
	return (within(m, postgresHome) && (within(PostgresDataDir, m) || within(Postgres18DataDir, m))) ||
		(pgdata != "" && within(pgdata, m))
}

// likely reports whether the path of a volume suggests that it is meant for the data.
func (t *translator) likely(m string) bool { return t.usual(m) || dataName.MatchString(path.Base(m)) }

// unrelated reports whether a volume shows no sign of being meant for the data, and cannot take a new cluster.
func (t *translator) unrelated(m string) bool {
	entries, _ := fs.ReadDir(t.Files, relative(m)) // An unreadable volume is also unwritable.
	unusable := slices.Contains(t.Unwritable, m)
	for _, e := range entries {
		switch e.Name() {
		case "identity.json", "raft.db", "initializing", "waiting", "waiting.tmp", "other-cluster",
			"PG_VERSION", pointerFile:
			return false
		case "lock", "lost+found", "seqd-tls":
		default:
			unusable = true
		}
	}

	return unusable && !t.likely(m)
}

// volumes returns the mount points that the user may have meant for the data. It omits DataDir, and mounts that
// evidently hold something else, such as certificates or backups.
func (t *translator) volumes() (list []string) {
	pgdata := t.pgdata()
	for _, m := range t.Mounts {
		if !path.IsAbs(m) || m == "/" || m == DataDir || slices.Contains(list, m) {
			continue
		}
		if info, err := fs.Stat(t.Files, relative(m)); err == nil && !info.IsDir() {
			continue
		}

		nearby := within(m, postgresHome) || within(m, DataDir) || (pgdata != "" && within(m, pgdata))
		switch {
		case !t.usual(m) && (!nearby || slices.Contains(t.ReadOnly, m) || within(m, DataDir+"/seqd-tls")):
		case t.unrelated(m) && t.dataBelow([]string{m}) == "":
			t.note("not using the volume at %s for the data, because it holds other files or is not writable", m)
		default:
			list = append(list, m)
		}
	}

	return list
}

// givenDataDir returns the data directory that the user has set explicitly, or "".
func (t *translator) givenDataDir() string {
	dir, set := t.Plan.Env["SEQD_DATA_DIR"] // The option -D of the postgres command sets it.
	if !set && t.get("SEQD_DATA_DIR") != DataDir {
		dir = t.get("SEQD_DATA_DIR")
	}

	for i, arg := range t.Container.Args {
		if value, ok := strings.CutPrefix(arg, "--data-dir="); ok {
			dir = value
		} else if arg == "--data-dir" && i+1 < len(t.Container.Args) {
			dir = t.Container.Args[i+1]
		}
	}

	if dir == "" {
		return ""
	}

	return "/" + relative(dir)
}

func (t *translator) ephemeral() bool {
	return slices.Contains(t.Container.Args, "--ephemeral") ||
		slices.Contains([]string{"true", "on", "yes", "1"}, strings.ToLower(t.get("SEQD_EPHEMERAL")))
}

// showDataToEphemeral gives an ephemeral server the directory in which another server would find data. seqd refuses to
// start if that is a cluster.
func (t *translator) showDataToEphemeral() error {
	if t.givenDataDir() != "" {
		return nil
	}

	other := *t // Its notes do not apply to a server that stores nothing.
	dir, err := other.findDataDir(other.volumes(), toServe)
	if err != nil {
		return fmt.Errorf("--ephemeral: %w, and remove --ephemeral and SEQD_EPHEMERAL. For a temporary server, mount no such volume", err)
	}
	if dir != DataDir && t.holdsData(dir) {
		t.set("SEQD_DATA_DIR", dir)
	}

	return nil
}

// purpose says what happens to a data directory that is empty.
type purpose uint8

const (
	toServe   purpose = iota // A server waits there, and offers seqd init.
	toCreate                 // It gets a new cluster.
	toRestore                // It gets restored data, so older data nearby is expected.
)

// chooseDataDir selects the data directory. It fails if a new cluster could take the place of data on a volume.
func (t *translator) chooseDataDir(p purpose) (err error) {
	volumes := t.volumes()
	dir := t.givenDataDir()
	if dir == "" {
		if dir, err = t.findDataDir(volumes, p); err != nil {
			return err
		}
		if dir != DataDir {
			t.set("SEQD_DATA_DIR", dir)
		}
		if dir != DataDir && len(t.Mounts) > 0 && !onAny(dir, t.Mounts) {
			t.note("warning: the data directory %s is not on a volume, so its data is lost when the container is replaced", dir)
		}
	}

	t.Plan.DataDir = dir
	if t.holdsData(dir) {
		return nil
	}

	onVolume := onAny(dir, volumes) || (onAny(dir, t.Mounts) && !within(dir, DataDir))
	for _, v := range volumes {
		pointer := path.Join(v, pointerFile)
		elsewhere := fmt.Sprintf("an earlier container kept its data outside the volume at %s. "+
			"Mount that data at %s, or restore it, because a new cluster would repeat its IDs", v, dir)

		switch {
		case t.exists(pointer) && p == toCreate:
			return fmt.Errorf("%s. To start without that data, use a new volume", elsewhere)
		case t.exists(pointer):
			t.note("warning: %s", elsewhere)
		case onVolume:
		case p != toRestore && (t.holdsData(v) || t.dataBelow([]string{v}) != ""):
			return fmt.Errorf("the volume at %s holds seqd's data, but the data directory %s is not on it; "+
				"correct --data-dir, or the place at which the volume is mounted", v, dir)
		default:
			t.note("warning: the data directory %s is not on the volume at %s. To use that volume, pass --data-dir %[2]s",
				dir, v)
		}
	}

	return nil
}

// findDataDir returns the directory that holds the data, or else the directory in which to create it.
func (t *translator) findDataDir(volumes []string, p purpose) (string, error) {
	// The places in which earlier releases looked, in their order.
	known := []string{DataDir, PostgresDataDir}
	if t.DropIn && t.pgdata() != "" {
		known = slices.Insert(known, 0, t.pgdata())
	} else if onAny(PostgresDataDir, volumes) {
		known = slices.Insert(known, 0, PostgresDataDir)
	}

	wanted := t.wantedDataDir(volumes)
	var found []string
	if i := slices.IndexFunc(known, t.holdsData); i >= 0 {
		found = append(found, known[i])
	}

	if len(found) == 0 || !onAny(found[0], volumes) {
		for _, dir := range append([]string{wanted}, volumes...) {
			if t.holdsData(dir) && !slices.Contains(found, dir) {
				found = append(found, dir)
			}
		}
	}

	switch {
	case len(found) > 1:
		return "", fmt.Errorf("both %s and %s hold seqd's data; pass --data-dir with the directory that was used last",
			found[0], found[1])
	case len(found) == 1:
		if wanted != found[0] && (wanted != DataDir || len(volumes) == 0) {
			t.note("keeping the data in %s, which already holds a cluster; %s is not used", found[0], wanted)
		}
		return found[0], nil
	}

	if other := t.dataBelow(volumes); other != "" {
		problem := fmt.Errorf("%s holds seqd's data, but the data directory is %s; pass --data-dir with the directory to use, "+
			"or use a new volume if you have moved that data aside",
			other, wanted)
		if p != toRestore {
			return "", problem
		}
		t.note("warning: %v", problem)
	}

	return wanted, nil
}

// wantedDataDir returns the directory for a new cluster, which is DataDir if several volumes are equally likely.
func (t *translator) wantedDataDir(volumes []string) string {
	switch pgdata := t.pgdata(); {
	case pgdata != "" && (t.DropIn || onAny(pgdata, volumes)):
		return pgdata
	case onAny(PostgresDataDir, volumes):
		return PostgresDataDir
	case onAny(Postgres18DataDir, volumes):
		return Postgres18DataDir
	case len(volumes) > 1:
		volumes = slices.DeleteFunc(slices.Clone(volumes), func(v string) bool { return !t.likely(v) })
	}

	if len(volumes) == 1 {
		return volumes[0]
	}

	return DataDir
}

// dataBelow returns a subdirectory of a volume that holds data, or "". It finds data that an earlier PGDATA or mount
// point has put there. Such a directory is never used without asking, because it could also be an outdated copy.
func (t *translator) dataBelow(volumes []string) string {
	for _, v := range volumes {
		volume, err := fs.Sub(t.Files, relative(v))
		if err != nil {
			continue
		}

		for _, pattern := range []string{"*/identity.json", "*/*/identity.json"} {
			if matches, _ := fs.Glob(volume, pattern); len(matches) > 0 { // The patterns are valid.
				return path.Join(v, path.Dir(matches[0]))
			}
		}
	}

	return ""
}
