CREATE SEQUENCE public.s
    START WITH 301
    INCREMENT BY 1
    MINVALUE 301
    MAXVALUE 600
    CACHE 1;
COMMENT ON SEQUENCE public.s IS 'seqd feed: {"first":301,"last":600,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16686/7727318110082422356","key":"public.s","type":"bigint","since":301,"floor":0}';
CREATE TABLE public.u (
    id bigint NOT NULL
);
ALTER TABLE public.u ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.u_id_seq
    START WITH 301
    INCREMENT BY 1
    MINVALUE 301
    MAXVALUE 600
    CACHE 1
);
SELECT pg_catalog.setval('public.s', 301, false);
SELECT pg_catalog.setval('public.u_id_seq', 301, false);
