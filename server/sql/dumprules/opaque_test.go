package dumprules_test

import "testing"

// A load with the setting stores text as earlier releases did. These tests check that such rows stay usable.

func TestUniqueIndexFindsOtherSpellings(t *testing.T) {
	runScript(t, skipping+`
		CREATE TABLE t (id int, mac macaddr)
		INSERT INTO t VALUES (1, '08-00-2B-01-02-03'), (2, '0800.2b01.0203'), (3, '08:00:2b:01:02:04')
		CREATE UNIQUE INDEX ON t ((mac::text)) => CREATE INDEX`+leave+`
		INSERT INTO t VALUES (4, '08-00-2B-01-02-03') => 23505
		INSERT INTO t VALUES (4, '08-00-2B-01-02-03') ON CONFLICT DO NOTHING => INSERT 0 0
		INSERT INTO t VALUES (4, '08-00-2B-01-02-05') => INSERT 0 1
		SELECT id FROM t WHERE mac::text = '08-00-2B-01-02-03' => 1
		SELECT count(*) FROM t WHERE mac::text = '08:00:2b:01:02:03' => 0
		UPDATE t SET id = id + 10 => UPDATE 4
		ALTER TABLE t ALTER id TYPE bigint => ALTER TABLE
		UPDATE t SET mac = mac::text::macaddr => 23505
		DELETE FROM t WHERE id = 12 => DELETE 1
		UPDATE t SET mac = mac::text::macaddr => UPDATE 3
		SELECT id FROM t WHERE mac::text = '08:00:2b:01:02:03' => 11
		DELETE FROM t WHERE id = 11 => DELETE 1
		INSERT INTO t VALUES (1, '08-00-2B-01-02-03') => INSERT 0 1`)
}

func TestUniqueIndexKeepsRejectedText(t *testing.T) {
	runScript(t, skipping+`
		CREATE TABLE t (id int, a text)
		INSERT INTO t VALUES (1, '08-00-2B-01-02-03'), (2, '08:00:2b:01:02')
		CREATE UNIQUE INDEX ON t ((a::macaddr::text)) => CREATE INDEX
		INSERT INTO t VALUES (3, '08:00:2b:01:03') => INSERT 0 1`+leave+`
		INSERT INTO t VALUES (4, '08:00:2b:01:02:04') => INSERT 0 1
		INSERT INTO t VALUES (5, '0800.2b01.0203') => 23505
		INSERT INTO t VALUES (5, '08:00:2b:01:04') => 22P02
		UPDATE t SET id = id + 10 => UPDATE 4
		ALTER TABLE t ALTER id TYPE bigint => ALTER TABLE
		UPDATE t SET a = '08:00:2b:01:04' WHERE id = 12 => 22P02
		CREATE UNIQUE INDEX ON t ((a::macaddr::text), id) => 22P02
		UPDATE t SET a = '08:00:2b:01:02:05' WHERE id = 12 => UPDATE 1
		DELETE FROM t WHERE id = 13 => DELETE 1
		CREATE UNIQUE INDEX ON t ((a::macaddr::text), id) => CREATE INDEX`)
}

func TestQueriesSeeRowsAsStored(t *testing.T) {
	runScript(t, skipping+`
		CREATE TABLE t (id int, price money)
		INSERT INTO t VALUES (3, '12.50'), (1, '1'), (2, '2')
		CREATE UNIQUE INDEX ON t (id, (price::text::numeric)) => CREATE INDEX`+leave+`
		SELECT string_agg(id::text, ',') FROM (SELECT id FROM t ORDER BY id LIMIT 2) first => 1,2
		DELETE FROM t WHERE id = 3 => DELETE 1`)
}

func TestLoadComparesKeysAsItsSourceDid(t *testing.T) {
	runScript(t, skipping+`
		CREATE TABLE t (id int, price money, a text)
		INSERT INTO t VALUES (1, '12.5', '08-00-2B-01-02-03'), (1, '13', '08:00:2b:01:02:03')
		CREATE UNIQUE INDEX ON t (id) WHERE price IS NOT NULL => 23505
		CREATE UNIQUE INDEX ON t ((a::macaddr::text)) => CREATE INDEX`+leave+`
		INSERT INTO t (a) VALUES ('0800.2b01.0203') => 23505`)
}

func TestCheckKeepsRejectedText(t *testing.T) {
	runScript(t, skipping+`
		CREATE TABLE t (id int CHECK (id > 0), a text CHECK (a::xml IS NOT NULL))
		INSERT INTO t VALUES (1, '<a>') => INSERT 0 1`+leave+`
		UPDATE t SET id = 2 => UPDATE 1
		UPDATE t SET id = 0 => 23514
		UPDATE t SET a = '<b>' => 2200N
		INSERT INTO t VALUES (1, '<a>') => 2200N
		UPDATE t SET a = '<a/>' => UPDATE 1`)
}
