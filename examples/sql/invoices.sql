-- Prepares seqd and PostgreSQL for invoices.go and invoices.py. Remove the lines for databases and roles that already
-- exist, replace the hosts, and run:
--
--     psql -h ids1 -p 5433 -U postgres -v postgresql=postgresql://postgres@db1:5432 -f invoices.sql
--
-- Then give the role app a password in each server with \password, and put those in ~/.pgpass.
\set ON_ERROR_STOP on

-- in seqd
CREATE ROLE app LOGIN;
CREATE DATABASE ids;
\connect ids
CREATE EXTENSION IF NOT EXISTS seqd_keys;
-- A gapless sequence rejects a call without a key or a request ID, and keeps request IDs forever. To free memory when
-- a year has ended, follow "Deleting old request IDs" in docs/gapless.md.
CREATE SEQUENCE invoices WITH (keys = gapless);
GRANT USAGE, SELECT ON SEQUENCE invoices TO app;

-- in the application's database
\connect :postgresql
CREATE ROLE app LOGIN;
CREATE DATABASE shop;
\connect shop
CREATE TABLE documents (
    id text PRIMARY KEY CHECK (octet_length(id) BETWEEN 1 AND 255), -- seqd's limits for a request ID and a key
    number_key text NOT NULL CHECK (octet_length(number_key) <= 255),
    number bigint,
    UNIQUE (number_key, number)
);
CREATE INDEX ON documents (id) WHERE number IS NULL;
GRANT SELECT, INSERT, UPDATE (number) ON documents TO app;
