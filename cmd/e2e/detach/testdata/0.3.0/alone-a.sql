CREATE TABLE public.orders (
    id bigint NOT NULL
);
CREATE SEQUENCE public.orders_id_seq
    START WITH 302
    INCREMENT BY 1
    MINVALUE 302
    MAXVALUE 601
    CACHE 1;
ALTER SEQUENCE public.orders_id_seq OWNED BY public.orders.id;
COMMENT ON SEQUENCE public.orders_id_seq IS 'seqd feed: {"first":302,"last":601,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799157088.683435/16500/7727320816843658739"}';
ALTER TABLE ONLY public.orders ALTER COLUMN id SET DEFAULT nextval('public.orders_id_seq'::regclass);
INSERT INTO public.orders VALUES
	(2), (3), (4), (5), (6);
SELECT pg_catalog.setval('public.orders_id_seq', 302, false);
ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
