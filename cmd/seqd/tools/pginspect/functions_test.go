package pginspect

import "testing"

// TestInline checks which function bodies yield a Formula. A wrong Formula is worse than none.
func TestInline(t *testing.T) {
	for body, want := range map[string]*Formula{
		"SELECT nextval('s')":                                                            &plain,
		" select NEXTVAL($1) as id; ":                                                    &plain,
		"RETURN nextval('public.s'::regclass)":                                           &plain,
		"BEGIN ATOMIC\n SELECT nextval('s'::regclass) AS nextval;\nEND":                  &plain,
		"BEGIN PERFORM log('x'); RETURN inner_id() * 10 + 1; END":                        {Factor: 10, Add: 1},
		"DECLARE v bigint; BEGIN v := nextval('s'); RETURN v; END":                       &plain,
		"DECLARE v bigint := nextval('s'); BEGIN RETURN v; END;":                         &plain,
		"DECLARE v bigint; BEGIN SELECT nextval('s') INTO v; RETURN v; END":              &plain,
		"DECLARE v bigint; BEGIN v := nextval('s'); v = v * 7; RETURN v; END":            nil,
		"DECLARE v bigint := nextval('s'); BEGIN SELECT 1, v*2 INTO w, v; RETURN v; END": nil,
		"BEGIN IF a THEN RETURN nextval('s'); END IF; RETURN 5; END":                     nil,
		"SELECT nextval('s') * site":                                                     nil,
		"SELECT nextval('s') % 1024":                                                     nil,
		"SELECT nextval('s') FROM t":                                                     nil,
		"SELECT public.next_id() + public.next_id()":                                     nil,
	} {
		all := functions{
			"next_id":  {{schema: "public", name: "next_id", result: 20, body: body}},
			"inner_id": {{schema: "app", name: "inner_id", result: 20, body: "SELECT nextval('s')"}},
		}

		got := formulaOf(all.inline("public.next_id('a()'::text)"))
		if (got == nil) != (want == nil) || (got != nil && *got != *want) {
			t.Errorf("%s: got %+v, want %+v", body, got, want)
		}
	}
}
