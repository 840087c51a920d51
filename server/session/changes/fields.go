package changes

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/seqlabel"
)

// field is one property of an object.
type field struct {
	name, value string
	redacted    string // If the value has a password, the text that the log shows instead.
	privilege   bool   // A change to the field is logged as a privilege change.
}

func yesNo(name string, v bool) field   { return field{name: name, value: strconv.FormatBool(v)} }
func number(name string, v int64) field { return field{name: name, value: strconv.FormatInt(v, 10)} }
func (n names) acl(a acl.ACL) field     { return n.columnACL("acl", a) }

func (n names) owner(oid engine.OID) field {
	return field{name: "owner", value: n.role(oid), privilege: true}
}

func find(fields []field, name string) field {
	if i := slices.IndexFunc(fields, func(f field) bool { return f.name == name }); i >= 0 {
		return fields[i]
	}
	return field{}
}

// fieldNames returns the distinct field names in a and b.
func fieldNames(a, b []field) (list []string) {
	for _, f := range slices.Concat(a, b) {
		if !slices.Contains(list, f.name) {
			list = append(list, f.name)
		}
	}
	return list
}

func (n names) columnACL(name string, a acl.ACL) field {
	if a == nil {
		return field{name: name, value: "default", privilege: true}
	}

	items := make([]string, len(a))
	for i, item := range a {
		items[i] = item.Format(n.roleName)
	}

	return field{name: name, value: "{" + strings.Join(items, ",") + "}", privilege: true}
}

// quoted returns a field with arbitrary text. Its value keeps any password, so that a change of it is noticed.
func quoted(name, v string) field {
	f := field{name: name, value: strconv.Quote(v)}
	head := sqlstate.Clip(v) // The search cannot be canceled.

	if strings.HasSuffix(strings.TrimSuffix(name, ")"), "password") { // A setting such as app.db_password.
		f.redacted = `"***"`
	} else if shown := parser.HideInMessage(head); shown != head {
		f.redacted = strconv.Quote(shown)
	}

	return f
}

// fields returns the properties of an object that the audit log shows.
func (n names) fields(o engine.Object) []field {
	switch o := o.(type) {
	case *engine.Role:
		return roleFields(o)
	case *engine.Membership:
		fields := []field{yesNo("admin", o.Admin), {name: "grantor", value: n.role(o.Grantor)}}
		if o.Inherit != engine.InheritDefault || o.NoSet {
			fields = append(fields, yesNo("set", !o.NoSet))
		}
		if o.Inherit != engine.InheritDefault {
			fields = append(fields, yesNo("inherit", o.Inherit == engine.InheritTrue))
		}
		return fields
	case *engine.DefaultACL:
		return []field{n.acl(o.ACL)}
	case *engine.Setting:
		return settingFields(o)
	case *engine.DatabaseInfo:
		return []field{
			quoted("name", o.Name),
			n.owner(o.Owner),
			n.acl(o.ACL),
			yesNo("allow_connections", o.AllowConnections),
			number("connection_limit", int64(o.ConnectionLimit)),
			yesNo("is_template", o.IsTemplate),
		}
	case *engine.Type:
		return n.typeFields(o)
	case *engine.Function:
		return n.functionFields(o)
	case *engine.Schema:
		return []field{quoted("name", o.Name), n.owner(o.Owner), n.acl(o.ACL)}
	case *engine.Sequence:
		return n.sequenceFields(o)
	case *engine.Table:
		return n.tableFields(o)
	case *engine.Index:
		return []field{quoted("name", o.Name), yesNo("unique", o.Unique)}
	case *engine.Comment:
		return []field{quoted("text", o.Text)}
	case *engine.SecurityLabel:
		if x := o.Extension(); x != nil {
			return []field{quoted("version", x.Version), {name: "schema", value: n.schema(x.Schema)}, n.owner(x.Owner)}
		}
		if w := o.WorkerID(); w != nil { // The label contains the token.
			return []field{n.owner(w.Owner), yesNo("ended", w.Ended)}
		}
		return []field{quoted("label", o.Label)}
	}

	return nil
}

func roleFields(r *engine.Role) []field {
	fields := []field{quoted("name", r.Name)}
	for _, attribute := range []struct {
		name string
		has  bool
	}{
		{"superuser", r.Superuser}, {"inherit", r.Inherit}, {"createrole", r.CreateRole}, {"createdb", r.CreateDB},
		{"login", r.CanLogin}, {"replication", r.Replication}, {"bypassrls", r.BypassRLS},
	} {
		fields = append(fields, yesNo(attribute.name, attribute.has))
	}

	password := "none"
	if r.Password != "" {
		password = "set" // Never write the password verifier to the audit log.
	}

	return append(fields, number("connection_limit", int64(r.ConnectionLimit)),
		field{name: "password", value: password}, field{name: "valid_until", value: moment(r.ValidUntil)})
}

// passwordChanged reports whether a role's existing password was replaced by a different one.
func passwordChanged(was, is engine.Object) bool {
	before, ok := was.(*engine.Role)
	after, ok2 := is.(*engine.Role)
	return ok && ok2 && before.Password != "" && after.Password != "" && before.Password != after.Password
}

func moment(t engine.Time) string {
	switch t {
	case engine.NoTime:
		return "none"
	case engine.Infinity:
		return "infinity"
	case engine.MinusInfinity:
		return "-infinity"
	}

	epoch := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	return time.UnixMicro(epoch.UnixMicro() + t.Micros).UTC().Format(time.RFC3339Nano)
}

func settingFields(s *engine.Setting) (fields []field) {
	for _, p := range s.Config {
		fields = append(fields, quoted(p.Name, p.Value))
	}
	return fields
}

func (n names) sequenceFields(s *engine.Sequence) []field {
	p := &s.Params
	fields := []field{
		quoted("name", s.Name),
		{name: "schema", value: n.schema(s.Schema)},
		n.owner(s.Owner),
		n.acl(s.ACL),
		{name: "type", value: p.Type.String()},
		number("increment", p.Increment),
		number("minvalue", p.Min),
		number("maxvalue", p.Max),
		number("start", p.Start),
		number("cache", p.Cache),
		yesNo("cycle", p.Cycle),
		{name: "persistence", value: string(s.Persistence)},
		{name: "owned_by", value: n.column(s.OwnedBy)},
	}

	// The option "audit" is an object of its own, and a change to it is logged separately.
	for name, value := range seqlabel.Of(s, false).Logged {
		fields = append(fields, field{name: name, value: value})
	}

	return fields
}

func (n names) tableFields(t *engine.Table) []field {
	var columns, constraints []string
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped {
			columns = append(columns, c.Name)
		}
	}

	for i := range t.Constraints {
		constraints = append(constraints, t.Constraints[i].Name)
	}

	fields := []field{
		quoted("name", t.Name),
		{name: "schema", value: n.schema(t.Schema)},
		n.owner(t.Owner),
		n.acl(t.ACL),
		quoted("columns", strings.Join(columns, ", ")),
		quoted("constraints", strings.Join(constraints, ", ")),
		{name: "persistence", value: string(t.Persistence)},
	}
	for i := range t.Triggers {
		x := &t.Triggers[i]
		fields = append(fields, quoted("trigger("+strconv.Quote(x.Name)+")", n.trigger(x)))
	}

	if t.View != nil {
		fields = append(fields, quoted("query", t.View.Query))
		for _, name := range []string{"check_option", "security_barrier", "security_invoker"} {
			fields = append(fields, quoted(name, t.View.Option(name)))
		}
	}

	for i := range t.Columns {
		if c := &t.Columns[i]; c.ACL != nil && !c.Dropped {
			fields = append(fields, n.columnACL("acl("+c.Name+")", c.ACL))
		}
	}

	return fields
}

func (n names) typeFields(t *engine.Type) []field {
	list := []field{quoted("name", t.Name), {name: "schema", value: n.schema(t.Schema)}, n.owner(t.Owner), n.acl(t.ACL)}
	if d := t.Domain; d != nil {
		var checks []string
		for _, c := range d.Checks {
			checks = append(checks, c.Name)
		}
		return append(list, yesNo("not_null", d.NotNull), quoted("default", d.Default),
			quoted("constraints", strings.Join(checks, ",")))
	}

	labels := make([]string, len(t.Labels))
	for i := range t.Labels {
		labels[i] = t.Labels[i].Name
	}

	return append(list, quoted("labels", strings.Join(labels, ",")))
}

// functionFields returns the properties of a function. The body can be long and can contain secrets, so only its
// hash is logged.
func (n names) functionFields(f *engine.Function) []field {
	fields := []field{
		quoted("name", f.Name),
		{name: "schema", value: n.schema(f.Schema)},
		n.owner(f.Owner),
		n.acl(f.ACL),
		quoted("language", f.Language),
		{name: "volatility", value: string(f.Volatility)},
		yesNo("strict", f.Strict),
		{name: "security_definer", value: strconv.FormatBool(f.SecurityDefiner), privilege: true},
		yesNo("leakproof", f.Leakproof),
		{name: "body_sha256", value: fmt.Sprintf("%x", sha256.Sum256([]byte(f.Source())))},
	}
	for _, p := range f.Settings {
		fields = append(fields, quoted("set("+p.Name+")", p.Value))
	}

	return fields
}

// trigger describes the function, the type (pg_trigger.tgtype) and the state of a trigger.
func (n names) trigger(x *engine.Trigger) string {
	return fmt.Sprintf("%s type %d enabled %c",
		n.describeTarget(engine.ClassFunction, x.Function, 0), x.Type, x.Enabled)
}
