-- The PostgreSQL version of seqd's extension seqd_keys: counters per key and idempotent requests.
-- docs/keys.md in seqd's manual describes the extension, and README.md how this version differs.

\echo Use "CREATE EXTENSION seqd_keys" to load this file. \quit

-- The functions run as the superuser who created the extension. They resolve unqualified names only in pg_catalog.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE TABLE @extschema@.sequence_keys (
    sequence regclass,
    key text,
    last_value bigint NOT NULL,
    PRIMARY KEY (sequence, key)
);

-- The foreign key also makes pg_restore load the keys before the requests.
CREATE TABLE @extschema@.sequence_requests (
    sequence regclass,
    key text,
    request text,
    value bigint NOT NULL,
    PRIMARY KEY (sequence, key, request),
    FOREIGN KEY (sequence, key) REFERENCES @extschema@.sequence_keys ON DELETE CASCADE
);

SELECT pg_extension_config_dump('@extschema@.sequence_keys', 'WHERE sequence IN (SELECT seqrelid FROM pg_catalog.pg_sequence)');
SELECT pg_extension_config_dump('@extschema@.sequence_requests', 'WHERE sequence IN (SELECT seqrelid FROM pg_catalog.pg_sequence)');

-- The privileges on a sequence decide who can access its rows. Policies hide the rows from roles without SELECT on
-- the sequence. Triggers reject changes by roles without UPDATE on it. No policy allows an UPDATE statement.
GRANT SELECT, INSERT, DELETE ON @extschema@.sequence_keys, @extschema@.sequence_requests TO PUBLIC;
ALTER TABLE @extschema@.sequence_keys ENABLE ROW LEVEL SECURITY;
ALTER TABLE @extschema@.sequence_requests ENABLE ROW LEVEL SECURITY;
CREATE POLICY read ON @extschema@.sequence_keys FOR SELECT USING (has_sequence_privilege(sequence, 'SELECT'));
CREATE POLICY read ON @extschema@.sequence_requests FOR SELECT USING (has_sequence_privilege(sequence, 'SELECT'));
CREATE POLICY remove ON @extschema@.sequence_keys FOR DELETE USING (has_sequence_privilege(sequence, 'SELECT'));
CREATE POLICY remove ON @extschema@.sequence_requests FOR DELETE USING (has_sequence_privilege(sequence, 'SELECT'));
CREATE POLICY load ON @extschema@.sequence_keys FOR INSERT WITH CHECK (true);
CREATE POLICY load ON @extschema@.sequence_requests FOR INSERT WITH CHECK (true);

-- seqd_keys_open locks a sequence that can have keys, and returns its definition. An allocation needs the privileges
-- of nextval. They are checked for the role that SET ROLE chose, because current_user is the extension's owner here.
CREATE FUNCTION @extschema@.seqd_keys_open(sequence regclass, allocating boolean) RETURNS pg_sequence
LANGUAGE plpgsql AS $$
DECLARE
    caller name := coalesce(nullif(current_setting('role'), 'none'), session_user);
    relation record;
    definition pg_sequence;
BEGIN
    SELECT relname, relkind, relpersistence INTO relation FROM pg_class WHERE oid = sequence;
    IF NOT FOUND THEN
        RAISE internal_error USING MESSAGE = format('could not open relation with OID %s', sequence::oid);
    ELSIF relation.relkind <> 'S' THEN
        RAISE wrong_object_type USING MESSAGE = format('"%s" is not a sequence', relation.relname);
    ELSIF allocating AND NOT has_sequence_privilege(caller, sequence::oid, 'USAGE, UPDATE') THEN
        RAISE insufficient_privilege USING MESSAGE = format('permission denied for sequence %s', relation.relname);
    ELSIF relation.relpersistence = 't' THEN
        RAISE object_not_in_prerequisite_state USING HINT = 'Use a permanent sequence.',
            MESSAGE = format('temporary sequence "%s" cannot have keys', relation.relname);
    ELSIF current_setting('transaction_read_only')::boolean THEN
        RAISE read_only_sql_transaction USING MESSAGE = 'cannot execute nextval() in a read-only transaction';
    END IF;
    -- This call takes the lock of nextval, so DROP SEQUENCE waits for the transaction and then sees its keys.
    PERFORM pg_sequence_last_value(sequence);
    -- While a transaction loads keys, no other transaction can create a key of the same sequence.
    IF allocating THEN
        PERFORM pg_advisory_xact_lock_shared('@extschema@.sequence_keys'::regclass::oid::integer, sequence::oid::integer);
    ELSE
        PERFORM pg_advisory_xact_lock('@extschema@.sequence_keys'::regclass::oid::integer, sequence::oid::integer);
    END IF;
    SELECT * INTO definition FROM pg_sequence WHERE seqrelid = sequence;
    RETURN definition;
END $$;

CREATE FUNCTION @extschema@.seqd_keys_check_length(what text, value text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    length integer := octet_length(convert_to(value, 'UTF8'));
BEGIN
    IF length > 255 THEN
        RAISE program_limit_exceeded USING HINT = format('Use a shorter %s, or a hash of it.', what),
            MESSAGE = format('%s is too long: %s bytes, the limit is 255', what, length);
    END IF;
END $$;

-- seqd_keys_advance allocates the next value of a key, and locks the key's row. If request is not NULL, it returns
-- the value that is stored for that request, or else stores the new value.
CREATE FUNCTION @extschema@.seqd_keys_advance(s pg_sequence, k text, r text) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    last bigint;
    result numeric; -- The sum can exceed the range of bigint.
    exhausted text;
BEGIN
    PERFORM @extschema@.seqd_keys_check_length('key'::text, k), @extschema@.seqd_keys_check_length('request ID'::text, r);
    IF r = '' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'request ID must not be empty',
            HINT = 'Pass a different request ID for each value that you need, or omit the argument.';
    END IF;
    LOOP
        SELECT last_value INTO last FROM @extschema@.sequence_keys WHERE sequence = s.seqrelid AND key = k FOR NO KEY UPDATE;
        EXIT WHEN FOUND;
        INSERT INTO @extschema@.sequence_keys VALUES (s.seqrelid, k, s.seqstart) ON CONFLICT DO NOTHING RETURNING last_value INTO result;
        EXIT WHEN FOUND;
    END LOOP;
    IF result IS NULL THEN
        IF r IS NOT NULL THEN
            SELECT value INTO result FROM @extschema@.sequence_requests WHERE sequence = s.seqrelid AND key = k AND request = r;
            IF FOUND THEN
                RETURN result;
            END IF;
        END IF;
        result := last::numeric + s.seqincrement;
        IF result NOT BETWEEN s.seqmin AND s.seqmax THEN
            IF NOT s.seqcycle THEN
                exhausted := format('nextval: reached %s value of sequence "%s" (%s) for key "%s"',
                    CASE WHEN s.seqincrement > 0 THEN 'maximum' ELSE 'minimum' END, (SELECT relname FROM pg_class WHERE oid = s.seqrelid),
                    CASE WHEN s.seqincrement > 0 THEN s.seqmax ELSE s.seqmin END, k);
                IF last BETWEEN s.seqmin AND s.seqmax THEN
                    RAISE sequence_generator_limit_exceeded USING MESSAGE = exhausted;
                END IF;
                IF (last < s.seqmin) = (s.seqincrement > 0) THEN
                    exhausted := format('nextval: key "%s" is %s value of sequence "%s" (%s)', k,
                        CASE WHEN s.seqincrement > 0 THEN 'below the minimum' ELSE 'above the maximum' END,
                        (SELECT relname FROM pg_class WHERE oid = s.seqrelid), CASE WHEN s.seqincrement > 0 THEN s.seqmin ELSE s.seqmax END);
                END IF;
                RAISE sequence_generator_limit_exceeded USING MESSAGE = exhausted,
                    DETAIL = format('The last value of the key (%s) is outside the bounds of the sequence (%s..%s).', last, s.seqmin, s.seqmax),
                    HINT = 'Change the bounds with ALTER SEQUENCE, or move or delete the key in sequence_keys.';
            END IF;
            result := CASE WHEN s.seqincrement > 0 THEN s.seqmin ELSE s.seqmax END;
        END IF;
        UPDATE @extschema@.sequence_keys SET last_value = result WHERE sequence = s.seqrelid AND key = k;
    END IF;
    IF r IS NOT NULL THEN
        INSERT INTO @extschema@.sequence_requests VALUES (s.seqrelid, k, r, result);
    END IF;
    RETURN result;
END $$;

-- The setting seqd_keys.internal turns off the triggers that translate the statements of users. It does not affect
-- the checks of privileges, so a user gains nothing by setting it.

CREATE FUNCTION @extschema@.nextval(sequence regclass, key text) RETURNS bigint
LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET seqd_keys.internal = on AS $$
BEGIN
    RETURN @extschema@.seqd_keys_advance(@extschema@.seqd_keys_open(sequence, true), key, NULL::text);
END $$;

CREATE FUNCTION @extschema@.nextval(sequence regclass, key text, request text) RETURNS bigint
LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET seqd_keys.internal = on AS $$
BEGIN
    RETURN @extschema@.seqd_keys_advance(@extschema@.seqd_keys_open(sequence, true), key, request);
END $$;

-- seqd_keys_advance_all locks the keys in sorted order, so that two calls cannot deadlock.
CREATE FUNCTION @extschema@.seqd_keys_advance_all(s pg_sequence, keys text[]) RETURNS bigint[]
LANGUAGE plpgsql AS $$
DECLARE
    result bigint[];
    element record;
BEGIN
    IF cardinality(keys) > 4096 THEN
        RAISE program_limit_exceeded USING HINT = 'Split the array into several calls.',
            MESSAGE = format('too many keys in one call: %s, the limit is 4096', cardinality(keys));
    END IF;
    result := array_fill(NULL::bigint, ARRAY[cardinality(keys)]);
    FOR element IN SELECT * FROM unnest(keys) WITH ORDINALITY AS u (key, position) WHERE key IS NOT NULL ORDER BY key COLLATE "C", position LOOP
        result[element.position] := @extschema@.seqd_keys_advance(s, element.key, NULL::text);
    END LOOP;
    RETURN result;
END $$;

CREATE FUNCTION @extschema@.nextvals(sequence regclass, keys text[]) RETURNS bigint[]
LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET seqd_keys.internal = on AS $$
BEGIN
    RETURN @extschema@.seqd_keys_advance_all(@extschema@.seqd_keys_open(sequence, true), keys);
END $$;

-- seqd_keys_move moves an existing key forward to a value. It returns false if the key does not exist.
CREATE FUNCTION @extschema@.seqd_keys_move(s pg_sequence, k text, target bigint) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    last bigint;
BEGIN
    PERFORM @extschema@.seqd_keys_check_length('key'::text, k);
    SELECT last_value INTO last FROM @extschema@.sequence_keys WHERE sequence = s.seqrelid AND key = k FOR NO KEY UPDATE;
    IF target <> last AND (target > last) = (s.seqincrement > 0) THEN
        UPDATE @extschema@.sequence_keys SET last_value = target WHERE sequence = s.seqrelid AND key = k;
    END IF;
    RETURN last IS NOT NULL;
END $$;

CREATE FUNCTION @extschema@.seqd_keys_load_key() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET seqd_keys.internal = on AS $$
BEGIN
    -- A dump of seqd uses such a key to announce a state that this extension does not have.
    IF NEW.key ~ '^seqd_keys: (.* )?(keys=suspended|offset=)' THEN
        RAISE WARNING 'the keys of sequence % can repeat values, because they are suspended or have an offset in seqd', NEW.sequence
            USING HINT = 'Insert the highest value in use of each key into sequence_keys.';
    END IF;
    IF @extschema@.seqd_keys_move(@extschema@.seqd_keys_open(NEW.sequence, false), NEW.key, NEW.last_value) THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END $$;

CREATE FUNCTION @extschema@.seqd_keys_load_request() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET seqd_keys.internal = on AS $$
DECLARE
    s pg_sequence := @extschema@.seqd_keys_open(NEW.sequence, false);
BEGIN
    IF s.seqcycle THEN -- An existing key does not move, because the request may be from an earlier cycle.
        PERFORM @extschema@.seqd_keys_check_length('key'::text, NEW.key);
        INSERT INTO @extschema@.sequence_keys VALUES (NEW.sequence, NEW.key, NEW.value) ON CONFLICT DO NOTHING;
    ELSIF NOT @extschema@.seqd_keys_move(s, NEW.key, NEW.value) THEN
        INSERT INTO @extschema@.sequence_keys VALUES (NEW.sequence, NEW.key, NEW.value);
    END IF;
    PERFORM @extschema@.seqd_keys_check_length('request ID'::text, NEW.request);
    PERFORM FROM @extschema@.sequence_requests
    WHERE sequence = NEW.sequence AND key = NEW.key AND request = NEW.request AND value = NEW.value;
    IF FOUND THEN
        RETURN NULL;
    END IF;
    RETURN NEW;
END $$;

CREATE FUNCTION @extschema@.seqd_keys_reject() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_LEVEL = 'ROW' THEN
        RAISE insufficient_privilege USING MESSAGE = format('permission denied for sequence %s',
            (SELECT relname FROM pg_class WHERE oid = coalesce(NEW.sequence, OLD.sequence)));
    END IF;
    RAISE feature_not_supported USING MESSAGE = format('table "%s" does not support %s', TG_TABLE_NAME, TG_OP),
        HINT = 'Use INSERT to move a key forward, and DELETE to remove it.';
END $$;

-- Triggers fire in the order of their names. The conditions are evaluated as the user who runs the statement.
DO $$
DECLARE
    name text;
BEGIN
    FOREACH name IN ARRAY ARRAY['key', 'request'] LOOP
        EXECUTE format($triggers$
            CREATE TRIGGER check_delete BEFORE DELETE ON %1$s FOR EACH ROW
                WHEN (NOT has_sequence_privilege(OLD.sequence, 'UPDATE')) EXECUTE FUNCTION %2$s_reject();
            CREATE TRIGGER check_insert BEFORE INSERT ON %1$s FOR EACH ROW
                WHEN (NOT has_sequence_privilege(NEW.sequence, 'UPDATE')) EXECUTE FUNCTION %2$s_reject();
            CREATE TRIGGER load BEFORE INSERT ON %1$s FOR EACH ROW WHEN (NEW IS NOT NULL AND %4$s) EXECUTE FUNCTION %2$s_load_%3$s();
            CREATE TRIGGER reject_update BEFORE UPDATE ON %1$s WHEN (%4$s) EXECUTE FUNCTION %2$s_reject();
            CREATE TRIGGER reject_truncate BEFORE TRUNCATE ON %1$s EXECUTE FUNCTION %2$s_reject();
            $triggers$, '@extschema@.sequence_' || name || 's', '@extschema@.seqd_keys', name,
            $condition$current_setting('seqd_keys.internal', true) IS DISTINCT FROM 'on'$condition$);
    END LOOP;
END $$;

CREATE FUNCTION @extschema@.seqd_keys_drop() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    dropped oid;
BEGIN
    FOR dropped IN SELECT objid FROM pg_event_trigger_dropped_objects() WHERE object_type = 'sequence' AND NOT is_temporary LOOP
        DELETE FROM @extschema@.sequence_keys WHERE sequence = dropped;
    END LOOP;
END $$;

CREATE EVENT TRIGGER seqd_keys_drop ON sql_drop EXECUTE FUNCTION @extschema@.seqd_keys_drop();

-- seqd_keys_protect rejects two changes that would make the functions above run a user's code as a superuser:
-- renaming the schema that they refer to by name, and adding a trigger (GRANT ALL ON ALL TABLES permits that).
CREATE FUNCTION @extschema@.seqd_keys_protect() RETURNS event_trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    extension pg_extension;
BEGIN
    SELECT * INTO extension FROM pg_extension WHERE extname = 'seqd_keys';
    IF extension.extnamespace IS DISTINCT FROM to_regnamespace('@extschema@') THEN
        RAISE feature_not_supported USING MESSAGE = 'cannot rename the schema that contains extension "seqd_keys"';
    END IF;
    PERFORM FROM pg_trigger WHERE tgrelid = ANY (extension.extconfig) AND NOT tgisinternal AND NOT EXISTS (
        SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = tgfoid AND refobjid = extension.oid AND deptype = 'e');
    IF FOUND THEN
        RAISE feature_not_supported USING MESSAGE = 'cannot add a trigger to a table of extension "seqd_keys"';
    END IF;
END $$;

CREATE EVENT TRIGGER seqd_keys_protect ON ddl_command_end EXECUTE FUNCTION @extschema@.seqd_keys_protect();

REVOKE ALL ON FUNCTION @extschema@.seqd_keys_open(regclass, boolean), @extschema@.seqd_keys_check_length(text, text),
    @extschema@.seqd_keys_advance(pg_sequence, text, text), @extschema@.seqd_keys_advance_all(pg_sequence, text[]),
    @extschema@.seqd_keys_move(pg_sequence, text, bigint), @extschema@.seqd_keys_load_key(), @extschema@.seqd_keys_load_request(),
    @extschema@.seqd_keys_reject(), @extschema@.seqd_keys_drop(), @extschema@.seqd_keys_protect() FROM PUBLIC;
