package ddl

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// isRoutineOf reports whether a statement about a kind of object can name a function or a procedure.
func isRoutineOf(object parser.ObjectType, procedure bool) bool {
	return object == parser.ObjectRoutine || procedure == (object == parser.ObjectProcedure)
}

// findFunction resolves the name of a function in a statement (LookupFuncWithArgs). Unless it fails, it returns
// either a user-defined or a built-in function.
func (s *executor) findFunction(
	object parser.ObjectType, name *parser.FunctionName,
) (*engine.Function, *builtin.Function, error) {
	var inputs, all []engine.OID
	for i := range name.Params {
		typ, err := s.declaredType(&name.Params[i].Type)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, typ)
		if name.Params[i].Mode != 'o' {
			inputs = append(inputs, typ)
		}
	}

	defined, err := namespace.WithRetry(s, func() ([]*engine.Function, error) {
		return namespace.FunctionsByName(s.Evaluator(), name.Names)
	})
	if err != nil {
		return nil, nil, err
	}

	// Without any modes, the list of a procedure can also include its OUT parameters.
	withOutputs := object != parser.ObjectFunction &&
		!slices.ContainsFunc(name.Params, func(p parser.FunctionParam) bool { return p.Mode != 0 })
	builtins := slices.DeleteFunc(namespace.BuiltinsByName(s.Evaluator(), name.Names,
		defined), func(f *builtin.Function) bool {
		return (name.HasParams && !namespace.HasArguments(f, inputs)) ||
			(!name.HasParams && !isRoutineOf(object, false))
	})

	defined = slices.DeleteFunc(defined, func(f *engine.Function) bool {
		if !name.HasParams {
			return !isRoutineOf(object, f.Procedure)
		}
		return !slices.Equal(f.InputTypes(), inputs) &&
			!(withOutputs && isRoutineOf(object, f.Procedure) && slices.Equal(f.Types()[1:], all))
	})

	written := strings.Join(name.Names, ".")
	signature := written + "(" + namespace.DeclaredTypeNames(s.Evaluator(), inputs, ", ") + ")"
	noun := strings.Replace(string(object), "routine", "function", 1)
	switch n := len(defined) + len(builtins); {
	case n == 0 && name.HasParams:
		return nil, nil, sqlstate.Errorf(sqlstate.UndefinedFunction, "%s %s does not exist", noun, signature)
	case n == 0:
		return nil, nil, sqlstate.Errorf(sqlstate.UndefinedFunction, "could not find a %s named \"%s\"", noun, written)
	case n > 1:
		err := sqlstate.Errorf(sqlstate.AmbiguousFunction, "%s name \"%s\" is not unique", object, written)
		if !name.HasParams {
			err = err.WithHint("Specify the argument list to select the %s unambiguously.", object)
		}
		return nil, nil, err
	case !isRoutineOf(object, len(defined) == 1 && defined[0].Procedure):
		return nil, nil, sqlstate.Errorf(sqlstate.WrongObjectType, "%s is not a %s", signature, object)
	case len(builtins) == 1:
		return nil, builtins[0], nil
	}

	return defined[0], nil, nil
}

// functionToChange finds and locks a user-defined function. It calls check before it waits for the lock.
func (s *executor) functionToChange(
	object parser.ObjectType, name *parser.FunctionName, check func(*engine.Function) error,
) (*engine.Function, error) {
	for {
		f, system, err := s.findFunction(object, name)
		if err != nil {
			return nil, err
		}
		if system != nil {
			return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"seqd does not support changing the built-in function %s",
				namespace.ProcedureName(s.Evaluator(), system))
		}
		if err := check(f); err != nil {
			return nil, err
		}
		if again, err := s.lockFoundFunction(f, extendType); !again {
			return f, err
		}
	}
}

// ownedFunction is functionToChange for a statement that only the owner can run.
func (s *executor) ownedFunction(object parser.ObjectType, name *parser.FunctionName) (*engine.Function, error) {
	return s.functionToChange(object, name, func(f *engine.Function) error {
		return s.mustOwn(f.Owner, string(object), strings.Join(name.Names, "."))
	})
}

// alterFunction executes ALTER FUNCTION, PROCEDURE and ROUTINE.
func (s *executor) alterFunction(a *parser.AlterFunctionStmt) (string, error) {
	tag := "ALTER " + strings.ToUpper(string(a.Object))
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}
	if a.Owner != nil {
		return tag, s.setFunctionOwner(a)
	}

	f, err := s.ownedFunction(a.Object, &a.Function)
	if err != nil {
		return "", err
	}

	next := *f
	switch {
	case a.NewName != "":
		next.Name = a.NewName
		err = s.claimSignature(&next)
	case a.NewSchema != "":
		if next.Schema, err = s.newFunctionSchema(f, a.NewSchema); err == nil && next.Schema != f.Schema {
			err = s.claimSignature(&next)
		}
	default:
		var options functionOptions
		if options, err = s.applyFunctionOptions(&next, a.Options); err == nil {
			err = setEstimates(&next, options)
		}
	}

	if err != nil {
		return "", err
	}

	return tag, s.Changes().Put(&next)
}

func (s *executor) newFunctionSchema(f *engine.Function, name string) (engine.OID, error) {
	if name == namespace.TempSchema {
		return 0, namespace.ErrMoveTemporary()
	}

	schema, err := s.schemaToChange(name)
	if err != nil {
		return 0, err
	}
	if err := s.CheckCreateInSchema(schema.OID); err != nil {
		return 0, err
	}
	if err := s.CheckSetSchema(f.Schema, schema); err != nil {
		return 0, err
	}

	return schema.OID, rejectFunctionSchema(schema.OID)
}

// claimSignature checks that a function can have a new name or schema.
func (s *executor) claimSignature(f *engine.Function) error {
	if err := s.CheckCreateInSchema(f.Schema); err != nil {
		return err
	}
	if err := s.lockSignature(f); err != nil {
		return err
	}

	_, taken := s.Database().Function(f.Schema, f.Name, f.InputTypes())
	if !taken && namespace.ExtensionWithFunction(s.Evaluator(), f) == "" {
		return nil
	}

	return s.errFunctionInSchema(f)
}

func (s *executor) setFunctionOwner(a *parser.AlterFunctionStmt) error {
	owner, err := s.role(*a.Owner)
	if err != nil {
		return err
	}

	f, err := s.functionToChange(a.Object, &a.Function, func(f *engine.Function) error {
		if f.Owner == owner.OID {
			return nil
		}
		if err := s.mustOwn(f.Owner, "function", f.Name); err != nil {
			return err
		}
		return s.mayGiveTo(owner, f.Schema)
	})
	if err != nil || f.Owner == owner.OID {
		return err
	}

	return s.Changes().Put(withOwner(f, owner.OID))
}

// withOwner returns a copy of a function with another owner.
func withOwner(f *engine.Function, owner engine.OID) *engine.Function {
	next := *f
	next.Owner, next.ACL = owner, f.ACL.NewOwner(f.Owner, owner)
	return &next
}

// dropFunctions executes DROP FUNCTION, PROCEDURE and ROUTINE.
func (s *executor) dropFunctions(d *parser.DropFunctionStmt) (string, error) {
	tag := "DROP " + strings.ToUpper(string(d.Object))
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	var roots []engine.Ref
	for i := range d.Functions {
		name := &d.Functions[i]
		f, system, err := s.findFunction(d.Object, name)
		switch {
		case err != nil && d.IfExists && s.skipMissingFunction(d.Object, name, sqlstate.From(err)):
			continue
		case err != nil:
			return "", err
		case system != nil && system.Extension != "":
			return "", errRequired("function "+namespace.ProcedureName(s.Evaluator(), system),
				"extension "+system.Extension)
		case system != nil:
			return "", requiredBySystem("function " + routineText(system.Name, system.Args))
		}

		if !s.ownsSchema(f.Schema) {
			if err := s.mustOwn(f.Owner, string(d.Object), strings.Join(name.Names, ".")); err != nil {
				return "", err
			}
		}

		if again, err := s.lockFoundFunction(f, redefineType); err != nil {
			return "", err
		} else if again {
			return s.dropFunctions(d)
		}

		if r := engine.FunctionRef(f.OID); !slices.Contains(roots, r) {
			roots = append(roots, r)
		}
	}

	return tag, s.dropAll(roots, d.Behavior)
}

// skipMissingFunction sends the notice of IF EXISTS. It returns false if err does not report a missing object.
func (s *executor) skipMissingFunction(object parser.ObjectType, name *parser.FunctionName, err *sqlstate.Error) bool {
	message := err.Message
	switch err.Code {
	case sqlstate.InvalidSchemaName, sqlstate.UndefinedObject:
	case sqlstate.UndefinedFunction:
		var types []string
		for _, p := range name.Params {
			if p.Mode != 'o' {
				types = append(types, p.Type.String())
			}
		}
		message = string(object) + " " + strings.Join(name.Names, ".") + "(" + strings.Join(types, ",") +
			") does not exist"
	default:
		return false
	}

	s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%s, skipping", message))
	return true
}

// grantedFunctions finds the functions that a GRANT or REVOKE names.
func (s *executor) grantedFunctions(g *parser.GrantStmt) (list []engine.Object, err error) {
	for i := range g.Functions {
		f, _, err := s.findFunction(g.Object, &g.Functions[i])
		if err != nil {
			return nil, err
		}

		if f == nil {
			if _, err := grantedPrivileges(g); err != nil {
				return nil, err
			}
			return nil, Unsupported("GRANT and REVOKE on built-in functions")
		}

		list = append(list, f)
	}

	for _, name := range g.Objects {
		schema, err := s.schemaToChange(name.Name)
		if err != nil {
			return nil, err
		}
		if schema.OID == engine.PgCatalogNamespace || schema.OID == engine.InformationSchema {
			return nil, Unsupported("GRANT ON ALL " + strings.ToUpper(string(g.Object)) +
				"S IN SCHEMA " + strings.ToUpper(schema.Name))
		}
		if !s.HasSchemaPrivilege(schema, acl.Usage) {
			return nil, namespace.DeniedSchema(schema.Name)
		}

		for _, f := range s.Database().FunctionsUsing(schema.OID) {
			if isRoutineOf(g.Object, f.Procedure) {
				list = append(list, f)
			}
		}
	}

	return list, nil
}
