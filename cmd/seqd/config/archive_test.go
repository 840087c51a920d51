package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const secretURL = "postgres://ids:hunter2@127.0.0.1/shop"

// withSetting applies a variable (SEQD_NAME=VALUE) or the text of a configuration file to a command line.
func withSetting(t *testing.T, setting, line string, mode os.FileMode) []string {
	t.Helper()

	if name, value, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "SEQD_") {
		t.Setenv(name, value)
	} else if setting != "" {
		path := filepath.Join(t.TempDir(), "seqd.yaml")
		if err := cmp.Or(os.WriteFile(path, []byte(setting+"\n"), mode), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		line += " --config " + path
	}

	return strings.Fields(line)
}

func TestArchiveSettings(t *testing.T) {
	for _, c := range []struct{ setting, line, want string }{
		{"", "--archive u", "serve u|"},
		{"", "--archive u --archive-margin 0", "serve u|0"},
		{"archive: u\narchive_margin: 1e6", "", "serve u|1000000"},
		{"SEQD_ARCHIVE_MARGIN=5", "--archive u", "serve u|5"},
		{"SEQD_ARCHIVE_MARGIN=", "", "serve |"},
		{"archive: ''\narchive-margin: ''", "", "serve |"},
		{"archive: u\narchive-margin: 5", "--archive= --archive-margin=", "serve |"},
		{"SEQD_ARCHIVE_MARGIN=5", "--archive-margin=", "serve |"},
		{"", "--archive-margin 0", "--archive-margin: requires --archive"},
		{"archive-margin: 5", "", "line 1: --archive-margin: requires --archive"},
		{"", "--archive u --ephemeral", "nothing could restore the archive into such a server"},
		{"archive-restore: a", "", `run "seqd restore --from-archive ID")`},
		{"", "--archive-complete=a", `run "seqd restore --from-archive ID --complete")`},
		{"", "--archive u --archive-margin 1e15", "must be at most 1099511627776"},
		{"SEQD_ARCHIVE=u", "backup f", "backup []"},
		{"SEQD_ARCHIVE_MARGIN=5", "backup f", "backup []"},
		{"archive: u", "backup f", "backup []"},
		{"archive: u", "backup f --archive v", "backup [v]"},
		{"SEQD_BACKUP_ARCHIVE=v", "backup f", "backup [v]"},
	} {
		t.Run("", func(t *testing.T) {
			cli, command, err := parse(t, withSetting(t, c.setting, c.line, 0o600)...)
			got := fmt.Sprint(err)
			switch {
			case err != nil:
			case len(cli.Warnings) > 0:
				got = fmt.Sprint(cli.Warnings)
			case command != &cli.Serve:
				got = "backup [" + cli.Backup.Archive + "]"
			case cli.Serve.ArchiveMargin == nil:
				got = fmt.Sprintf("serve %s|", cli.Serve.Archive)
			default:
				got = fmt.Sprintf("serve %s|%d", cli.Serve.Archive, *cli.Serve.ArchiveMargin)
			}

			if !strings.HasSuffix(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

func TestRestoreSource(t *testing.T) {
	for line, want := range map[string]string{
		"f --hold --skip 5 --detach":         "",
		"--from-archive a":                   "",
		"--from-archive a --complete":        "",
		"--from-archive a --hold":            "",
		"":                                   "or --from-archive",
		"f --complete":                       "requires --from-archive",
		"f --from-archive a":                 "cannot be combined with a file",
		"--from-archive a --dry-run":         "has no dry run",
		"--from-archive a --skip 5":          "apply to a file",
		"--from-archive a --detach":          "apply to a file",
		"--from-archive a --complete --hold": "cannot be combined with --hold",
		"--from-archive a/b":                 "expected the cluster ID",
	} {
		_, _, err := parseLine("restore " + line)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("restore %s: got %v, want %q", line, err, want)
		}
	}
}

func TestMisplacedURLIsHidden(t *testing.T) {
	for _, url := range []string{
		secretURL,
		"postgresql://a@b:x@/hunter2@127.0.0.1",
		"postgres://127.0.0.1:1/d?password=x@hunter2",
	} {
		for _, c := range [][2]string{
			{"", "URL"}, {"", "--archive= URL"}, {"", "--archive-margin URL"},
			{"", "restore --from-archive URL"}, {"", "--archiv=URL"},
			{"", "--archive:URL"}, {"", "--archive port=1 password=hunter2"}, {"", "backup URL"},
			{"", "restore URL"}, {"", "backup f URL"},
			{"", "cluster detach URL"}, {"SEQD_ARCHIVE_MARGIN=URL", ""}, {"archive URL", ""},
			{"archive=URL", ""}, {"archive: [URL]", ""},
			{"archive: 'URL", ""}, {"URL: archive", ""}, {"archive: URL\narchive: URL", ""},
		} {
			t.Run("", func(t *testing.T) {
				args := withSetting(t, strings.ReplaceAll(c[0], "URL", url),
					strings.ReplaceAll(c[1], "URL", url), 0o600)
				_, _, err := parse(t, args...)
				if err == nil ||
					strings.Contains(HidePasswords(cmp.Or(UnknownCommand(args), err).Error(), args), "hunter2") {
					t.Errorf("%q: got %v, want an error without the password", c, err)
				}
			})
		}
	}
}

func TestExposedArchivePassword(t *testing.T) {
	for _, c := range []struct {
		setting, line string
		mode          os.FileMode
		warnings      int
	}{
		{"", "--archive " + secretURL, 0, 1},
		{"archive: " + secretURL, "", 0o644, 1},
		{"archive: " + secretURL, "", 0o640, 0},
		{"SEQD_ARCHIVE=" + secretURL, "", 0, 0},
		{"archive: postgres://ids@127.0.0.1:5432/shop?passfile=/etc/password", "", 0o644, 0},
		{"", "--archive postgres://127.0.0.1:5432/shop?user=ids@shop", 0, 0},
	} {
		t.Run("", func(t *testing.T) {
			cli, _, err := parse(t, withSetting(t, c.setting, c.line, c.mode)...)
			if err != nil {
				t.Fatal(err)
			}
			if len(cli.Warnings) != c.warnings || strings.Contains(fmt.Sprint(cli.Warnings), "hunter2") {
				t.Errorf("%+v: got the warnings %v", c, cli.Warnings)
			}
		})
	}
}

func TestValuesThatResemblePasswords(t *testing.T) {
	for _, line := range []string{
		"sync --from a --to b --map public.password=app.secret",
		"doctor password shop",
		"doctor host=a password=b",
		"doctor password=a dbname=b",
		"bench a=postgres://u:p@127.0.0.1 own",
		"--data-dir db-password=1",
		"--set app.password=1",
		"--set app.url=postgres://u:p@127.0.0.1",
	} {
		if _, _, err := parse(t, strings.Fields(line)...); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}
