package ddl

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
)

// The functions of extensions are built in, so the engine cannot check that their signatures are unique. If a
// duplicate exists nevertheless, because of concurrent transactions or a restore, calls ignore it.

// rejectExtensionDuplicate rejects a new function that has the schema, name and input types of an extension's function.
func (s *executor) rejectExtensionDuplicate(f *engine.Function, replace bool) error {
	extension := namespace.ExtensionWithFunction(s.Evaluator(), f)
	if extension == "" {
		return nil
	}

	if !s.RestoringDump() { // A restore skips the function.
		if !replace {
			return engine.ErrFunctionExists(f.Name)
		}
		if err := s.mustOwn(engine.BootstrapSuperuser, "function", f.Name); err != nil {
			return err
		}
	}

	return sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"seqd does not support replacing function %s of extension \"%s\"", f.Name, extension).
		WithHint("Use another name or another schema.")
}

// duplicateOfExtension returns a user-defined function in a schema that has the signature of one of an extension's
// functions, or nil if there is none.
func (s *executor) duplicateOfExtension(schema engine.OID, extension string) *engine.Function {
	for _, f := range s.Database().FunctionsUsing(schema) {
		if namespace.ExtensionDeclares(s.Evaluator(), extension, f) {
			return f
		}
	}
	return nil
}

// errFunctionInSchema returns the error for renaming or moving a function to a signature that is taken.
func (s *executor) errFunctionInSchema(f *engine.Function) error {
	schema, _ := namespace.SchemaName(s.Evaluator(), f.Schema)
	return sqlstate.Errorf(engine.ErrFunctionExists(f.Name).Code, "function %s(%s) already exists in schema \"%s\"",
		f.Name, namespace.DeclaredTypeNames(s.Evaluator(), f.InputTypes(), ", "), schema)
}
