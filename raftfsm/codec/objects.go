package codec

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"seqd/engine"
	"seqd/engine/acl"
)

// This file describes the catalog objects other than sequences and relations.

// object describes a catalog object of any kind. TestEveryObjectIsEncoded fails if a kind is missing.
func (c *coder) object(o *engine.Object) {
	oneOf(c, variant(c, 6, o, c.sequence) || // first, because a snapshot can have millions
		variant(c, 1, o, c.role) ||
		variant(c, 2, o, c.membership) ||
		variant(c, 3, o, c.setting) ||
		variant(c, 4, o, c.database) ||
		variant(c, 5, o, c.schema) ||
		variant(c, 7, o, c.table) ||
		variant(c, 8, o, c.index) ||
		variant(c, 9, o, c.defaultACL) ||
		variant(c, 10, o, c.comment) ||
		variant(c, 11, o, c.securityLabel) ||
		variant(c, 12, o, c.definedType) || // since format 4
		variant(c, 13, o, c.function)) // since format 8
}

func (c *coder) objectKey(o *engine.Key) {
	unsigned(c, 1, &o.Class)
	unsigned(c, 2, &o.OID)
	unsigned(c, 3, &o.Second)
	signed(c, 4, &o.Sub)
	text(c, 5, &o.Provider)
}

// privileges describes a field that holds an access control list. An empty list is encoded too, because it differs
// from a nil list.
func privileges(c *coder, n protowire.Number, a *acl.ACL) {
	if c.number == n {
		*a = acl.ACL{}
	}
	messageIf(c, n, *a != nil, func() { list(c, 1, (*[]acl.Item)(a), c.aclItem) })
}

func (c *coder) aclItem(o *acl.Item) {
	unsigned(c, 1, &o.Grantee)
	unsigned(c, 2, &o.Grantor)
	unsigned(c, 3, &o.Granted)
	unsigned(c, 4, &o.Option)
}

func (c *coder) role(o *engine.Role) {
	unsigned(c, 1, &o.OID)
	text(c, 2, &o.Name)
	boolean(c, 3, &o.Superuser)
	boolean(c, 4, &o.CanLogin)
	unsigned(c, 5, &o.Version)
	boolean(c, 6, &o.Inherit)
	boolean(c, 7, &o.CreateRole)
	boolean(c, 8, &o.CreateDB)
	boolean(c, 9, &o.Replication)
	boolean(c, 10, &o.BypassRLS)
	signed(c, 11, &o.ConnectionLimit)
	text(c, 12, &o.Password)
	boolean(c, 13, &o.ValidUntil.Set)
	signed(c, 14, &o.ValidUntil.Micros)
}

func (c *coder) membership(o *engine.Membership) {
	unsigned(c, 1, &o.Role)
	unsigned(c, 2, &o.Member)
	unsigned(c, 3, &o.Grantor)
	boolean(c, 4, &o.Admin)
	unsigned(c, 5, &o.Version)
	unsigned(c, 6, &o.Inherit) // since format 6
	boolean(c, 7, &o.NoSet)    // since format 6

	if c.decoding && o.Inherit > engine.InheritFalse {
		c.fail(fmt.Errorf("role membership has an unknown value (%d) for the INHERIT option", o.Inherit))
	}
}

func (c *coder) setting(o *engine.Setting) {
	unsigned(c, 1, &o.Database)
	unsigned(c, 2, &o.Role)
	list(c, 3, &o.Config, c.parameter)
	unsigned(c, 4, &o.Version)
}

func (c *coder) parameter(o *engine.Parameter) {
	text(c, 1, &o.Name)
	text(c, 2, &o.Value)
}

func (c *coder) database(o *engine.DatabaseInfo) {
	unsigned(c, 1, &o.OID)
	text(c, 2, &o.Name)
	unsigned(c, 3, &o.Owner)
	privileges(c, 4, &o.ACL)
	boolean(c, 5, &o.AllowConnections)
	signed(c, 6, &o.ConnectionLimit)
	boolean(c, 7, &o.IsTemplate)
	unsigned(c, 8, &o.Version)
	text(c, 9, &o.Collate) // since format 6
	text(c, 10, &o.Ctype)  // since format 6
}

// schema describes a schema. Field 1 is reserved, because version 2 snapshots use it for the database OID.
func (c *coder) schema(o *engine.Schema) {
	unsigned(c, 2, &o.OID)
	text(c, 3, &o.Name)
	unsigned(c, 4, &o.Owner)
	unsigned(c, 5, &o.Version)
	privileges(c, 6, &o.ACL)
}

func (c *coder) defaultACL(o *engine.DefaultACL) {
	unsigned(c, 1, &o.OID)
	unsigned(c, 2, &o.Role)
	unsigned(c, 3, &o.Schema)
	unsigned(c, 4, &o.Kind)
	privileges(c, 5, &o.ACL)
	unsigned(c, 6, &o.Version)
}

func (c *coder) comment(o *engine.Comment) {
	unsigned(c, 1, &o.Class)
	unsigned(c, 2, &o.OID)
	signed(c, 3, &o.Column)
	text(c, 4, &o.Text)
	unsigned(c, 5, &o.Version)
}

func (c *coder) securityLabel(o *engine.SecurityLabel) {
	unsigned(c, 1, &o.Class)
	unsigned(c, 2, &o.OID)
	signed(c, 3, &o.Column)
	text(c, 4, &o.Provider)
	text(c, 5, &o.Label)
	unsigned(c, 6, &o.Version)
}

func (c *coder) definedType(o *engine.Type) {
	unsigned(c, 1, &o.OID)
	unsigned(c, 2, &o.Schema)
	text(c, 3, &o.Name)
	unsigned(c, 4, &o.Owner)
	privileges(c, 5, &o.ACL)
	list(c, 6, &o.Labels, c.enumLabel)
	optional(c, 7, &o.Domain, c.domain)
	unsigned(c, 8, &o.Version)
}

func (c *coder) enumLabel(o *engine.Label) {
	unsigned(c, 1, &o.OID)
	float(c, 2, &o.Sort)
	text(c, 3, &o.Name)
}

func (c *coder) domain(o *engine.Domain) {
	unsigned(c, 1, &o.Type)
	signed(c, 2, &o.Typmod)
	signed(c, 3, &o.Dims)
	unsigned(c, 4, &o.Over)
	unsigned(c, 5, &o.Collation)
	boolean(c, 6, &o.NotNull)
	text(c, 7, &o.Default)
	list(c, 8, &o.Checks, c.constraint)
}

func (c *coder) function(o *engine.Function) {
	unsigned(c, 1, &o.OID)
	unsigned(c, 2, &o.Schema)
	text(c, 3, &o.Name)
	unsigned(c, 4, &o.Owner)
	privileges(c, 5, &o.ACL)
	unsigned(c, 6, &o.Version)
	text(c, 7, &o.Language)
	text(c, 8, &o.Body)
	text(c, 9, &o.Binary)
	boolean(c, 10, &o.Procedure)
	unsigned(c, 11, &o.Volatility)
	unsigned(c, 12, &o.Parallel)
	boolean(c, 13, &o.Strict)
	boolean(c, 14, &o.SecurityDefiner)
	boolean(c, 15, &o.Leakproof)
	float(c, 16, &o.Cost)
	float(c, 17, &o.Rows)
	list(c, 18, &o.Settings, c.parameter)
	list(c, 19, &o.Params, c.functionParam)
	unsigned(c, 20, &o.Result)
	boolean(c, 21, &o.ReturnsSet)
	optional(c, 22, &o.Standard, c.view)
}

func (c *coder) functionParam(o *engine.FunctionParam) {
	text(c, 1, &o.Name)
	unsigned(c, 2, &o.Type)
	unsigned(c, 3, &o.Mode)
	text(c, 4, &o.Default)
}
