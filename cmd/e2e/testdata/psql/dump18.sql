-- A database that uses features of PostgreSQL 16 to 18. Every table has a column id.
CREATE FUNCTION code() RETURNS text RETURN 'x';
CREATE TABLE docs (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, body text CHECK (body IS JSON), code text DEFAULT code(),
  meta json DEFAULT JSON_OBJECT('a': 1), words tsvector, price money);
INSERT INTO docs (body, words, price) VALUES ('{}', 'a:1 b', 12.5), ('[]', NULL, NULL);
CREATE INDEX ON docs ((body IS JSON ARRAY));
CREATE TABLE logs (id serial, message text, size int GENERATED ALWAYS AS (length(message)) STORED);
CREATE TABLE new_logs (extra int, id int) INHERITS (logs);
INSERT INTO logs (message) VALUES ('old');
INSERT INTO new_logs (message, extra) VALUES ('newer', 7);
CREATE TABLE events (id bigint GENERATED ALWAYS AS IDENTITY, kind int) PARTITION BY LIST (kind);
CREATE TABLE events_1 PARTITION OF events FOR VALUES IN (1);
CREATE TABLE events_rest PARTITION OF events DEFAULT;
INSERT INTO events (kind) SELECT generate_series(1, 4);
CREATE TABLE bookings (id serial, room int4range, during daterange, PRIMARY KEY (room, during WITHOUT OVERLAPS));
INSERT INTO bookings (room, during) VALUES ('[1,2)', '[2020-01-01,2021-01-01)');
CREATE UNLOGGED SEQUENCE tickets START 1_000;
SELECT nextval('tickets');
ALTER DEFAULT PRIVILEGES GRANT SELECT ON LARGE OBJECTS TO PUBLIC;
SELECT lo_from_bytea(4711, 'large');
ANALYZE;
