CREATE SCHEMA seqd_feed;
CREATE SEQUENCE public."Order Items_id_seq"
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;
CREATE SEQUENCE public.down_id_seq
    START WITH 9223372036854775807
    INCREMENT BY -1
    NO MINVALUE
    MAXVALUE 9223372036854775807
    CACHE 1;
CREATE SEQUENCE public.orders_id_seq
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;
CREATE SEQUENCE public.t_id_seq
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
	('public."Order Items".id', 'public."Order Items_id_seq"'), ('public.down.id', 'public.down_id_seq'), ('public.orders.id', 'public.orders_id_seq'), ('public.t.id', 'public.t_id_seq');
INSERT INTO seqd_feed.blocks VALUES
	('public.t_id_seq', '1799156451.328017/16384/7727318110082422356/16405', 1, 300, 0, '2027-01-05 13:40:53.348451+00'), ('public.t_id_seq', '1799156451.328017/16412/7727318110082422356/16433', 301, 600, 0, '2027-01-05 13:40:53.348451+00'), ('public."Order Items_id_seq"', '1799156451.328017/16384/7727318110082422356/16392/previous', 1, 300, 0, '2027-01-05 13:40:54.810247+00'), ('public."Order Items_id_seq"', '1799156451.328017/16384/7727318110082422356/16392', 601, 900, 0, '2027-01-05 13:40:54.810247+00'), ('public.down_id_seq', '1799156451.328017/16384/7727318110082422356/16398/previous', -1, -602, 0, '2027-01-05 13:40:54.833845+00'), ('public.down_id_seq', '1799156451.328017/16384/7727318110082422356/16398', -1205, -1806, 0, '2027-01-05 13:40:54.833845+00'), ('public.orders_id_seq', '1799156451.328017/16384/7727318110082422356/16385/previous', 1, 300, 0, '2027-01-05 13:40:54.843571+00'), ('public.orders_id_seq', '1799156451.328017/16384/7727318110082422356/16385', 601, 900, 0, '2027-01-05 13:40:54.843571+00'), ('public."Order Items_id_seq"', '1799156451.328017/16412/7727318110082422356/16420/previous', 301, 600, 0, '2027-01-05 13:40:56.506945+00'), ('public."Order Items_id_seq"', '1799156451.328017/16412/7727318110082422356/16420', 901, 1200, 0, '2027-01-05 13:40:56.506945+00'), ('public.down_id_seq', '1799156451.328017/16412/7727318110082422356/16426/previous', -603, -1204, 0, '2027-01-05 13:40:56.526604+00'), ('public.down_id_seq', '1799156451.328017/16412/7727318110082422356/16426', -1807, -2408, 0, '2027-01-05 13:40:56.526604+00'), ('public.orders_id_seq', '1799156451.328017/16412/7727318110082422356/16413/previous', 301, 600, 0, '2027-01-05 13:40:56.542005+00'), ('public.orders_id_seq', '1799156451.328017/16412/7727318110082422356/16413', 901, 1200, 0, '2027-01-05 13:40:56.542005+00');
SELECT pg_catalog.setval('public."Order Items_id_seq"', 1200, true);
SELECT pg_catalog.setval('public.down_id_seq', -2408, true);
SELECT pg_catalog.setval('public.orders_id_seq', 1200, true);
SELECT pg_catalog.setval('public.t_id_seq', 600, true);
ALTER TABLE ONLY seqd_feed.aliases
    ADD CONSTRAINT aliases_pkey PRIMARY KEY (name);
ALTER TABLE ONLY seqd_feed.blocks
    ADD CONSTRAINT blocks_pkey PRIMARY KEY (sequence, server);
ALTER TABLE ONLY seqd_feed.shards
    ADD CONSTRAINT shards_pkey PRIMARY KEY (sequence, number);
