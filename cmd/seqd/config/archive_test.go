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
		{"", "--archive u", "serve u||"},
		{"", "--archive u --archive-margin 0 --archive-restore ab12", "serve u|0|ab12"},
		{"archive: u\narchive_margin: 1e6\narchive-restore: 0012e4", "", "serve u|1000000|0012e4"},
		{"SEQD_ARCHIVE_MARGIN=5", "--archive u", "serve u|5|"},
		{"SEQD_ARCHIVE_MARGIN=", "", "serve ||"},
		{"archive: ''\narchive-margin: ''\narchive-restore:", "", "serve ||"},
		{"archive: u\narchive-margin: 5\narchive-restore: a",
			"--archive= --archive-margin= --archive-restore=", "serve ||"},
		{"SEQD_ARCHIVE_MARGIN=5", "--archive-margin=", "serve ||"},
		{"", "--archive-margin 0", "--archive-margin: requires --archive"},
		{"archive-restore: a", "", "line 1: --archive-restore: requires --archive"},
		{"", "--archive u --archive-margin 1e15", "must be at most 1099511627776"},
		{"SEQD_ARCHIVE=u", "backup f", "backup []"},
		{"SEQD_ARCHIVE_RESTORE=a", "backup f", "backup []"},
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
				got = fmt.Sprintf("serve %s||%s", cli.Serve.Archive, cli.Serve.ArchiveRestore)
			default:
				got = fmt.Sprintf("serve %s|%d|%s",
					cli.Serve.Archive, *cli.Serve.ArchiveMargin, cli.Serve.ArchiveRestore)
			}

			if !strings.HasSuffix(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		})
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
			{"", "--archive u --archive-restore URL"}, {"", "--archiv=URL"},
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
