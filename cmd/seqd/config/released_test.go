package config

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// valuesOf returns the value of each flag after parsing a command line. It skips validation, because many flags exclude
// each other.
func valuesOf(t *testing.T, line string) map[string]any {
	t.Helper()

	p, err := parser(&CLI{})
	if err != nil {
		t.Fatal(err)
	}

	ctx, err := kong.Trace(p, strings.Fields(line))
	if err == nil {
		err = ctx.Error
	}
	if err == nil {
		err = ctx.Reset()
	}
	if err == nil {
		_, err = ctx.Apply()
	}
	if err != nil {
		t.Fatalf("seqd %s: %v", line, err)
	}

	values := map[string]any{}
	for _, flag := range ctx.Flags() {
		values[flag.Name] = flag.Target.Interface()
	}

	return values
}

// TestReleasedFlags checks that each released flag can still be set, also through its variable.
func TestReleasedFlags(t *testing.T) {
	for _, release := range []string{"0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"} {
		t.Run(release, func(t *testing.T) { checkFlags(t, "testdata/flags-"+release+".tsv") })
	}
}

func checkFlags(t *testing.T, file string) {
	list, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	type flag struct{ name, variable, value string }
	commands := map[string][]flag{}
	for _, line := range strings.Split(strings.TrimSpace(string(list)), "\n")[1:] {
		fields := strings.Split(line, "\t")
		commands[fields[0]] = append(commands[fields[0]], flag{fields[1], fields[2], fields[3]})
	}

	for command, flags := range commands {
		t.Run(command, func(t *testing.T) {
			line := command
			for _, f := range flags {
				line += " --" + f.name + "=" + f.value
			}

			defaults := valuesOf(t, command)
			byFlag := valuesOf(t, line)
			for _, f := range flags {
				t.Setenv(f.variable, f.value)
			}

			byVariable := valuesOf(t, command)
			for _, f := range flags {
				if want := byFlag[f.name]; reflect.DeepEqual(want, defaults[f.name]) {
					t.Errorf("--%s=%s has no effect", f.name, f.value)
				} else if got := byVariable[f.name]; !reflect.DeepEqual(got, want) {
					t.Errorf("%s=%s gives %v, but the flag gives %v", f.variable, f.value, got, want)
				}
			}
		})
	}
}
