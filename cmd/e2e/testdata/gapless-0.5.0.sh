# The repair of gapless numbers in the manual of release 0.5.0, which must keep working.
of="WHERE sequence = 'invoices'::regclass"
psql "$IDS" -c "COPY (SELECT key, request, value FROM sequence_requests $of) TO STDOUT" >requests.tsv &&
psql "$IDS" -c "COPY (SELECT key, last_value FROM sequence_keys $of) TO STDOUT" >keys.tsv &&
psql "$SHOP" -v ON_ERROR_STOP=1 -v start=1000 --single-transaction -f - <<'EOF'
CREATE TEMP TABLE requests (number_key text, id text, value bigint);
CREATE TEMP TABLE keys (number_key text, last_value bigint);
\copy requests FROM requests.tsv
\copy keys FROM keys.tsv

UPDATE documents d SET number = r.value FROM requests r
WHERE d.number IS NULL AND d.number_key = r.number_key AND d.id::text = r.id;

WITH missing AS (
    SELECT number_key, generate_series(coalesce(max(last_value) + 1, :start), max(number)) AS number
    FROM documents LEFT JOIN keys USING (number_key) GROUP BY number_key
    EXCEPT SELECT number_key, number FROM documents)
UPDATE documents d SET number = m.number
FROM (SELECT *, row_number() OVER (PARTITION BY number_key ORDER BY number) AS n FROM missing) m
JOIN (SELECT id, number_key, row_number() OVER (PARTITION BY number_key ORDER BY id) AS n
      FROM documents WHERE number IS NULL) waiting USING (number_key, n)
WHERE d.id = waiting.id;
EOF
psql "$SHOP" -c "COPY (SELECT 'invoices', number_key, max(number) FROM documents
    WHERE number IS NOT NULL GROUP BY number_key) TO STDOUT" | psql "$IDS" -c 'COPY sequence_keys FROM STDIN'
psql "$SHOP" -c "COPY (SELECT 'invoices', number_key, id, number FROM documents
    WHERE number IS NOT NULL) TO STDOUT" | psql "$IDS" -c 'COPY sequence_requests FROM STDIN'
psql "$IDS" -c "SELECT seqd.resume(sequence) FROM seqd.suspended_sequences WHERE missing = 'keys'"
