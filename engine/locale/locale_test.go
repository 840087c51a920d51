package locale

import (
	"strings"
	"testing"
)

func TestSupport(t *testing.T) {
	for _, c := range []struct {
		names             string
		hasOrder, hasCase bool
	}{
		{"C POSIX C.UTF-8 C.utf8 C.UTF8 C.utf-8", true, true},
		{"en_US en_US.utf8 sr_RS.UTF-8@latin English_USA.1252 c UTF-8 C.ISO-8859-1 C.UTF-8@x", false, true},
		{"tr_TR.UTF-8 az_AZ PG_UNICODE_FAST", false, false},
		{"Turkish_Turkey.1254 Turkish_Türkiye.1254 turkish tr tr-TR az-Latn-AZ Azeri_Azerbaijan.1254", false, false},
		{"Turkmen_Turkmenistan.1250 tk_TM trv_TW en-TR", false, true},
	} {
		for name := range strings.FieldsSeq(c.names) {
			if HasOrder(name) != c.hasOrder || HasCase(name) != c.hasCase {
				t.Errorf("%s: HasOrder = %t, HasCase = %t", name, HasOrder(name), HasCase(name))
			}
		}
	}
}
