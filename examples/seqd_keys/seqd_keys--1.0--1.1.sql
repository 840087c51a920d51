-- Version 1.1 adds nextvals with request IDs. CREATE EXTENSION runs this script after seqd_keys--1.0.sql.

\echo Use "ALTER EXTENSION seqd_keys UPDATE" to load this file. \quit

SET LOCAL search_path = pg_catalog, pg_temp;

-- seqd_keys_advance_each locks the keys in sorted order, so that two calls cannot deadlock.
CREATE FUNCTION @extschema@.seqd_keys_advance_each(s pg_sequence, keys text[], requests text[]) RETURNS bigint[]
LANGUAGE plpgsql AS $$
DECLARE
    result bigint[];
    element record;
BEGIN
    IF cardinality(requests) <> cardinality(keys) THEN
        RAISE array_subscript_error USING HINT = 'Pass one key for each request ID. To repeat a key, use array_fill(key, ARRAY[n]).',
            MESSAGE = format('the number of request IDs (%s) does not match the number of keys (%s)', cardinality(requests), cardinality(keys));
    ELSIF cardinality(keys) > 4096 THEN
        RAISE program_limit_exceeded USING HINT = 'Split the array into several calls.',
            MESSAGE = format('too many keys in one call: %s, the limit is 4096', cardinality(keys));
    END IF;
    result := array_fill(NULL::bigint, ARRAY[cardinality(keys)]);
    FOR element IN SELECT * FROM unnest(keys, requests) WITH ORDINALITY AS u (key, request, position)
        WHERE key IS NOT NULL AND request IS NOT NULL ORDER BY key COLLATE "C", position
    LOOP
        result[element.position] := @extschema@.seqd_keys_advance(s, element.key, element.request);
    END LOOP;
    RETURN result;
END $$;

CREATE FUNCTION @extschema@.nextvals(sequence regclass, keys text[], requests text[]) RETURNS bigint[]
LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET seqd_keys.internal = on AS $$
BEGIN
    RETURN @extschema@.seqd_keys_advance_each(@extschema@.seqd_keys_open(sequence, true), keys, requests);
END $$;

REVOKE ALL ON FUNCTION @extschema@.seqd_keys_advance_each(pg_sequence, text[], text[]) FROM PUBLIC;
