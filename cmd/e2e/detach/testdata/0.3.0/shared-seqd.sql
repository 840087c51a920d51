CREATE SCHEMA seqd_feed;
CREATE SEQUENCE public."Order Items_id_seq"
    START WITH 302
    INCREMENT BY 1
    MINVALUE 302
    NO MAXVALUE
    CACHE 1;
CREATE SEQUENCE public.down_id_seq
    START WITH -603
    INCREMENT BY -2
    NO MINVALUE
    MAXVALUE -603
    CACHE 1;
CREATE SEQUENCE public.orders_id_seq
    START WITH 302
    INCREMENT BY 1
    MINVALUE 302
    NO MAXVALUE
    CACHE 1;
CREATE SEQUENCE public.t_id_seq
    START WITH 302
    INCREMENT BY 1
    MINVALUE 302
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
	('public.t_id_seq', '1799157080.707534/16384/7727320816843658739', 302, 601, 301, '2027-01-05 13:51:22.574483+00'), ('public.t_id_seq', '1799157080.707534/16412/7727320816843658739', 602, 901, 1, '2027-01-05 13:51:22.606522+00'), ('public."Order Items_id_seq"', '1799157080.707534/16384/7727320816843658739', 902, 1201, 301, '2027-01-05 13:51:23.794719+00'), ('public.down_id_seq', '1799157080.707534/16384/7727320816843658739', -1803, -2401, -601, '2027-01-05 13:51:23.810546+00'), ('public.orders_id_seq', '1799157080.707534/16384/7727320816843658739', 902, 1201, 301, '2027-01-05 13:51:23.824118+00'), ('public."Order Items_id_seq"', '1799157080.707534/16412/7727320816843658739', 1202, 1501, 1, '2027-01-05 13:51:25.876851+00'), ('public.down_id_seq', '1799157080.707534/16412/7727320816843658739', -2403, -3001, -1, '2027-01-05 13:51:25.887793+00'), ('public.orders_id_seq', '1799157080.707534/16412/7727320816843658739', 1202, 1501, 1, '2027-01-05 13:51:25.904961+00');
SELECT pg_catalog.setval('public."Order Items_id_seq"', 1501, true);
SELECT pg_catalog.setval('public.down_id_seq', -3001, true);
SELECT pg_catalog.setval('public.orders_id_seq', 1501, true);
SELECT pg_catalog.setval('public.t_id_seq', 901, true);
ALTER TABLE ONLY seqd_feed.blocks
    ADD CONSTRAINT blocks_pkey PRIMARY KEY (sequence, server);
