package main

import (
	"os"
	"testing"
)

func TestPageStatesTheTotal(t *testing.T) {
	data, err := os.ReadFile("../../../" + pagePath)
	if err != nil {
		t.Fatal(err)
	}
	if page := string(data); !pageTotal.MatchString(page) || withTotal(page) != page {
		t.Errorf("%s states %q, but its table gives %q",
			pagePath, pageTotal.FindString(page), pageTotal.FindString(withTotal(page)))
	}
}
