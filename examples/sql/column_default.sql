-- Lets a column default in PostgreSQL request its IDs from seqd. See "Calling seqd from a column default" in
-- docs/postgresql-tools.md. Replace the hosts and the password, and run this once in each database, as a superuser.
CREATE SCHEMA ids;
CREATE EXTENSION dblink SCHEMA ids;
CREATE SERVER seqd FOREIGN DATA WRAPPER dblink_fdw
    OPTIONS (host 'ids1,ids2,ids3', port '5433', dbname 'ids', target_session_attrs 'read-write',
             connect_timeout '2', tcp_user_timeout '5000');
CREATE USER MAPPING FOR CURRENT_USER SERVER seqd OPTIONS (user 'app', password 'a long one');

-- Runs a query in seqd. The session keeps the connection open, and replaces it without a notice after any error.
CREATE FUNCTION ids.take(query text, OUT first bigint, OUT last bigint)
LANGUAGE plpgsql SET client_min_messages = warning AS $$
DECLARE
    sent timestamptz;
BEGIN
    FOR try IN 1..3 LOOP
        BEGIN
            IF try > 1 THEN -- there is no connection yet, or it has failed: connect to a working node
                IF 'ids' = ANY (ids.dblink_get_connections()) THEN
                    PERFORM ids.dblink_disconnect('ids');
                END IF;
                PERFORM ids.dblink_connect('ids', 'seqd');
            END IF;
            -- A plain dblink() call would wait forever for a frozen node, and ignore statement_timeout.
            sent := clock_timestamp();
            IF ids.dblink_send_query('ids', query) = 0 THEN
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

-- Returns the next ID. If block > 1, the session caches that many IDs in a temporary sequence. It does not cache
-- values that are not consecutive, or that encode a time, which would become stale.
CREATE FUNCTION ids.next(sequence text, block int DEFAULT 1) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = ids, pg_temp AS $$
DECLARE
    rest text := 'pg_temp.ids_' || md5(sequence);
    query text := 'SELECT nextval(%1$L), NULL';
    run record;
BEGIN
    IF block > 1 THEN
        BEGIN
            RETURN nextval(rest);
        EXCEPTION
            WHEN undefined_table OR invalid_schema_name OR sequence_generator_limit_exceeded THEN
                NULL; -- there is no block yet, or it is used up
        END;
        query := $q$SELECT coalesce(first, nextval(%1$L)), last FROM seqd.nextval_range((
            SELECT seqrelid FROM pg_sequence WHERE seqrelid = %1$L::regclass AND seqincrement = 1 AND NOT EXISTS (
                SELECT FROM pg_seclabel WHERE objoid = seqrelid AND label ~ 'values=(time|shuffled)')), %2$s)$q$;
    END IF;
    run := take(format(query, sequence, block));
    IF run.last > run.first THEN
        IF to_regclass(rest) IS NULL THEN
            EXECUTE 'CREATE SEQUENCE ' || rest;
        END IF;
        EXECUTE format('ALTER SEQUENCE %s MINVALUE %s MAXVALUE %s START %s RESTART',
            rest, run.first, run.last, run.first + 1);
    END IF;
    RETURN run.first;
END $$;
