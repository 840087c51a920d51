package parser

import "reflect"

// NodesIn returns the nodes of type T in the syntax tree x. It does not descend into a node that it returns.
func NodesIn[T any](x any) (list []T) {
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Interface, reflect.Pointer:
			if v.IsNil() {
				return
			}
			if ref, ok := v.Interface().(T); ok {
				list = append(list, ref)
				return
			}
			walk(v.Elem())
		case reflect.Struct:
			for i := range v.NumField() { // Value.Fields takes ten times as long.
				walk(v.Field(i))
			}
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		}
	}

	walk(reflect.ValueOf(x))
	return list
}
