-- Lets a column default in PostgreSQL request its IDs from seqd. See "Calling seqd from a column default" in
-- docs/postgresql-tools.md. Replace the hosts and the password, and run this once in each database, as a superuser.
CREATE SCHEMA ids;
CREATE EXTENSION dblink SCHEMA ids;
CREATE SERVER seqd FOREIGN DATA WRAPPER dblink_fdw
    OPTIONS (host 'ids1,ids2,ids3', port '5433', dbname 'ids', target_session_attrs 'read-write',
             connect_timeout '2', tcp_user_timeout '5000');
CREATE USER MAPPING FOR CURRENT_USER SERVER seqd OPTIONS (user 'app', password 'a long one');

-- Allocates a range of values from seqd. The session keeps the connection open.
CREATE FUNCTION ids.take(sequence text, many int, OUT first bigint, OUT last bigint)
LANGUAGE plpgsql AS $$
DECLARE
    sent timestamptz;
BEGIN
    FOR try IN 1..3 LOOP
        BEGIN
            IF try > 1 THEN -- there is no connection yet, or its node has failed: connect to a working node
                IF 'ids' = ANY (ids.dblink_get_connections()) THEN
                    PERFORM ids.dblink_disconnect('ids');
                END IF;
                PERFORM ids.dblink_connect('ids', 'seqd');
            END IF;
            -- A plain dblink() call would wait forever for a frozen node, and ignore statement_timeout.
            sent := clock_timestamp();
            IF ids.dblink_send_query('ids', format('SELECT first, last FROM seqd.nextval_range(%L, %s)', sequence, many)) = 0 THEN
                RAISE connection_failure USING MESSAGE = 'could not send the request to seqd';
            END IF;
            WHILE ids.dblink_is_busy('ids') = 1 LOOP
                IF clock_timestamp() > sent + '2 s' THEN
                    RAISE connection_failure USING MESSAGE = 'seqd did not respond within 2 seconds';
                ELSIF clock_timestamp() > sent + '1 ms' THEN
                    PERFORM pg_sleep(0.001);
                END IF;
            END LOOP;
            SELECT * INTO STRICT first, last FROM ids.dblink_get_result('ids') AS run (first bigint, last bigint);
            PERFORM * FROM ids.dblink_get_result('ids') AS done (status text); -- reads the end of the response
            RETURN;
        EXCEPTION WHEN connection_exception OR admin_shutdown OR crash_shutdown
                    OR statement_completion_unknown OR internal_error THEN
            IF try = 3 THEN
                RAISE;
            END IF;
        END;
    END LOOP;
END $$;

-- Returns the next ID. If block > 1, the session caches that many IDs in a temporary sequence.
CREATE FUNCTION ids.next(sequence text, block int DEFAULT 1) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = ids, pg_temp AS $$
DECLARE
    rest text := 'pg_temp.ids_' || md5(sequence);
    run record;
BEGIN
    IF block > 1 THEN
        BEGIN
            RETURN nextval(rest);
        EXCEPTION
            WHEN undefined_table OR invalid_schema_name THEN
                EXECUTE 'CREATE SEQUENCE ' || rest;
            WHEN sequence_generator_limit_exceeded THEN
                NULL; -- the block is used up
        END;
    END IF;
    run := take(sequence, block);
    IF block > 1 THEN
        EXECUTE format('ALTER SEQUENCE %1$s MINVALUE %2$s MAXVALUE %4$s START %3$s RESTART',
            rest, run.first - 1, run.first, run.last); -- MINVALUE must be less than MAXVALUE
        PERFORM nextval(rest);
    END IF;
    RETURN run.first;
END $$;
