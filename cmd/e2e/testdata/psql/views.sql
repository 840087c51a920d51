-- Views with every property that a dump includes. The one that relies on a primary key is dumped in two steps.
CREATE ROLE clerk;
CREATE SCHEMA shop;
CREATE TYPE shop.state AS ENUM ('open', 'paid');
CREATE TABLE shop.customers (id serial PRIMARY KEY, name varchar(20));
CREATE TABLE shop.orders (id serial PRIMARY KEY, customer int REFERENCES shop.customers, state shop.state, net numeric(8, 2),
    gross numeric GENERATED ALWAYS AS (net * 1.2) STORED);
CREATE VIEW z_open WITH (security_barrier) AS SELECT * FROM shop.orders WHERE state = 'open' WITH CHECK OPTION;
ALTER VIEW z_open ALTER state SET DEFAULT 'open';
CREATE VIEW shop."Totals" AS SELECT c.*, sum(net) FROM shop.customers c LEFT JOIN z_open o ON o.customer = c.id GROUP BY c.id;
CREATE VIEW best (who) WITH (security_invoker = on) AS SELECT name COLLATE "C" FROM shop."Totals" ORDER BY sum DESC LIMIT 1;
CREATE RECURSIVE VIEW days (day) AS SELECT date '2020-01-01' UNION ALL SELECT day + 1 FROM days WHERE day < '2020-01-03';
CREATE VIEW next_order AS SELECT nextval('shop.orders_id_seq');
COMMENT ON VIEW best IS 'who owes the most';
COMMENT ON COLUMN best.who IS 'a name';
GRANT SELECT, UPDATE (net) ON z_open TO clerk;
ALTER VIEW days OWNER TO clerk;
INSERT INTO shop.customers (name) VALUES ('ann');
INSERT INTO z_open (customer, net) VALUES (1, 10);
ALTER TABLE shop.customers RENAME name TO surname;
