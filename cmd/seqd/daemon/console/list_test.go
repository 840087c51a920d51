package console

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// listOf returns the page that a query selects from the given sequences.
func listOf(q Query, all []Place) Listing {
	p := NewPager[Place](q)
	for _, at := range all {
		p.Add(at, at)
	}
	return p.Listing(func(at Place) *Sequence { return &Sequence{Database: at.Database, Name: at.Name, Left: 1e9} })
}

func tenants(n int) (all []Place) {
	for _, i := range rand.Perm(n) {
		all = append(all, Place{fmt.Sprint("db&", i/1000), "public", fmt.Sprintf("%s #%03d", evil, i%1000)})
	}
	return all
}

// TestPaging follows the links in both directions.
func TestPaging(t *testing.T) {
	for _, n := range []int{0, 1, PageSize, PageSize + 1, 1010} {
		all := tenants(n)
		follow := func(to *Place) Listing {
			u, err := url.Parse(Query{Filter: "&"}.link(to))
			if err != nil {
				t.Fatal(err)
			}
			return listOf(parseQuery(u.Query()), all)
		}

		var names []string
		l := follow(&Place{})
		for ; ; l = follow(l.Next) {
			if l.Before != len(names) || l.Matches != n || len(l.Rows) > PageSize {
				t.Fatalf("after %d of %d: %+v", len(names), n, l)
			}
			for _, s := range l.Rows {
				names = append(names, s.Database+s.Name)
			}
			if l.Next == nil {
				break
			}
		}

		if !slices.IsSorted(names) || len(slices.Compact(names)) != n {
			t.Errorf("%d sequences are listed as %q", n, names)
		}

		for l.Before > 0 {
			want := l.Before - PageSize
			if l = follow(l.Previous); l.Before != want {
				t.Fatalf("the previous page follows %d sequences, want %d", l.Before, want)
			}
		}
	}
}

func TestFilter(t *testing.T) {
	all := []Place{{"shop", "public", "orders"}, {"shop", "Import", "Örders 2.0"}, {"crm", "public", "100%"}}
	for filter, want := range map[string]string{
		"":                           "100%,Örders 2.0,orders",
		" RDERS ":                    "Örders 2.0,orders",
		"shop.orders":                "orders",
		"shop.public.orders":         "orders",
		`"Import"."örders 2.0"`:      "Örders 2.0",
		"crm":                        "100%",
		"%":                          "100%",
		"pub":                        "",
		"crm orders":                 "",
		strings.Repeat("\xff", 9999): "",
	} {
		var names []string
		for _, s := range listOf(parseQuery(url.Values{"q": {filter}}), all).Rows {
			names = append(names, s.Name)
		}
		if got := strings.Join(names, ","); got != want {
			t.Errorf("%.30q: %q, want %q", filter, got, want)
		}
	}
}
