package config

import (
	"cmp"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"seqd/cmd/e2e/harness/must"
)

// flagsOfServer returns all flags of the server, including the hidden ones.
func flagsOfServer(t *testing.T) []*kong.Flag {
	p, err := parser(&CLI{})
	must.OK(t, err)
	return p.Model.DefaultCmd.Flags
}

// TestInitHasAllSettingsOfServer sets each flag in each way, and compares what the two commands have read.
func TestInitHasAllSettingsOfServer(t *testing.T) {
	t.Chdir(t.TempDir())
	must.OK(t, os.WriteFile("file", []byte("secret"), 0o600))

	byPlaceholder := map[string]string{"HOST:PORT": "127.0.0.1:7", "N": "17", "SIZE": "3MiB", "TIME": "7s"}
	byName := map[string]string{
		"locale": "C.UTF-8", "image-locale": "C.UTF-8", "set": "timezone=UTC", "parent-pid": "7", "io-uring": "false",
		"postgresql-version": "17", "warn-used": "17",
	}

	// The server accepts some flags only together.
	const tls, cluster = "--tls-cert=a --tls-key=b", "--cluster-cert=a --cluster-key=b --cluster-ca=c"
	needs := map[string]string{
		"tls-cert": tls, "tls-key": tls, "tls-client-ca": tls,
		"cluster-cert": cluster, "cluster-key": cluster, "cluster-ca": cluster,
		"bootstrap-expect": "--join=127.0.0.1:7", "non-voter": "--join=127.0.0.1:7",
		"archive-margin": "--archive=u", "admin-remote": "--admin-listen=127.0.0.1:7",
		"ident-file": "--hba-file=a",
	}

	for _, flag := range flagsOfServer(t) {
		name := flag.Name
		if name == "ephemeral" || name == "ids" { // See TestInitValidation.
			continue
		}

		value := cmp.Or(byName[name], byPlaceholder[flag.PlaceHolder], "file")
		if flag.IsBool() {
			value = cmp.Or(byName[name], "true")
		} else if flag.Enum != "" && byName[name] == "" {
			value = slices.DeleteFunc(flag.EnumSlice(), func(v string) bool { return v == flag.Default })[0]
		}

		others := strings.Join(slices.DeleteFunc(strings.Fields(needs[name]), func(arg string) bool {
			return strings.HasPrefix(arg, "--"+name+"=")
		}), " ")

		ways := [][2]string{{"", "--" + name + "=" + value}}
		if isSetting(flag) {
			ways = append(ways, [2]string{variableOf(name) + "=" + value}, [2]string{name + ": " + value})
		}

		for _, way := range ways {
			t.Run(way[0]+way[1], func(t *testing.T) {
				args := withSetting(t, way[0], way[1]+" "+others, 0o600)
				server, _, err := parse(t, append([]string{"serve"}, args...)...)
				must.OK(t, err)
				cli, _, err := parse(t, append([]string{"init"}, args...)...)
				must.OK(t, err)

				got := *cli.Init.Server()
				got.Beside = Addresses{}
				if !reflect.DeepEqual(got, server.Serve) || !slices.Contains(got.Given, name) {
					t.Errorf("seqd init has\n%+v\nbut the server has\n%+v", got, server.Serve)
				}
				if len(cli.Warnings) != len(server.Warnings) {
					t.Errorf("seqd init warns %v, but the server warns %v", cli.Warnings, server.Warnings)
				}
			})
		}
	}
}

func TestInitValidation(t *testing.T) {
	for _, c := range []struct{ setting, line, want string }{
		{"", "--ephemeral", "needs no seqd init"},
		{"SEQD_EPHEMERAL=on", "", "needs no seqd init"},
		{"ephemeral: off\nids: ordinary", "", ""},
		{"", "--force", "unknown flag"},
		{"", "--if-not-exists", "unknown flag"},
		{"node-id: a b", "", "line 1: --node-id"},

		// The waiting server may have the flags that these need.
		{"SEQD_LISTEN=*:5433", "", ""},
		{"SEQD_BOOTSTRAP_EXPECT=3", "", ""},
		{"SEQD_ARCHIVE_MARGIN=5", "", ""},
	} {
		t.Run(c.setting+c.line, func(t *testing.T) {
			_, _, err := parse(t, withSetting(t, c.setting, "init "+c.line, 0o600)...)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

// TestRestoreOfArchiveHasNoSetting matters because such a setting would outlast the restore for which it was meant.
func TestRestoreOfArchiveHasNoSetting(t *testing.T) {
	for _, setting := range []string{
		"SEQD_FROM_ARCHIVE=a", "SEQD_RESTORE_FROM_ARCHIVE=a", "SEQD_ARCHIVE_RESTORE=a",
		"SEQD_COMPLETE=true", "SEQD_RESTORE_COMPLETE=true", "SEQD_ARCHIVE_COMPLETE=a",
		"from-archive: a", "complete: true", "archive-restore: a", "archive-complete: a",
	} {
		t.Run(setting, func(t *testing.T) {
			cli, _, err := parse(t, withSetting(t, setting, "restore f", 0o600)...)
			switch {
			case strings.Contains(setting, ":"):
				if err == nil || !strings.Contains(err.Error(), "unknown setting") {
					t.Errorf("got %v, want an error about the key", err)
				}
			case err != nil || cli.Restore.FromArchive != "" || cli.Restore.Complete:
				t.Errorf("got %+v and %v", cli, err)
			}
		})
	}
}

func TestAddressesOfWaitingServer(t *testing.T) {
	standard := Addresses{"127.0.0.1:5433", "127.0.0.1:5533"}
	for _, c := range []struct {
		setting, line string
		want          Addresses
	}{
		{"", "", standard},
		{"SEQD_DATA_DIR=d", "", standard},
		{"SEQD_LISTEN=127.0.0.1:7000", "", Addresses{"127.0.0.1:7000", "127.0.0.1:7100"}},
		{"cluster-listen: off", "", Addresses{Client: standard.Client}},
		{"", "--data-dir d", Addresses{}},
	} {
		t.Run(c.setting+c.line, func(t *testing.T) {
			for _, command := range []string{"init ", "restore f "} {
				cli, _, err := parse(t, withSetting(t, c.setting, command+c.line, 0o600)...)
				must.OK(t, err)

				if got := cmp.Or(cli.Init.Beside, cli.Restore.Beside); got != c.want {
					t.Errorf("%s: got %v, want %v", command, got, c.want)
				}
			}
		})
	}
}
