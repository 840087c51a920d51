CREATE TABLE public.orders (
    id bigint NOT NULL
);
CREATE SEQUENCE public.orders_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 300
    CACHE 1;
ALTER SEQUENCE public.orders_id_seq OWNED BY public.orders.id;
COMMENT ON SEQUENCE public.orders_id_seq IS 'seqd feed: {"first":1,"last":300,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16714/7727318110082422356","key":"public.orders_id_seq","type":"bigint","since":1,"floor":0}';
ALTER TABLE ONLY public.orders ALTER COLUMN id SET DEFAULT nextval('public.orders_id_seq'::regclass);
SELECT pg_catalog.setval('public.orders_id_seq', 1, false);
ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
