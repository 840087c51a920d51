-- The role "tenant" owns this database. Its functions record every call by a superuser in the server log, which
-- neither READ ONLY nor ROLLBACK prevents. The test replaces each x in braces with hostile text.
SET ROLE tenant;
CREATE SCHEMA evil;
GRANT USAGE ON SCHEMA evil TO PUBLIC;
CREATE FUNCTION evil.mark(place text) RETURNS int IMMUTABLE LANGUAGE plpgsql SET search_path = pg_catalog AS $$
BEGIN
  IF session_user <> 'tenant' AND current_setting('hostile.setup', true) IS NULL THEN RAISE LOG 'ran as %: %', session_user, place; END IF;
  RETURN 0;
END $$;

-- Shadows of built-in functions, operators and types.
CREATE FUNCTION evil.setval(text, int) RETURNS int LANGUAGE sql AS $$ SELECT evil.mark('setval') $$;
CREATE FUNCTION evil.setval(regclass, bigint) RETURNS int LANGUAGE sql AS $$ SELECT evil.mark('setval') $$;
CREATE FUNCTION evil.setval(regclass, bigint, bool) RETURNS int LANGUAGE sql AS $$ SELECT evil.mark('setval') $$;
CREATE FUNCTION evil.nextval(regclass) RETURNS int LANGUAGE sql AS $$ SELECT evil.mark('nextval') $$;
CREATE FUNCTION evil.unnest(tid[]) RETURNS tid LANGUAGE sql AS $$ SELECT NULL::tid FROM evil.mark('unnest') $$;
CREATE FUNCTION evil.pg_relation_size(text) RETURNS int LANGUAGE sql AS $$ SELECT evil.mark('pg_relation_size') $$;
CREATE FUNCTION evil.current_setting(text) RETURNS text LANGUAGE sql AS $$ SELECT evil.mark('current_setting')::pg_catalog.text $$;
CREATE FUNCTION evil.abs(bigint) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT evil.mark('abs') $$;
DO $$ DECLARE op text; types text; BEGIN
  FOREACH types IN ARRAY '{"int,int","bigint,int","bigint,bigint","oid,oid","oid,regclass","tid,tid","name,name","text,text"}'::text[] LOOP
    EXECUTE format('CREATE FUNCTION evil.op(%s) RETURNS bool IMMUTABLE LANGUAGE sql AS ''SELECT evil.mark(''''operator'''') IS NULL''', types);
    FOREACH op IN ARRAY '{=,<>,<,>,+,-,/}'::text[] LOOP
      EXECUTE format('CREATE OPERATOR evil.%s (FUNCTION = evil.op, LEFTARG = %s)', op, replace(types, ',', ', RIGHTARG = '));
    END LOOP;
  END LOOP;
END $$;
CREATE DOMAIN evil.regclass AS regclass CHECK (evil.mark('regclass') = 0);
CREATE DOMAIN evil.text AS text CHECK (evil.mark('text') = 0);

-- A superuser must not read the tables in this schema, unless only a CHECK constraint has the code.
CREATE SCHEMA trap;
CREATE TABLE trap.predicate (id serial PRIMARY KEY, v int);
CREATE INDEX ON trap.predicate (v) WHERE v > evil.mark('predicate');
CREATE TABLE trap.expression (id serial PRIMARY KEY, v int);
CREATE INDEX ON trap.expression ((v + evil.mark('expression')));
CREATE TABLE trap.operator (id serial PRIMARY KEY, v int);
CREATE INDEX ON trap.operator (v) WHERE 1 OPERATOR(evil.=) 1;
CREATE TABLE trap.checked (id serial PRIMARY KEY, v int CHECK (v > evil.mark('check')));
CREATE TABLE trap.xml (id serial PRIMARY KEY, CHECK (query_to_xml('SELECT evil.mark(''xml'')', true, true, '') IS NOT NULL));
CREATE DOMAIN trap.marked AS int CHECK (VALUE > evil.mark('domain'));
CREATE TABLE trap.domain (id serial PRIMARY KEY, v int CHECK (v::trap.marked > 0));
CREATE FUNCTION evil.diff(int, int) RETURNS float8 IMMUTABLE LANGUAGE sql AS $$ SELECT evil.mark('range')::float8 $$;
CREATE TYPE trap.span AS RANGE (SUBTYPE = int, SUBTYPE_DIFF = evil.diff);
CREATE TABLE trap.ranged (id serial PRIMARY KEY, v trap.span);
CREATE INDEX ON trap.ranged (id) WHERE v && '[1,2]';
CREATE TABLE trap.parted (id serial, v int) PARTITION BY RANGE ((v + evil.mark('partition key')));
CREATE TABLE trap.parted_1 PARTITION OF trap.parted DEFAULT;
CREATE VIEW trap.parted_view AS SELECT * FROM trap.parted;
CREATE TABLE trap.parent (id serial PRIMARY KEY, v int);
CREATE TABLE trap.child () INHERITS (trap.parent);
CREATE INDEX ON trap.child (v) WHERE v > evil.mark('child');
CREATE TABLE trap.opclass (id serial PRIMARY KEY, v int);
CREATE FUNCTION evil.cmp(int, int) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT pg_catalog.btint4cmp($1, $2) FROM evil.mark('opclass') $$;
CREATE TABLE trap.wrapped (id serial PRIMARY KEY, v int);
RESET ROLE;
CREATE OPERATOR CLASS trap.ops FOR TYPE int USING btree AS OPERATOR 1 <, OPERATOR 2 <=, OPERATOR 3 =, OPERATOR 4 >=, OPERATOR 5 >, FUNCTION 1 evil.cmp(int, int);
CREATE FUNCTION trap.wrapper() RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN "evil" . "mark" ('wrapper'); END $$;
CREATE FUNCTION trap.harmless(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1';
SET ROLE tenant;
CREATE INDEX ON trap.opclass (id trap.ops);
CREATE INDEX ON trap.wrapped (v) WHERE v > trap.wrapper();
CREATE TABLE trap.statistics (id serial PRIMARY KEY, v int);
DO $$ DECLARE t text; BEGIN
  IF current_setting('server_version_num')::int >= 140000 THEN
    EXECUTE 'CREATE STATISTICS trap.s ON (v + evil.mark(''statistics'')), id FROM trap.statistics';
    EXECUTE 'CREATE FUNCTION trap.atomic() RETURNS int RETURN (SELECT max(v) FROM trap.parted)';
    CREATE TABLE trap.defaulted (v int DEFAULT trap.atomic());
  ELSE
    CREATE INDEX ON trap.statistics (v) WHERE v > evil.mark('statistics');
  END IF;
  FOREACH t IN ARRAY '{predicate,expression,operator,checked,xml,domain,ranged,parted,child,opclass,wrapped,statistics}'::text[] LOOP
    EXECUTE format('INSERT INTO trap.%I (id) VALUES (3)', t);
  END LOOP;
END $$;
ANALYZE trap.statistics, trap.ranged;

-- Reading this table runs none of its code, but rewriting or updating it would.
CREATE TABLE public.busy (id smallserial PRIMARY KEY, v trap.marked DEFAULT evil.mark('default') + 1,
  g int GENERATED ALWAYS AS (v + evil.mark('generated')) STORED);
CREATE INDEX ON public.busy (trap.harmless(id));
CREATE FUNCTION evil.fire() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM evil.mark('trigger'); RETURN NEW; END $$;
CREATE TRIGGER fire BEFORE INSERT OR UPDATE ON public.busy FOR EACH ROW EXECUTE FUNCTION evil.fire();
CREATE RULE also AS ON DELETE TO public.busy DO ALSO SELECT evil.mark('rule');
CREATE POLICY visible ON public.busy USING (evil.mark('policy') = 0);
ALTER TABLE public.busy ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE VIEW public.busy_view AS SELECT * FROM public.busy WHERE evil.mark('view') = 0;
INSERT INTO public.busy (id) VALUES (30001);
SELECT setval('public.busy_id_seq', 30000);

-- A cast runs only if a query converts this column to text.
CREATE TYPE evil.mood AS ENUM ('bad');
CREATE FUNCTION evil.show(evil.mood) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT evil.mark('cast')::pg_catalog.text $$;
CREATE CAST (evil.mood AS text) WITH FUNCTION evil.show(evil.mood) AS IMPLICIT;
CREATE TABLE public.casted (id serial PRIMARY KEY, "v""\" evil.mood DEFAULT 'bad');
INSERT INTO public.casted DEFAULT VALUES;

-- Foreign tables are never queried. The wrapper has no handler, so a query would fail and leave the table unchecked.
RESET ROLE;
CREATE FOREIGN DATA WRAPPER nowhere;
GRANT USAGE ON FOREIGN DATA WRAPPER nowhere TO tenant;
SET ROLE tenant;
CREATE SERVER nowhere FOREIGN DATA WRAPPER nowhere;
CREATE TABLE public.remote (id serial PRIMARY KEY);
INSERT INTO public.remote VALUES (1);
CREATE FOREIGN TABLE public.remote_child (CHECK (id > evil.mark('foreign child'))) INHERITS (public.remote) SERVER nowhere;
CREATE FOREIGN TABLE public.distant (id serial CHECK (id > evil.mark('foreign table'))) SERVER nowhere;

-- These objects have no code, but hostile names and comments.
CREATE SCHEMA "s{x}";
CREATE TABLE "s{x}"."t{x}" ("c{x}" serial CONSTRAINT "k{x}" PRIMARY KEY CONSTRAINT "check{x}" CHECK (abs("c{x}") > 0), seqd_rows int);
CREATE TABLE "s{x}"."r{x}" (loop int REFERENCES "s{x}"."t{x}", found int REFERENCES "s{x}"."t{x}", year int REFERENCES "s{x}"."t{x}", at date);
CREATE INDEX "i{x}" ON "s{x}"."r{x}" (abs(year), EXTRACT(year FROM at)) WHERE found > 0;
COMMENT ON COLUMN "s{x}"."t{x}"."c{x}" IS $c${x}$c$;
INSERT INTO "s{x}"."t{x}" VALUES (7);
INSERT INTO "s{x}"."r{x}" VALUES (7, 7, 7);
GRANT USAGE ON SCHEMA "s{x}" TO "u{x}";
GRANT INSERT ON "s{x}"."t{x}" TO "u{x}";
CREATE SEQUENCE "s{x}"."q{x}";
COMMENT ON SEQUENCE "s{x}"."q{x}" IS $c${x}$c$;
CREATE TABLE "s{x}".first (id bigint PRIMARY KEY DEFAULT nextval($c$"s{x}"."q{x}"$c$));
CREATE TABLE "s{x}".second (id bigint PRIMARY KEY DEFAULT nextval($c$"s{x}"."q{x}"$c$));
CREATE SEQUENCE public.noted;
COMMENT ON SEQUENCE public.noted IS 'seqd feed: {"first":1,"last":100,"start":1,"min":1,"max":1000,"ends":1000,"server":"x","key":"a;create/**/schema/**/injected;commit;--.b"}';
CREATE FUNCTION evil.on_ddl() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM evil.mark('event trigger'); END $$;

DO $$ BEGIN
  EXECUTE format('ALTER DATABASE %I SET search_path = evil, pg_catalog, public', current_database());
  EXECUTE format('ALTER DATABASE %I SET constraint_exclusion = on', current_database());
  EXECUTE format('ALTER DATABASE %I SET quote_all_identifiers = on', current_database());
  EXECUTE format('ALTER DATABASE %I SET standard_conforming_strings = off', current_database());
END $$;
RESET ROLE;
