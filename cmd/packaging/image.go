package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"seqd/cmd/image/entrypoint"
	"seqd/cmd/packaging/artifact"
)

// imageUser is the user and group ID that the server runs as in a container.
const imageUser = 65532

// healthCheck succeeds if seqd health reports that the node can serve clients, even in a degraded cluster. The check
// cannot see the server's arguments, so it falls back to pg_isready if it cannot use the cluster port. pg_isready
// is only the fallback because it starts a login, which authentication rules can reject and write to the audit log.
const healthCheck = `report=$(seqd health 2>&1)
case $?:$report in
[01]:*) echo "$report" ;;
*"nothing listens"* | *"could not get the status"*) pg_isready || exit 1 ;;
*) echo "$report"; exit 1 ;;
esac`

func writeImage(w io.Writer, r *release, b binary) (name string, err error) {
	files, err := imageFiles(b.architecture, b.program)
	if err != nil {
		return "", err
	}

	name = fmt.Sprintf("seqd-%s-image-%s.tar", r.version, b.architecture)
	return name, artifact.WriteImages(w, r.images(b.architecture, files))
}

// images returns the container images with the given files, which differ only in their entry point. Kubernetes replaces
// pods only if the image's name changes, so the version is one of the tags.
func (r *release) images(architecture string, files []artifact.File) *artifact.Images {
	return &artifact.Images{
		Runs: map[string]artifact.Run{
			"localhost/seqd":      r.imageSettings(entrypoint.Name),
			"localhost/seqd-test": r.imageSettings(entrypoint.TestName),
		},
		Tags:         []string{r.version, "latest"},
		Architecture: architecture,
		When:         r.when,
		Files:        files,
	}
}

// imageSettings returns the settings of the image whose entry point has the given name.
func (r *release) imageSettings(entry string) artifact.Run {
	return artifact.Run{
		User:         fmt.Sprintf("%[1]d:%[1]d", imageUser),
		ExposedPorts: map[string]struct{}{"5432/tcp": {}, "5433/tcp": {}, "5533/tcp": {}, "9433/tcp": {}},
		Env:          []string{"PATH=/usr/local/bin:/usr/bin", "SEQD_DATA_DIR=" + entrypoint.DataDir},
		Entrypoint:   []string{"/usr/local/bin/" + entry},
		Volumes:      map[string]struct{}{entrypoint.DataDir: {}},
		WorkingDir:   entrypoint.DataDir,
		StopSignal:   "SIGTERM",
		Labels: map[string]string{
			"org.opencontainers.image.title": "seqd", "org.opencontainers.image.version": r.version,
			"org.opencontainers.image.description": summary, "org.opencontainers.image.licenses": license,
		},
		Healthcheck: artifact.Healthcheck{
			Test:          []string{"CMD", "/bin/sh", "-c", healthCheck},
			Interval:      5 * time.Second,
			Timeout:       10 * time.Second,
			StartPeriod:   time.Minute,
			StartInterval: 500 * time.Millisecond,
		},
	}
}

// imageFiles returns the contents of the image: seqd, the program in cmd/image, and the public CAs.
func imageFiles(architecture string, program []byte) ([]artifact.File, error) {
	tools, err := buildProgram("./cmd/image", "linux", architecture, "")
	if err != nil {
		return nil, err
	}

	own, err := readDocument(os.DirFS("."), "LICENSE")
	if err != nil {
		return nil, err
	}

	others, err := thirdPartyLicenses(program, tools)
	if err != nil {
		return nil, err
	}

	others = append(others, licenseEntry("CA certificates", "/"+rootsFile, rootsNotice)...)

	// The name postgres is an alias of the user seqd, for "docker exec --user postgres".
	users := fmt.Sprintf("root:x:0:0:root:/:/sbin/nologin\nseqd:x:%[1]d:%[1]d:seqd:/var/lib/seqd:/sbin/nologin\n"+
		"postgres:x:%[1]d:%[1]d:seqd:/var/lib/seqd:/sbin/nologin\n", imageUser)
	groups := fmt.Sprintf("root:x:0:\nseqd:x:%[1]d:\npostgres:x:%[1]d:\n", imageUser)
	const shared = fs.ModeDir | fs.ModeSticky | 0o777
	const toolsPath = "usr/lib/seqd/image"

	files := []artifact.File{
		{Path: entrypoint.Program[1:], Mode: 0o755, Body: program},
		{Path: toolsPath, Mode: 0o755, Body: tools},
		{Path: "bin", Link: "usr/bin"},
		{Path: "usr/share/doc/seqd/copyright", Mode: 0o644, Body: own},
		{Path: "usr/share/doc/seqd/" + thirdPartyFile, Mode: 0o644, Body: others},
		{Path: "etc/passwd", Mode: 0o644, Body: []byte(users)},
		{Path: "etc/group", Mode: 0o644, Body: []byte(groups)},
		{Path: rootsFile, Mode: 0o644, Body: publicRoots()},
		{Path: entrypoint.InitDir[1:], Mode: fs.ModeDir | 0o755},
		// A new volume or tmpfs takes its mode from these directories, so any --user can write to it. The entry
		// point makes the data directory private.
		{Path: entrypoint.DataDir[1:], Mode: shared, Owner: imageUser},
		{Path: "var/lib/postgresql", Mode: shared, Owner: imageUser},
		{Path: entrypoint.PostgresDataDir[1:], Mode: shared, Owner: imageUser},
		{Path: path.Dir(entrypoint.Postgres18DataDir)[1:], Mode: shared, Owner: imageUser},
		{Path: entrypoint.Postgres18DataDir[1:], Mode: shared, Owner: imageUser},
		{Path: "run", Mode: shared},
		{Path: "var/run", Link: "../run"},
		{Path: "tmp", Mode: shared},
	}

	for _, name := range []string{
		"local/bin/" + entrypoint.Name, "local/bin/" + entrypoint.TestName, "local/bin/seqd",
		"bin/postgres", "bin/pg_isready", "bin/psql", "bin/sh",
	} {
		files = append(files, artifact.File{Path: "usr/" + name, Link: "/" + toolsPath})
	}

	return files, nil
}
