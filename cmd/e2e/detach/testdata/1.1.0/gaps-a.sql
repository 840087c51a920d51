CREATE TABLE public.imported (
    id integer NOT NULL
);
CREATE SEQUENCE public.imported_id_seq
    AS integer
    START WITH 5000002
    INCREMENT BY 1
    MINVALUE 5000002
    MAXVALUE 5000301
    CACHE 1;
ALTER SEQUENCE public.imported_id_seq OWNED BY public.imported.id;
COMMENT ON SEQUENCE public.imported_id_seq IS 'seqd feed: {"first":5000002,"last":5000301,"start":1,"min":1,"max":2147483647,"ends":2147483647,"server":"1799156458.902361/16574/7727318110082422356","key":"public.imported_id_seq","type":"integer","since":5000002,"floor":5000001}';
CREATE TABLE public.low (
    id integer NOT NULL
);
CREATE SEQUENCE public.low_id_seq
    AS integer
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 300
    CACHE 1;
ALTER SEQUENCE public.low_id_seq OWNED BY public.low.id;
COMMENT ON SEQUENCE public.low_id_seq IS 'seqd feed: {"first":1,"last":300,"start":1,"min":1,"max":2147483647,"ends":2147483647,"server":"1799156458.902361/16574/7727318110082422356","key":"public.low_id_seq","type":"integer","since":1,"floor":0}';
CREATE TABLE public.orders (
    id integer NOT NULL
);
CREATE SEQUENCE public.orders_id_seq
    AS integer
    START WITH 51
    INCREMENT BY 1
    MINVALUE 51
    MAXVALUE 350
    CACHE 1;
ALTER SEQUENCE public.orders_id_seq OWNED BY public.orders.id;
COMMENT ON SEQUENCE public.orders_id_seq IS 'seqd feed: {"first":51,"last":350,"start":1,"min":1,"max":2147483647,"ends":2147483647,"server":"1799156458.902361/16574/7727318110082422356","key":"public.orders_id_seq","type":"integer","since":51,"floor":50}';
CREATE TABLE public.passed (
    id integer NOT NULL
);
CREATE SEQUENCE public.passed_id_seq
    AS integer
    START WITH 200001
    INCREMENT BY 1
    MINVALUE 200001
    MAXVALUE 200300
    CACHE 1;
ALTER SEQUENCE public.passed_id_seq OWNED BY public.passed.id;
COMMENT ON SEQUENCE public.passed_id_seq IS 'seqd feed: {"first":200001,"last":200300,"start":1,"min":1,"max":2147483647,"ends":2147483647,"server":"1799156458.902361/16574/7727318110082422356","key":"public.passed_id_seq","type":"integer","since":1,"floor":200000}';
CREATE TABLE public.wide (
    id bigint NOT NULL
);
CREATE SEQUENCE public.wide_id_seq
    START WITH 2147483501
    INCREMENT BY 1
    MINVALUE 2147483501
    MAXVALUE 2147483800
    CACHE 1;
ALTER SEQUENCE public.wide_id_seq OWNED BY public.wide.id;
COMMENT ON SEQUENCE public.wide_id_seq IS 'seqd feed: {"first":2147483501,"last":2147483800,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16574/7727318110082422356","key":"public.wide_id_seq","type":"bigint","since":1,"floor":2147483500}';
CREATE TABLE public.retired (
    id integer DEFAULT nextval('public.wide_id_seq'::regclass)
);
CREATE TABLE public.top (
    id integer NOT NULL
);
CREATE SEQUENCE public.top_id_seq
    AS integer
    START WITH 6
    INCREMENT BY 1
    MINVALUE 6
    MAXVALUE 305
    CACHE 1;
ALTER SEQUENCE public.top_id_seq OWNED BY public.top.id;
COMMENT ON SEQUENCE public.top_id_seq IS 'seqd feed: {"first":6,"last":305,"start":1,"min":1,"max":2147483647,"ends":2147483646,"server":"1799156458.902361/16574/7727318110082422356","key":"public.top_id_seq","type":"integer","since":6,"floor":5}';
ALTER TABLE ONLY public.imported ALTER COLUMN id SET DEFAULT nextval('public.imported_id_seq'::regclass);
ALTER TABLE ONLY public.low ALTER COLUMN id SET DEFAULT nextval('public.low_id_seq'::regclass);
ALTER TABLE ONLY public.orders ALTER COLUMN id SET DEFAULT nextval('public.orders_id_seq'::regclass);
ALTER TABLE ONLY public.passed ALTER COLUMN id SET DEFAULT nextval('public.passed_id_seq'::regclass);
ALTER TABLE ONLY public.top ALTER COLUMN id SET DEFAULT nextval('public.top_id_seq'::regclass);
ALTER TABLE ONLY public.wide ALTER COLUMN id SET DEFAULT nextval('public.wide_id_seq'::regclass);
INSERT INTO public.imported VALUES
	(5000001);
INSERT INTO public.low VALUES
	(99999);
INSERT INTO public.orders VALUES
	(50), (999999999);
INSERT INTO public.passed VALUES
	(99999);
INSERT INTO public.top VALUES
	(5), (2147483647);
SELECT pg_catalog.setval('public.imported_id_seq', 5000002, false);
SELECT pg_catalog.setval('public.low_id_seq', 1, false);
SELECT pg_catalog.setval('public.orders_id_seq', 51, false);
SELECT pg_catalog.setval('public.passed_id_seq', 200001, false);
SELECT pg_catalog.setval('public.top_id_seq', 6, false);
SELECT pg_catalog.setval('public.wide_id_seq', 2147483501, false);
ALTER TABLE ONLY public.imported
    ADD CONSTRAINT imported_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.low
    ADD CONSTRAINT low_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.passed
    ADD CONSTRAINT passed_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.top
    ADD CONSTRAINT top_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.wide
    ADD CONSTRAINT wide_pkey PRIMARY KEY (id);
