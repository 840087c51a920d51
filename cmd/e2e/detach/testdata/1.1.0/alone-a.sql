CREATE TABLE public.orders (
    id bigint NOT NULL
);
CREATE SEQUENCE public.orders_id_seq
    START WITH 301
    INCREMENT BY 1
    MINVALUE 301
    MAXVALUE 600
    CACHE 1;
ALTER SEQUENCE public.orders_id_seq OWNED BY public.orders.id;
COMMENT ON SEQUENCE public.orders_id_seq IS 'seqd feed: {"first":301,"last":600,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16492/7727318110082422356","key":"public.orders_id_seq","type":"bigint","since":1,"floor":0,"previous":{"first":1,"last":300}}';
ALTER TABLE ONLY public.orders ALTER COLUMN id SET DEFAULT nextval('public.orders_id_seq'::regclass);
INSERT INTO public.orders VALUES
	(1), (2), (3), (4), (5);
SELECT pg_catalog.setval('public.orders_id_seq', 301, false);
ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
