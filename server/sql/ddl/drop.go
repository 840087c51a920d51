package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// drop executes DROP SEQUENCE, TABLE, INDEX, VIEW and SCHEMA. It looks up all names before it drops anything.
func (s *executor) drop(d *parser.DropStmt) (string, error) {
	tag := "DROP " + strings.ToUpper(string(d.Object))
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	if d.Concurrently {
		if err := s.dropsConcurrently(d); err != nil {
			return "", err
		}
	}

	if d.Object == parser.ObjectSchema {
		return tag, s.dropSchemas(d)
	}

	var roots []engine.Ref
	for _, name := range d.Names {
		found, err := s.FindRelation(name, true)
		if err != nil {
			return "", err
		}

		if found == nil {
			if err := s.missing(d, name); err != nil {
				return "", err
			}
			continue
		}

		if namespace.KindName(found.Kind()) != string(d.Object) {
			return "", wrongType(found, d.Object)
		}
		if err := s.mayDropRelation(found); err != nil {
			return "", err
		}

		if again, err := s.lockFound(found, engine.AccessExclusive); err != nil {
			return "", err
		} else if again {
			return s.drop(d)
		}

		if seq, ok := found.(*engine.Sequence); ok {
			_, _, again, err := s.lockFoundSequence(name, seq, engine.AccessExclusive)
			if again {
				return s.drop(d)
			}

			if sqlstate.CodeOf(err) == sqlstate.UndefinedTable { // dropped while we waited
				if err = s.missing(d, name); err == nil {
					continue
				}
			}

			if err != nil {
				return "", err
			}
		}

		if r := engine.TableRef(found.Key().OID, 0); !slices.Contains(roots, r) {
			roots = append(roots, r)
		}
	}

	err := s.dropAll(roots, d.Behavior)
	if s.rootDropped(roots, err) {
		return s.drop(d)
	}

	return tag, err
}

// dropsConcurrently rejects the uses of DROP INDEX CONCURRENTLY that PostgreSQL rejects. Otherwise, CONCURRENTLY has no
// effect in seqd.
func (s *executor) dropsConcurrently(d *parser.DropStmt) error {
	const what = "DROP INDEX CONCURRENTLY"
	switch {
	case len(d.Names) > 1:
		return sqlstate.New(sqlstate.FeatureNotSupported, what+" does not support dropping multiple objects")
	case d.Behavior == parser.Cascade:
		return sqlstate.New(sqlstate.FeatureNotSupported, what+" does not support CASCADE")
	}

	return s.CheckNotInBlock(what)
}

// dropSchemas executes DROP SCHEMA.
func (s *executor) dropSchemas(d *parser.DropStmt) error {
	var roots []engine.Ref
	for _, name := range d.Names {
		schema, err := s.schemaToChange(name.Name)
		switch {
		case err != nil && d.IfExists && sqlstate.CodeOf(err) == sqlstate.InvalidSchemaName:
			s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
				"schema \"%s\" does not exist, skipping", name.Name))
			continue
		case err != nil:
			return err
		}

		if err := s.mustOwn(schema.Owner, "schema", schema.Name); err != nil {
			return err
		}
		if schema.OID < engine.FirstNormalObjectID && schema.OID != engine.PublicNamespace &&
			schema.OID != engine.InformationSchema {
			return sqlstate.Errorf(sqlstate.DependentObjectsStillExist,
				"cannot drop schema %s because it is required by the database system", schema.Name)
		}

		roots = append(roots, engine.Ref{Class: engine.ClassSchema, OID: schema.OID})
	}

	err := s.dropAll(roots, d.Behavior)
	if s.rootDropped(roots, err) {
		return s.dropSchemas(d)
	}

	return err
}

// dropAll drops the objects in roots and everything that belongs to them. If other objects depend on them, CASCADE
// drops those too. Without CASCADE, such a dependency is an error.
func (s *executor) dropAll(roots []engine.Ref, behavior parser.DropBehavior) error {
	if len(roots) == 0 {
		return nil
	}

	plan, err := s.lockDropPlan(roots)
	if err != nil {
		return err
	}
	if err := s.reportDependents(roots, plan, behavior); err != nil {
		return err
	}

	if dropsKeysExtension(plan) {
		if err := s.dropKeys(plan, behavior); err != nil {
			return err
		}
	}

	for _, x := range plan {
		t, ok := s.Database().TableByOID(x.OID)
		if ok && t.View == nil && x.Class == engine.ClassRelation && x.Sub == 0 {
			if err := s.CheckTableNotInUse(t, "DROP TABLE"); err != nil {
				return err
			}
		}
	}

	return s.Changes().DropAll(plan)
}

// rootDropped reports whether dropAll failed because another transaction dropped one of the roots. The
// caller then resolves its names again, which gives the right error or notice.
func (s *executor) rootDropped(roots []engine.Ref, err error) bool {
	return sqlstate.CodeOf(err) == sqlstate.SerializationFailure && !s.Database().AllExist(roots)
}

// lockDropPlan returns what dropping roots removes, with all of it locked. Dependencies can change
// while it waits, so it plans again until a plan needs no further lock.
func (s *executor) lockDropPlan(roots []engine.Ref) ([]engine.Dropped, error) {
	locked := map[engine.OID]bool{}
	for {
		db := s.Database()
		if !db.AllExist(roots) {
			return nil, errConcurrentChange()
		}

		plan, err := s.dropPlan(db, roots)
		if err != nil {
			return nil, err
		}

		before := len(locked)
		for _, x := range plan {
			if oid := cmp.Or(x.Table, x.OID); !locked[oid] {
				locked[oid] = true
				if err := s.lockToDrop(oid); err != nil {
					return nil, err
				}
			}
		}

		if len(locked) == before || s.Database() == db {
			return plan, nil
		}
	}
}

// lockToDrop locks a table, sequence, type or function. It ignores an object that no longer exists.
func (s *executor) lockToDrop(oid engine.OID) error {
	if engine.IsDefinedType(oid) {
		return s.lockType(oid, redefineType)
	}
	if _, ok := s.Database().FunctionByOID(oid); ok {
		return s.lockFunction(oid, redefineType)
	}

	switch r, _ := s.Database().RelationByOID(oid); r := r.(type) {
	case *engine.Table:
		if r.View == nil {
			return s.LockTable(oid, engine.AccessExclusive)
		}
	case *engine.Sequence:
		if _, _, again, err := s.lockFoundSequence(parser.RangeVar{Name: r.Name}, r, engine.AccessExclusive); !again {
			return err
		}
	}

	return nil
}

func errRequired(part, owner string) error {
	return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot drop %s because %s requires it", part, owner).
		WithHint("You can drop %s instead.", owner)
}

// maxReported is how many dependent objects a message lists (PostgreSQL's MAX_REPORTED_DEPS).
const maxReported = 100

// reportDependents corresponds to PostgreSQL's reportDependentObjects.
func (s *executor) reportDependents(roots []engine.Ref, plan []engine.Dropped, behavior parser.DropBehavior) error {
	var lines []string
	n := 0
	for _, x := range plan {
		if x.Silent {
			continue
		}

		n++
		if n > maxReported {
			continue
		}

		if behavior == parser.Cascade {
			lines = append(lines, "drop cascades to "+s.objectName(x.Ref))
		} else {
			lines = append(lines, s.objectName(x.Ref)+" depends on "+s.objectName(x.Because))
		}
	}

	if n > maxReported {
		lines = append(lines, fmt.Sprintf("and %d other objects (see server log for list)", n-maxReported))
	}

	detail := strings.Join(lines, "\n")
	switch {
	case n == 0:
		return nil
	case behavior == parser.Cascade && n == 1:
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%s", detail))
		return nil
	case behavior == parser.Cascade:
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "drop cascades to %d other objects", n).
			WithDetail("%s", detail))
		return nil
	}

	message := "cannot drop desired object(s) because other objects depend on them"
	if len(roots) == 1 {
		message = fmt.Sprintf("cannot drop %s because other objects depend on it", s.objectName(roots[0]))
	}

	return sqlstate.New(sqlstate.DependentObjectsStillExist, message).WithDetail("%s", detail).
		WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// objectName corresponds to PostgreSQL's getObjectDescription.
func (s *executor) objectName(r engine.Ref) string {
	db := s.Database()
	switch r.Class {
	case engine.ClassSchema:
		if n, ok := db.SchemaByOID(r.OID); ok { // Schemas and extensions have no locks, so they can disappear.
			return "schema " + n.Name
		}
		return fmt.Sprintf("schema %d", r.OID)
	case engine.ClassTrigger:
		t, _ := db.TableByOID(r.Table)
		return "trigger " + t.TriggerByOID(r.OID).Name + " on " + s.objectName(engine.TableRef(t.OID, 0))
	case engine.ClassFunction:
		if f, ok := db.FunctionByOID(r.OID); ok {
			return "function " + namespace.FunctionSignature(s.Evaluator(), f)
		}
		m, _ := builtin.ExtensionMemberByOID(uint32(r.OID))
		return "function " + pgtypes.Mark(pgtypes.OID(r.OID)) + m.Args
	case opClassClass:
		return namespace.DescribeOpClass(s.Evaluator(), uint32(r.OID))
	case engine.ClassExtension:
		if x, ok := db.ExtensionByOID(r.OID); ok {
			return "extension " + x.Name
		}
		return fmt.Sprintf("extension %d", r.OID)
	case engine.ClassType:
		return "type " + s.typeName(r.OID)
	case engine.ClassConstraint:
		if domain, ok := db.TypeByOID(r.Table); ok {
			i := slices.IndexFunc(domain.Domain.Checks, func(c engine.Constraint) bool { return c.OID == r.OID })
			return "constraint " + domain.Domain.Checks[i].Name
		}
		t, _ := db.TableByOID(r.Table)
		return "constraint " + t.ConstraintByOID(r.OID).Name + " on " + s.objectName(engine.TableRef(t.OID, 0))
	case engine.ClassDefault:
		t, _ := db.TableByOID(r.Table)
		for i := range t.Columns {
			if d := t.Columns[i].Default; d != nil && d.OID == r.OID {
				return "default value for " + s.objectName(engine.TableRef(t.OID, int16(i+1)))
			}
		}
	}

	x, ok := db.RelationByOID(r.OID)
	if !ok {
		return fmt.Sprintf("relation %d", r.OID)
	}

	text := namespace.KindName(x.Kind()) + " " + s.DisplayName(x)
	if t, ok := x.(*engine.Table); ok && r.Sub > 0 {
		text = "column " + t.Columns[r.Sub-1].Name + " of " + text
	}

	return text
}

// missing handles an object that does not exist (PostgreSQL's DropErrorMsgNonExistent). With IF EXISTS it sends a
// notice. Otherwise it returns the error.
func (s *executor) missing(d *parser.DropStmt, name parser.RangeVar) error {
	if r, ok := query.SystemRelation(name.Schema, name.Name); ok && d.Object == parser.ObjectSequence {
		remove := map[byte]string{'r': "Use DROP TABLE to remove a table.", 'v': "Use DROP VIEW to remove a view."}
		return sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is not a sequence", r.Name).
			WithHint("%s", remove[r.Kind])
	}

	err := sqlstate.Errorf(sqlstate.UndefinedTable, "%s \"%s\" does not exist", d.Object, name.Name)
	if d.Object == parser.ObjectIndex {
		err = sqlstate.Errorf(sqlstate.UndefinedObject, "index \"%s\" does not exist", name.Name)
	}

	if name.Schema != "" {
		if _, ok := s.Database().Schema(name.Schema); !ok {
			err = namespace.NoSchema(name.Schema)
		}
	}

	if !d.IfExists {
		return err
	}

	s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%s, skipping", err.Message))
	return nil
}

// wrongType corresponds to PostgreSQL's DropErrorMsgWrongType.
func wrongType(found engine.Relation, object parser.ObjectType) error {
	kind := namespace.KindName(found.Kind())
	return notOf(found, object).
		WithHint("Use DROP %s to remove %s.", strings.ToUpper(kind), withArticle(kind))
}

func withArticle(kind string) string {
	if kind == "index" {
		return "an " + kind
	}
	return "a " + kind
}
