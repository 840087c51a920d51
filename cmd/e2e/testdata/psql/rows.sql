-- Rows with all kinds of values, as in a small application.
CREATE SCHEMA shop;
CREATE TABLE authors (id serial PRIMARY KEY, name varchar(30) NOT NULL UNIQUE, born date, rating real DEFAULT 1.5, added timestamptz);
CREATE TABLE books (id bigint GENERATED ALWAYS AS IDENTITY (START 100) PRIMARY KEY, author_id int REFERENCES authors ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED,
  title text NOT NULL DEFAULT 'it''s', price numeric(10, 3) CHECK (price > 0), extra jsonb, raw bytea, key uuid, years int[], words text[], sold boolean, long interval, at time, UNIQUE (author_id, title));
CREATE TABLE shop."Odd €" ("Id" smallserial, "a ""b""" text, n double precision, parent smallint);
ALTER TABLE shop."Odd €" ADD PRIMARY KEY ("Id"), ADD FOREIGN KEY (parent) REFERENCES shop."Odd €";
CREATE TABLE empty (id int);
CREATE TABLE nothing ();
CREATE INDEX ON books (title, price DESC);
CREATE INDEX sold ON books (author_id) WHERE sold;
INSERT INTO authors (name, born, added) SELECT 'author ' || g, '1999-12-31'::date + g, '2024-02-29 12:00:00.5+01'::timestamptz + g * interval '1 day' FROM generate_series(1, 400) g;
INSERT INTO authors (name, born, rating) VALUES ('infinity', 'infinity', 'NaN'), ('before', '0044-03-15 BC', '-Infinity');
INSERT INTO books (author_id, title, price, extra, raw, key, years, words, sold, long, at)
  SELECT g, E'tab\t newline\n \\ "quote" '' € ' || g, g / 7.0 + 1, jsonb_build_object('n', g, 'a', ARRAY[g, NULL]), decode(lpad(to_hex(g), 4, '0'), 'hex'), lpad(g::text, 32, '0')::uuid,
    ARRAY[g, NULL, -g], ARRAY['a b', '', NULL, 'NULL', '"', '\', '{,}'], g % 2 = 0, g * interval '1 month 2 days 3.5 seconds', '12:34:56.789' FROM generate_series(1, 300) g;
INSERT INTO books (author_id, title) VALUES (NULL, ''), (NULL, '\N'), (NULL, '\.'), (NULL, E'\r\n');
INSERT INTO shop."Odd €" ("a ""b""", n, parent) VALUES ('x', 1e300, 3), (NULL, 'NaN', 1), ('', '0', NULL), ('y', 0.1, 2);
INSERT INTO nothing DEFAULT VALUES; INSERT INTO nothing DEFAULT VALUES;
SELECT setval('authors_id_seq', 1000);
COMMENT ON TABLE books IS 'what they wrote';
GRANT SELECT ON books TO PUBLIC;
