CREATE SCHEMA seqd_feed;
CREATE SEQUENCE public.s
    START WITH -9223372036854775808
    INCREMENT BY 1
    MINVALUE -9223372036854775808
    NO MAXVALUE
    CACHE 1;
CREATE SEQUENCE public."t\000a_id_seq"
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
	('public.U&"t\000a".id', 'public."t\000a_id_seq"'), ('public.u_id_seq', 'public.s'), ('public.u.id', 'public.s');
INSERT INTO seqd_feed.blocks VALUES
	('public.s', '1799156458.902361/16680/7727318110082422356/16685', 1, 300, 0, '2027-01-05 13:41:05.150799+00'), ('public.s', '1799156458.902361/16686/7727318110082422356/16691', 301, 600, 0, '2027-01-05 13:41:05.150799+00'), ('public."t\000a_id_seq"', '1799156458.902361/16680/7727318110082422356/16681', 1, 300, 0, '2027-01-05 13:41:05.173573+00'), ('public."t\000a_id_seq"', '1799156458.902361/16686/7727318110082422356/16687', 301, 600, 0, '2027-01-05 13:41:05.173573+00'), ('public.s', '1799156458.902361/16680/7727318110082422356/16704', 601, 900, -9223372036854775808, '2027-01-05 13:41:06.395727+00');
SELECT pg_catalog.setval('public.s', 900, true);
SELECT pg_catalog.setval('public."t\000a_id_seq"', 600, true);
ALTER TABLE ONLY seqd_feed.aliases
    ADD CONSTRAINT aliases_pkey PRIMARY KEY (name);
ALTER TABLE ONLY seqd_feed.blocks
    ADD CONSTRAINT blocks_pkey PRIMARY KEY (sequence, server);
ALTER TABLE ONLY seqd_feed.shards
    ADD CONSTRAINT shards_pkey PRIMARY KEY (sequence, number);
