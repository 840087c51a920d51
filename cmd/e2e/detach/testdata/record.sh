#!/bin/bash
# Records the fixtures in this directory. They are dumps of databases that a released seqd has fed, and of that seqd.
#
# Usage: record.sh RELEASE BINARY
#
# Run it as a user other than root, with PostgreSQL's programs in PATH, and the ports 25431 to 25435 free.
set -euo pipefail
out=$(dirname "$(realpath "$0")")/$1 seqd=$2 work=$(mktemp -d)
export PGHOST=127.0.0.1 PGUSER=postgres
mkdir -p "$out"
cd "$work"

start() { pg_ctl -s -w -D "$1" -l "$1.log" -o "-p $2 -k $work -c fsync=off" start; }
sql() { psql -Xq -v ON_ERROR_STOP=1 -o /dev/null "$1" -c "$2"; }
feed() { "$seqd" feed --once --block 300 --ahead 0s --from "$ids" "$@"; }
dump() { pg_dump --no-owner --inserts --rows-per-insert=1000 "$1" | sed -E '/^(--|SET |SELECT pg_catalog.set_config|\\|$)/d' |
  sed -E -z 's/\),\n\t\(/), (/g' >"$out/$2.sql"; }

# scenario creates the databases $a, $b and $ids, and runs its second argument in the first two.
scenario() {
  name=$1 a="port=25431 dbname=$1" b="port=25431 dbname=$1_b" ids="port=25433 dbname=$1"
  sql port=25433 "CREATE DATABASE $1"
  for db in "$1" "$1_b"; do
    sql port=25431 "CREATE DATABASE $db"
    sql "port=25431 dbname=$db" "$2"
  done
}
save() { for db in "$@"; do dump "${!db}" "$name-${db/ids/seqd}"; done; }

initdb -U postgres -A trust first >/dev/null
start first 25431
"$seqd" init --data-dir ids >/dev/null
"$seqd" serve --data-dir ids --listen 127.0.0.1:25433 --cluster-listen 127.0.0.1:25434 --admin-listen 127.0.0.1:25435 2>ids.log &
trap 'kill $! || true; for d in first second; do pg_ctl -s -D $d stop 2>/dev/null || true; done; rm -r "$work"' EXIT
until psql -X port=25433 -c SELECT >/dev/null 2>&1; do kill -0 $!; sleep 0.1; done

# Two databases use several blocks. The early dump of seqd lacks the last block of b.
scenario shared "CREATE TABLE orders (id bigserial PRIMARY KEY); COMMENT ON SEQUENCE orders_id_seq IS 'numbers of orders';
  CREATE TABLE \"Order Items\" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY);
  CREATE SEQUENCE down_id_seq INCREMENT -2; CREATE TABLE down (id bigint PRIMARY KEY DEFAULT nextval('down_id_seq'));
  CREATE TABLE t (id serial PRIMARY KEY); COMMENT ON SEQUENCE t_id_seq IS 'mine'"
insert() {
  for table in orders '"Order Items"' down; do sql "$1" "INSERT INTO $table SELECT FROM generate_series(1, $2)"; done
}
feed --to "$a" --to "$b"
insert "$a" 260
feed --to "$a" --to "$b"
dump "$ids" shared-early
insert "$b" 260
feed --to "$a" --to "$b"
for db in "$a" "$b"; do
  insert "$db" 10
  sql "$db" "ALTER SEQUENCE t_id_seq RENAME TO u; ALTER TABLE t ALTER id TYPE bigint; ALTER SEQUENCE u AS bigint"
done
save a b ids

# One database gets a second block because its server restarts.
scenario alone "CREATE TABLE orders (id bigserial PRIMARY KEY)"
feed --to "$a"
sql "$a" "INSERT INTO orders SELECT FROM generate_series(1, 5)"
pg_ctl -s -D first stop
start first 25431
feed --to "$a"
save a ids

[ "$1" != 0.3.0 ] || exit 0

scenario unowned "CREATE TABLE orders (id serial PRIMARY KEY); CREATE SEQUENCE up; CREATE SEQUENCE down INCREMENT -1;
  CREATE SEQUENCE pooled INCREMENT 50; CREATE SEQUENCE blind; CREATE SEQUENCE elsewhere"
feed --to "$a" --to "$b"
save a b ids

scenario gaps "CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders VALUES (50), (999999999);
  CREATE TABLE imported (id serial PRIMARY KEY); INSERT INTO imported VALUES (5000001);
  CREATE TABLE passed (id serial PRIMARY KEY); INSERT INTO passed VALUES (99999); SELECT setval('passed_id_seq', 200000);
  CREATE TABLE low (id serial PRIMARY KEY); INSERT INTO low VALUES (99999);
  CREATE TABLE top (id serial PRIMARY KEY); INSERT INTO top VALUES (5), (2147483647);
  CREATE TABLE wide (id bigserial PRIMARY KEY); SELECT setval('wide_id_seq', 2147483500);
  CREATE TABLE retired (id int DEFAULT nextval('wide_id_seq'))"
feed --to "$a"
save a

# A table is replaced with a copy, in a before a poll, and in b after the last one. Its name contains a line break.
scenario rebuilt 'CREATE TABLE "t
" (id bigint GENERATED ALWAYS AS IDENTITY); CREATE SEQUENCE s'
rebuild='CREATE TABLE u (LIKE "t
" INCLUDING ALL); DROP TABLE "t
"'
feed --to "$a" --to "$b"
sql "$a" "$rebuild"
feed --to "$a" --to "$b"
sql "$b" "$rebuild"
save a b ids

# The database b is a physical copy of a. The first poll after the copy reports an overlap.
scenario cloned "CREATE TABLE orders (id bigserial PRIMARY KEY)"
feed --to "$a"
pg_basebackup -p 25431 -c fast -D second
start second 25432
b="port=25432 dbname=cloned"
feed --to "$a" --to "$b" || feed --to "$a" --to "$b"
save a b ids
