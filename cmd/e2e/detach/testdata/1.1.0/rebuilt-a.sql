CREATE SEQUENCE public.s
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 300
    CACHE 1;
COMMENT ON SEQUENCE public.s IS 'seqd feed: {"first":1,"last":300,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16680/7727318110082422356","key":"public.s","type":"bigint","since":1,"floor":0}';
CREATE TABLE public.u (
    id bigint NOT NULL
);
ALTER TABLE public.u ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.u_id_seq
    START WITH 601
    INCREMENT BY 1
    MINVALUE 601
    MAXVALUE 900
    CACHE 1
);
COMMENT ON SEQUENCE public.u_id_seq IS 'seqd feed: {"first":601,"last":900,"start":1,"min":1,"max":9223372036854775807,"ends":9223372036854775807,"server":"1799156458.902361/16680/7727318110082422356","key":"public.s","type":"bigint","since":601,"previous":{"first":1,"last":300}}';
SELECT pg_catalog.setval('public.s', 1, false);
SELECT pg_catalog.setval('public.u_id_seq', 601, false);
