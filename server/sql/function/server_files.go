package function

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// The only server file that is visible from SQL is the Raft log (pg_ls_waldir). Any other file or directory is
// reported as nonexistent.

func init() {
	register(map[string]Func{
		"pg_stat_file_1arg":           statFile,
		"pg_stat_file":                statFile,
		"pg_read_file_all":            missingFile("open file", 1),
		"pg_read_file_off_len":        missingFile("open file", 3),
		"pg_read_file_v2":             missingFile("open file", 3),
		"pg_read_binary_file_all":     missingFile("open file", 1),
		"pg_read_binary_file_off_len": missingFile("open file", 3),
		"pg_read_binary_file":         missingFile("open file", 3),
		"pg_current_logfile":          noText,
		"pg_current_logfile_1arg":     noText,
		"pg_notification_queue_usage": func(Session, *Call, []Value) (Value, error) { return pgtypes.NewFloat(0), nil },
	})

	registerSets(map[string]SetFunc{
		"pg_ls_dir_1arg":          listDir,
		"pg_ls_dir":               listDir,
		"pg_ls_waldir":            logFiles,
		"pg_ls_archive_statusdir": noSet,
		"pg_ls_tmpdir_noargs":     noSet,
		"pg_ls_logicalsnapdir":    noSet,
		"pg_ls_logicalmapdir":     noSet,
		"pg_ls_logdir": func(Session, *Call, []Value) (Set, error) {
			return nil, noSuchFile("open directory", "log", "")
		},
	})
}

func noSuchFile(what, name, why string) error {
	return sqlstate.Errorf(sqlstate.UndefinedFile, `could not %s "%s"%s: No such file or directory`, what, name, why)
}

// missingFile returns the implementation of a function that reads a file, which never exists. before is the number of
// arguments that precede the optional argument missing_ok.
func missingFile(what string, before int) Func {
	why := ""
	if what == "open file" {
		why = " for reading"
	}

	return func(_ Session, _ *Call, a []Value) (Value, error) {
		switch {
		case before == 3 && a[2].Int() < 0:
			return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "requested length cannot be negative")
		case len(a) > before && a[before].Bool():
			return Value{}, nil
		}
		return Value{}, noSuchFile(what, a[0].Text(), why)
	}
}

// emptyDirs lists directories that every PostgreSQL server has, and that are either empty there or contain nothing
// that seqd has.
var emptyDirs = map[string]bool{
	"pg_wal":                true,
	"pg_wal/archive_status": true,
	"pg_replslot":           true,
	"pg_tblspc":             true,
	"pg_stat_tmp":           true,
	"pg_twophase":           true,
}

func listDir(s Session, c *Call, a []Value) (Set, error) {
	name := strings.Trim(strings.TrimPrefix(a[0].Text(), "./"), "/")
	switch f := s.Host().Log().File; {
	case name == "pg_wal" && f.Name != "":
		listed := false
		return func() (Value, bool, error) {
			more := !listed
			listed = true
			return pgtypes.NewText(f.Name), more, nil
		}, nil
	case emptyDirs[name], len(a) > 1 && a[1].Bool():
		return noSet(s, c, a)
	}

	return nil, noSuchFile("open directory", a[0].Text(), "")
}

// statFile implements pg_stat_file. It reports the Raft log's file as being in PostgreSQL's WAL directory.
func statFile(s Session, c *Call, a []Value) (Value, error) {
	f := s.Host().Log().File
	if f.Name == "" || strings.TrimPrefix(a[0].Text(), "./") != "pg_wal/"+f.Name {
		return missingFile("stat file", 1)(s, c, a)
	}
	modified := timeOf(f.Modified)
	return RecordOf(c.Out, []Value{
		pgtypes.NewInt(f.Size), modified, modified, modified, Value{}, pgtypes.NewBool(false),
	}), nil
}

// logFiles implements pg_ls_waldir.
func logFiles(s Session, c *Call, _ []Value) (Set, error) {
	f := s.Host().Log().File
	if f.Name == "" {
		return table(c, nil)
	}
	return table(c, [][]Value{{pgtypes.NewText(f.Name), pgtypes.NewInt(f.Size), timeOf(f.Modified)}})
}
