CREATE SCHEMA seqd_feed;
CREATE SEQUENCE public.orders_id_seq
    START WITH 2
    INCREMENT BY 1
    MINVALUE 2
    NO MAXVALUE
    CACHE 1;
CREATE TABLE seqd_feed.blocks (
    sequence text NOT NULL,
    server text NOT NULL,
    first bigint NOT NULL,
    last bigint NOT NULL,
    floor bigint NOT NULL,
    taken timestamp with time zone DEFAULT now() NOT NULL
);
INSERT INTO seqd_feed.blocks VALUES
	('public.orders_id_seq', '1799157080.707534/16500/7727320816843658739', 2, 301, 1, '2027-01-05 13:51:28.501751+00'), ('public.orders_id_seq', '1799157088.683435/16500/7727320816843658739', 302, 601, 1, '2027-01-05 13:51:29.819345+00');
SELECT pg_catalog.setval('public.orders_id_seq', 601, true);
ALTER TABLE ONLY seqd_feed.blocks
    ADD CONSTRAINT blocks_pkey PRIMARY KEY (sequence, server);
