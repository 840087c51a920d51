CREATE SCHEMA seqd_feed;
CREATE SEQUENCE public.orders_id_seq
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;
CREATE TABLE seqd_feed.aliases (
    name text NOT NULL,
    sequence text NOT NULL
);
CREATE TABLE seqd_feed.blocks (
    sequence text NOT NULL,
    server text NOT NULL,
    first bigint NOT NULL,
    last bigint NOT NULL,
    floor bigint NOT NULL,
    taken timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE seqd_feed.shards (
    sequence text NOT NULL,
    number bigint NOT NULL,
    shards bigint NOT NULL,
    database text NOT NULL
);
INSERT INTO seqd_feed.aliases VALUES
	('public.orders.id', 'public.orders_id_seq');
INSERT INTO seqd_feed.blocks VALUES
	('public.orders_id_seq', '1799156458.902361/16714/7727318110082422356/16715', 1, 300, 0, '2027-01-05 13:41:08.151562+00'), ('public.orders_id_seq', '1799156471.561071/16714/7727318110082422356/16715', 301, 600, 0, '2027-01-05 13:41:12.817235+00');
SELECT pg_catalog.setval('public.orders_id_seq', 600, true);
ALTER TABLE ONLY seqd_feed.aliases
    ADD CONSTRAINT aliases_pkey PRIMARY KEY (name);
ALTER TABLE ONLY seqd_feed.blocks
    ADD CONSTRAINT blocks_pkey PRIMARY KEY (sequence, server);
ALTER TABLE ONLY seqd_feed.shards
    ADD CONSTRAINT shards_pkey PRIMARY KEY (sequence, number);
