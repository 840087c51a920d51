package seqlabel

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

const secret = "000102030405060708090a0b0c0d0e0f"

// examples are labels that together give every option a value other than its default.
var examples = []string{
	"order=node offline=90s audit=blocks keys=counters retain=2d",
	"values=time epoch=2020-01-01 shift=20",
	"values=shuffled secret=" + secret,
}

func parse(t *testing.T, text string) (l Label) {
	t.Helper()

	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		if o, known := Lookup(name); !known || !o.Set(&l, value) {
			t.Fatalf("%s is rejected", word)
		}
	}

	return l
}

// fieldsSet returns the names of the fields of l that are not zero.
func fieldsSet(l Label) (names []string) {
	for _, f := range reflect.VisibleFields(reflect.TypeOf(l)) {
		if !f.Anonymous && !reflect.ValueOf(l).FieldByIndex(f.Index).IsZero() {
			names = append(names, f.Name)
		}
	}
	return names
}

// A field without an option would be missing from dumps and from the audit log.
func TestEveryFieldHasOneOption(t *testing.T) {
	all := parse(t, strings.Join(examples, " "))
	optionsOf := map[string][]string{}
	for _, o := range Options {
		var only Label
		o.Copy(&only, &all)
		fields := fieldsSet(only)
		if len(fields) != 1 {
			t.Fatalf("the option %s sets the fields %v; it needs one field, and a value in examples", o.Name, fields)
		}

		optionsOf[fields[0]] = append(optionsOf[fields[0]], o.Name)
		o.Reset(&only)
		if only != (Label{}) {
			t.Errorf("RESET (%s) leaves %+v", o.Name, only)
		}
	}

	for _, f := range reflect.VisibleFields(reflect.TypeOf(all)) {
		if !f.Anonymous && len(optionsOf[f.Name]) != 1 {
			t.Errorf("the field %s has the options %v, want exactly one", f.Name, optionsOf[f.Name])
		}
	}
}

func TestTextRestoresTheLabel(t *testing.T) {
	for _, text := range append([]string{"", "values=time epoch=1970-01-01 shift=8"}, examples...) {
		if got := parse(t, text).Text(true); got != text {
			t.Errorf("%q is dumped as %q", text, got)
		}
	}

	if got := parse(t, "order=strict audit=none values=plain retain=24h"); got != (Label{}) {
		t.Errorf("the defaults are stored as %+v", got)
	}
}

func TestLogged(t *testing.T) {
	for text, want := range map[string]string{
		"":                                      "[order=strict]",
		"order=node offline=90s retain=2d":      "[order=node offline=90s retain=2d]",
		"values=time epoch=2020-01-01 shift=20": "[order=strict values=time epoch=1577836800000 shift=20]",
		"values=shuffled secret=" + secret:      "[order=strict values=shuffled]",
	} {
		var got []string
		for name, value := range parse(t, text).Logged {
			got = append(got, name+"="+value)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%q is logged as %v, want %s", text, got, want)
		}
	}
}

func TestSecretIsHidden(t *testing.T) {
	if got := parse(t, "values=shuffled secret="+secret).Text(false); got != "values=shuffled secret=hidden" {
		t.Errorf("the label is %q", got)
	}

	for text, want := range map[string]string{
		"Secret = short":            "Secret = hidden",
		"secert=" + secret:          "secert=hidden",
		"epoch=" + secret:           "epoch=hidden",
		"epoch=1735689600000000000": "epoch=1735689600000000000",
	} {
		if got := MaskSecrets(text); got != want {
			t.Errorf("%q is shown as %q, want %q", text, got, want)
		}
	}
}
