package interleave

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/seqlabel"
)

// commit compares the catalog with the writes of a transaction that has committed, or has none. All other properties
// must be unchanged.
func (r *run) commit(t *transaction) {
	seen := r.observe()
	now := r.tick()
	for _, o := range append([]*object{r.database}, r.objects...) {
		actual := seen[o.id]
		if o.owner != nil { // Other sessions cannot see a temporary sequence.
			actual = map[string]string{"exists": t.likely(o, "exists"), "name": t.likely(o, "name")}
		}
		if maps.Equal(o.committed, actual) &&
			!slices.ContainsFunc(t.log, func(e entry) bool { return e.object == o && e.write != nil }) {
			continue
		}

		r.compare(t, o, actual)
		if o.committed["missing"] != actual["missing"] || o.committed["values"] != actual["values"] {
			clear(o.failures)
		}

		for _, property := range propertiesOf(o.committed, actual) {
			if o.committed[property] != actual[property] {
				o.changed[property] = now
				o.replaced[[2]string{property, o.committed[property]}] = now
			}
		}

		o.committed = actual
		if actual["secret"] != "" && !slices.Contains(o.secrets, actual["secret"]) {
			o.secrets = append(o.secrets, actual["secret"])
		}
	}

	t.finish(now)
}

// finish makes the facts of a committed transaction visible to all sessions.
func (t *transaction) finish(now int) {
	for _, e := range t.log {
		if e.fact != nil && e.fact.end == never {
			e.fact.end = now
		} else if e.commit != nil {
			e.commit()
		}
	}

	*t = transaction{}
}

func propertiesOf(a, b map[string]string) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *run) compare(t *transaction, o *object, actual map[string]string) {
	properties := []string{"exists"}
	if actual["exists"] != "" && o.owner == nil {
		properties = propertiesOf(o.committed, actual)
		for _, e := range t.log {
			if e.write != nil && e.object == o && !slices.Contains(properties, e.write.property) {
				properties = append(properties, e.write.property)
			}
		}
	}

	for _, property := range properties {
		want := t.possible(o, property)
		got := actual[property]
		if property == "missing" && got != "" { // A failed load can suspend any sequence, which is safe.
			continue
		}

		if !slices.Contains(want, got) && !slices.Contains(want, anything) {
			rule := "lost change"
			if property == "missing" {
				rule = "lost suspension"
			}
			r.violate(o, rule, "at %d, %s is %q, want one of %q", r.now, property, got, want)
		}
	}
}

// observe returns the committed properties of all sequences, by ID. It reads the state of the node that has applied the
// most entries, because queries on the system catalogs would take half of the test's time.
func (r *run) observe() map[string]map[string]string {
	n := slices.MaxFunc(r.members, func(a, b *member) int {
		return cmp.Compare(a.node.Applied(), b.node.Applied())
	}).node
	catalog := n.Catalog()
	db, _ := catalog.Database("postgres")
	seen := map[string]map[string]string{r.database.id: {"exists": "yes"}}
	if db.HasKeysExtension() {
		seen[r.database.id]["extension"] = "yes"
	}

	for seq := range db.Sequences {
		p := describe(catalog, db, seq)
		keys := n.Counters(engine.SequenceID{Database: db.OID, Sequence: seq.OID})
		if cause := catalog.Missing(db, seq, keys).Cause(); cause != "" {
			p["missing"] = cause.Missing()
			if cause == engine.LostAllocations && db.HasKeysExtension() {
				r.succeeded["suspension after a failed load"]++
			}
		}

		id, _, _ := strings.Cut(seq.Name, "_")
		seen[id] = p
	}

	return seen
}

func describe(catalog *engine.Catalog, db *engine.Database, seq *engine.Sequence) map[string]string {
	x := seq.Params
	p := map[string]string{
		"exists":      "yes",
		"name":        seq.Name,
		"persistence": string(seq.Persistence),
		"type":        x.Type.String(),
		"cycle":       fmt.Sprint(x.Cycle),
		"start":       fmt.Sprint(x.Start),
		"increment":   fmt.Sprint(x.Increment),
		"min":         fmt.Sprint(x.Min),
		"max":         fmt.Sprint(x.Max),
		"cache":       fmt.Sprint(x.Cache),
	}

	p["comment"], _ = db.Comment(engine.ClassRelation, seq.OID, 0)
	if schema, ok := db.SchemaByOID(seq.Schema); ok {
		p["schema"] = schema.Name
	}
	if owner, ok := catalog.RoleByOID(seq.Owner); ok {
		p["owner"] = owner.Name
	}
	if table, ok := db.TableByOID(seq.OwnedBy.Table); ok {
		p["owned by"] = table.Name
	}

	for word := range strings.FieldsSeq(seqlabel.Of(seq, db.Audited(seq.OID)).Text(true)) {
		option, value, _ := strings.Cut(word, "=")
		p[option] = value
	}

	for _, item := range seq.ACL {
		role, ok := catalog.RoleByOID(item.Grantee)
		for name, privilege := range map[string]acl.Privileges{
			"USAGE": acl.Usage, "SELECT": acl.Select, "UPDATE": acl.Update,
		} {
			if ok && slices.Contains(grantees, role.Name) && item.Granted&privilege != 0 {
				p[privilegeOf(name, role.Name)] = "yes"
			}
		}
	}

	return p
}

func privilegeOf(name, role string) string { return "privilege " + name + " of " + role }
