package session_test

import (
	"slices"
	"strings"
	"testing"
)

const redefinable = `
	create role app login; create role team; create schema live; create schema staged;
	create sequence s; create sequence s2; create sequence live.q; create sequence staged.q; create sequence staged.u; create sequence live.twice; create sequence twice;
	create table orders (id serial, other serial); create table orders2 (id serial);
	create table live.o (id serial); create table staged.p (id serial); alter table staged.p rename to o;
	create domain id as bigint default nextval('s'); create table items (id id);
	create function next_id() returns bigint language sql as $$select nextval('s')$$;
	create function wrapper() returns bigint language plpgsql as 'begin return next_id(); end';
	create function pick(int) returns bigint language sql as $$select nextval('s')$$;
	create function pick(bigint) returns bigint language sql as $$select nextval('s2')$$;
	create view ids as select nextval('s'); create view outer_ids as table ids;
	grant usage on schema live to app; grant usage on schema staged to team; grant usage on all sequences in schema live, staged to public`

// withUnarchived calls a statement three times to teach the fast paths, and again after DDL that is not archived. It
// returns the last response.
func withUnarchived(t *testing.T, ddl, setup, call string, form func(string) messages) response {
	b, admin := startLagging(t)
	admin.exec(redefinable)
	admin.exec("create database other")
	c := connect(t, b.server.Addr())
	c.exec(strings.TrimPrefix(setup, "reconnect"))
	_, last := b.LastChanges()
	b.archived.Store(last)

	for range 3 {
		c.must(form(call))
	}

	admin.exec(ddl)
	if setup == "reconnect" {
		c = connect(t, b.server.Addr())
	}

	b.down.Store(true)
	return c.ask(form(call))
}

func TestUnarchivedDDLRedirectsNoCall(t *testing.T) {
	const path, swap = "set search_path = live, staged", "alter sequence s rename to old; alter sequence s2 rename to s"
	const replace = "create or replace function next_id() returns bigint language sql as $$select nextval('s2')$$"
	for _, c := range [][3]string{
		{swap, "", "select nextval('s')"},
		{swap, "", "select nextval('s') from generate_series(1, 3)"},
		{swap, "", "select seqd.nextval_range('s', 3)"},
		{swap, "", "select next_id()"},
		{"alter schema live rename to old; alter schema staged rename to live", "", "select nextval('live.q')"},
		{"drop sequence live.q; alter sequence staged.q set schema live", "", "select nextval('live.q')"},
		{"drop sequence live.q", path, "select nextval('q')"},
		{"drop schema live cascade", path, "select nextval('q')"},
		{"alter sequence live.q rename to old", path, "select nextval('q')"},
		{"alter schema live rename to old", path, "select nextval('q')"},
		{"grant usage on schema staged to app", "set search_path = staged, live; set role app", "select nextval('q')"},
		{
			"revoke usage on schema live from app",
			path + "; grant usage on schema staged to app; set role app",
			"select nextval('q')",
		},
		{"grant team to app", "set search_path = staged, live; set role app", "select nextval('q')"},
		{"alter role postgres set search_path = staged", "reconnect", "select nextval('staged.u')"},
		{"alter database postgres set app.sequence = 's2'", "reconnect", "select nextval('s')"},
		{replace, "", "select next_id()"},
		{replace, "", "select wrapper()"},
		{"drop function pick(int)", "", "select pick(1)"},
		{"create or replace view ids as select nextval('s2')", "", "table ids"},
		{"create or replace view ids as select nextval('s2')", "", "table outer_ids"},
		{
			"alter table orders rename to old; alter table orders2 rename to orders",
			"",
			"select nextval(pg_get_serial_sequence('orders', 'id'))",
		},
		{
			"alter table orders rename id to old; alter table orders rename other to id",
			"",
			"select nextval(pg_get_serial_sequence('orders', 'id'))",
		},
		{"drop table live.o", path, "select nextval(pg_get_serial_sequence('o', 'id'))"},
		{
			"alter table orders alter id set default nextval('s2')",
			"",
			"create temp table if not exists m (like orders including defaults); drop table m",
		},
		{
			"alter domain id set default nextval('s2')",
			"create temp table mine (id id)",
			"insert into mine default values returning id",
		},
	} {
		for _, form := range bothProtocols[:2-strings.Count(c[2], ";")] { // Several statements need a Query message.
			if r := withUnarchived(t, c[0], c[1], c[2], form); r.code != "58030" || len(r.fields) > 0 {
				t.Errorf("after %s, %s returned %+v", c[0], c[2], r)
			}
		}
	}
}

func TestHarmlessDDLStopsNoCall(t *testing.T) {
	const calls = "select nextval('s'), wrapper(), nextval('q'), nextval('orders_id_seq'), (table outer_ids), (table same), (select last_value from s)"
	for _, ddl := range []string{
		"grant all on all sequences in schema public, live to app; grant all on all tables in schema public to app; create table new (id serial)",
		"grant select (n) on same to app; revoke all on function next_id from public; grant usage on type id to app",
		"grant all on schema public, live to team; grant connect on database postgres to app; grant team to app",
		"alter sequence s owner to app; alter function next_id owner to app; alter schema live owner to app; comment on sequence s is 'a'",
		"alter role postgres password 'new'; alter role postgres set statement_timeout = 9999; alter role app set search_path = staged; create role new",
		"create or replace function next_id() returns bigint language sql as $$select nextval('s')$$; create or replace view ids as select nextval('s')",
		"create function new() returns int return 1; drop function pick(int); alter sequence s2 rename to new; alter table orders add column new int",
		"drop schema staged cascade; create schema tenant; create sequence tenant.s; create sequence tenant.q",
		// These affect only new sessions.
		"alter database postgres set app.flag = on; alter role postgres set search_path = staged",
		"alter database other rename to renamed",
	} {
		r := withUnarchived(t, ddl, "set search_path = live, public", calls, query)
		if r.code != "" || len(r.other) != 1 {
			t.Errorf("after %s: %+v", ddl, r)
		}
	}

	// A name that is in two schemas of the path depends on the privileges of the first, but a deployment may
	// repeat them.
	const ddl = "grant usage on schema live to app; grant all on schema public, staged to app; create role new; alter role app password 'new'; grant team to app"
	if r := withUnarchived(t, ddl, "set search_path = live, public", "select nextval('twice')", query); r.code != "" {
		t.Errorf("after %s: %+v", ddl, r)
	}
}

func TestCatalogShowsUnarchivedDDLWithWarning(t *testing.T) {
	b, c := startLagging(t)
	for _, down := range []bool{false, true} {
		b.down.Store(down)
		for _, sql := range []string{
			"table pg_type",
			"select relname from pg_class, pg_namespace",
			"table information_schema.sequences",
			"select obj_description('plain'::regclass)",
			"select to_regclass('gone')",
			"select pg_get_functiondef('latest'::regproc)",
			"select last_value from pg_sequences where sequencename = 'plain'",
		} {
			r := c.ask(query(sql))
			warnings := slices.DeleteFunc(r.other, func(text string) bool {
				return !strings.Contains(text, "not archived")
			})
			if r.code != "" || len(r.fields) == 0 || b.waits.Swap(0) == 0 || (len(warnings) == 1) != down {
				t.Errorf("%s: %s %s, warnings %q", sql, r.code, r.message, warnings)
			}
		}
	}

	r := c.ask(query("select last_value from pg_sequences where sequencename = 'moved'"))
	if r.code != "58030" || len(r.fields) > 0 {
		t.Errorf("got %+v", r)
	}
}
