package chaos

import "fmt"

const tenants = 2

// invoiceSchema numbers the invoices of each tenant in a BEFORE trigger, and audits them in an AFTER trigger. The
// invoices have no unique constraint, so that a duplicate reaches the checkers.
var invoiceSchema = []string{
	fmt.Sprintf("CREATE TABLE tenants AS SELECT generate_series(1, %d) AS tenant, 0 AS last", tenants),
	"CREATE SEQUENCE invoice_ids",
	"CREATE FUNCTION next_id() RETURNS bigint LANGUAGE sql AS $$ SELECT nextval('invoice_ids') * 10 $$",
	"CREATE TABLE invoices (id bigint DEFAULT next_id(), op bigint, tenant int, number int)",
	"CREATE TABLE audit (op bigint)",
	`CREATE FUNCTION number_invoice() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN
		UPDATE tenants SET last = last + 1 WHERE tenant = NEW.tenant RETURNING last INTO STRICT NEW.number;
		RETURN NEW;
	END $$`,
	"CREATE TRIGGER number_invoice BEFORE INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION number_invoice()",
	`CREATE FUNCTION audit_invoice() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO audit VALUES (NEW.op);
		RETURN NULL;
	END $$`,
	"CREATE TRIGGER audit_invoice AFTER INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION audit_invoice()",

	// The first attempt always chooses a slot that is taken, so each call rolls back the work of both triggers at
	// least once. The second handler retries after the errors that faults cause.
	"CREATE TABLE slots (slot int PRIMARY KEY); INSERT INTO slots VALUES (0)",
	`CREATE FUNCTION invoice_with_retry(op_id bigint, tenant_id int, OUT new_id bigint, OUT new_number int) LANGUAGE plpgsql AS $$
	DECLARE
		candidate int := (SELECT max(slot) FROM slots);
		failures int := 0;
	BEGIN
		LOOP
			BEGIN
				INSERT INTO invoices (op, tenant) VALUES (op_id, tenant_id) RETURNING id, number INTO new_id, new_number;
				INSERT INTO slots VALUES (candidate);
				RETURN;
			EXCEPTION
				WHEN unique_violation THEN
					candidate := (SELECT max(slot) + 1 FROM slots);
				WHEN OTHERS THEN
					failures := failures + 1;
					IF failures > 2 THEN RAISE; END IF;
			END;
		END LOOP;
	END $$`,
}

// Formats of the markers that checkGapless reads.
const (
	numberMarker = "number %d of tenant %d for op %d"
	lastMarker   = "last number %d of tenant %d"
)

// invoiceMarkers include a count, so that a transaction that wrote a row twice lacks the marker that it expects.
var invoiceMarkers = []string{
	"SELECT format('%s invoice for op %s', count(*), op) FROM invoices GROUP BY op",
	"SELECT format('%s audit row for op %s', count(*), op) FROM audit GROUP BY op",
	"SELECT format('number %s of tenant %s for op %s', number, tenant, op) FROM invoices",
	"SELECT format('last number %s of tenant %s', last, tenant) FROM tenants",
}

// planFunctions adds the clients that write rows through functions and triggers. The registers and objectKinds cover
// the DDL for functions and triggers.
func (r *round) planFunctions() {
	r.setup = append(r.setup, invoiceSchema...)
	r.markerQueries = append(r.markerQueries, invoiceMarkers...)
	for node := range nodes {
		r.background(node, func(c *client) { c.invoice(func(*txn) {}) })
		r.aim(node, func(c *client, ready func()) { c.invoice(func(t *txn) { t.awaitFaultImpatiently(ready) }) })
	}
}

// invoice inserts one invoice, directly or through the retry loop. It calls before once the session is connected.
func (c *client) invoice(before func(*txn)) {
	workload := "invoice"
	sql := "INSERT INTO invoices (op, tenant) VALUES (%d, %d) RETURNING id, number"
	if c.oneIn(2) {
		workload = "retried invoice"
		sql = "SELECT * FROM invoice_with_retry(%d, %d)"
	}

	t := c.start(workload)
	defer t.finish()

	tenant := 1 + c.rand.IntN(tenants)
	t.creates = []string{fill("1 invoice for op #", t.id), fill("1 audit row for op #", t.id)}
	before(t)

	inBlock := c.oneIn(2)
	insert := t.decide
	if inBlock {
		t.exec("BEGIN")
		insert = t.exec
	}
	if insert(fmt.Sprintf(sql, t.id, tenant)) {
		t.creates = append(t.creates, fmt.Sprintf(numberMarker, t.number(), tenant, t.id))
		t.values = []value{{"function in a default", integer(string(t.row[0]))}}
	}
	if inBlock && !c.oneIn(5) { // The other transactions roll back.
		t.decide("COMMIT")
	}
}
