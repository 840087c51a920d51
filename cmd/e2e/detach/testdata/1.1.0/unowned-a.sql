CREATE SEQUENCE public.blind
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 300
    CACHE 1;
COMMENT ON SEQUENCE public.blind IS 'seqd feed: {"first":1,"last":300,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16512/7727318110082422356","key":"public.blind","type":"bigint","since":1,"floor":0}';
CREATE SEQUENCE public.down
    START WITH -1
    INCREMENT BY -1
    MINVALUE -300
    NO MAXVALUE
    CACHE 1;
COMMENT ON SEQUENCE public.down IS 'seqd feed: {"first":-1,"last":-300,"start":-1,"min":-9223372036854775808,"max":-1,"ends":-9223372036854775808,"server":"1799156458.902361/16512/7727318110082422356","key":"public.down","type":"bigint","since":-1,"floor":0}';
CREATE SEQUENCE public.elsewhere
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 300
    CACHE 1;
COMMENT ON SEQUENCE public.elsewhere IS 'seqd feed: {"first":1,"last":300,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16512/7727318110082422356","key":"public.elsewhere","type":"bigint","since":1,"floor":0}';
CREATE TABLE public.orders (
    id integer NOT NULL
);
CREATE SEQUENCE public.orders_id_seq
    AS integer
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 300
    CACHE 1;
ALTER SEQUENCE public.orders_id_seq OWNED BY public.orders.id;
COMMENT ON SEQUENCE public.orders_id_seq IS 'seqd feed: {"first":1,"last":300,"start":1,"min":1,"max":2147483647,"ends":2147483647,"server":"1799156458.902361/16512/7727318110082422356","key":"public.orders_id_seq","type":"integer","since":1,"floor":0}';
CREATE SEQUENCE public.pooled
    START WITH 51
    INCREMENT BY 50
    NO MINVALUE
    MAXVALUE 15050
    CACHE 1;
COMMENT ON SEQUENCE public.pooled IS 'seqd feed: {"first":1,"last":15050,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16512/7727318110082422356","key":"public.pooled","type":"bigint","since":51,"floor":0}';
CREATE SEQUENCE public.up
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 300
    CACHE 1;
COMMENT ON SEQUENCE public.up IS 'seqd feed: {"first":1,"last":300,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16512/7727318110082422356","key":"public.up","type":"bigint","since":1,"floor":0}';
ALTER TABLE ONLY public.orders ALTER COLUMN id SET DEFAULT nextval('public.orders_id_seq'::regclass);
SELECT pg_catalog.setval('public.blind', 1, false);
SELECT pg_catalog.setval('public.down', -1, false);
SELECT pg_catalog.setval('public.elsewhere', 1, false);
SELECT pg_catalog.setval('public.orders_id_seq', 1, false);
SELECT pg_catalog.setval('public.pooled', 51, false);
SELECT pg_catalog.setval('public.up', 1, false);
ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
