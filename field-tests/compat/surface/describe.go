package main

import (
	"fmt"
	"go/types"
	"reflect"
	"strings"
)

func shortPath(p *types.Package) string { return strings.TrimPrefix(p.Path(), modulePrefix) }

// describe returns the facts about a declaration, each to be appended to its name.
func describe(o types.Object) []string {
	switch o := o.(type) {
	case *types.Const:
		return []string{" const " + spell(o.Type())}
	case *types.Var:
		return []string{" var " + spell(o.Type())}
	case *types.TypeName:
		return describeType(o.Type())
	}
	return []string{" " + spell(o.Type())}
}

func describeType(t types.Type) (facts []string) {
	switch u := t.Underlying().(type) {
	case *types.Struct:
		facts = append(fields(t, u, map[*types.Struct]bool{}), " struct")
		// Only plain records: nobody compares a service by value.
		if types.Comparable(t) && !hasPrivateField(u) {
			facts = append(facts, " comparable")
		}
	case *types.Interface:
		// One more method breaks whoever implements it, unless nobody outside can.
		var methods []string
		for m := range u.Methods() {
			if !m.Exported() {
				methods = []string{"sealed"}
				break
			}
			methods = append(methods, m.Name())
		}
		facts = []string{" interface{" + strings.Join(methods, ", ") + "}"}
	default:
		facts = []string{" type " + spell(u)}
	}
	ofValue := types.NewMethodSet(t)
	for m := range ofValue.Methods() {
		if m.Obj().Exported() {
			facts = append(facts, "."+m.Obj().Name()+" "+spell(m.Type()))
		}
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if m.Obj().Exported() && ofValue.Lookup(nil, m.Obj().Name()) == nil {
			facts = append(facts, "."+m.Obj().Name()+" (*) "+spell(m.Type()))
		}
	}
	return facts
}

func hasPrivateField(s *types.Struct) bool {
	for f := range s.Fields() {
		if !f.Exported() {
			return true
		}
	}
	return false
}

// fields describes the fields of s that can be selected from outer, and their names in
// JSON and in the settings file. A promoted field differs: no literal can name it.
func fields(outer types.Type, s *types.Struct, seen map[*types.Struct]bool) (facts []string) {
	seen[s] = true
	for i := range s.NumFields() {
		f := s.Field(i)
		if found, path, _ := types.LookupFieldOrMethod(outer, true, nil, f.Name()); f.Exported() && found == f {
			kind := " field "
			if len(path) > 1 {
				kind = " promoted "
			}
			facts = append(facts, "."+f.Name()+kind+spell(f.Type()))
			for _, encoding := range []string{"json", "toml"} {
				if name, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get(encoding), ","); name != "" && name != "-" {
					facts = append(facts, "."+f.Name()+" "+encoding+" "+name)
				}
			}
		}
		t := f.Type().Underlying()
		if p, ok := t.(*types.Pointer); ok {
			t = p.Elem().Underlying()
		}
		if inner, ok := t.(*types.Struct); ok && f.Embedded() && !seen[inner] {
			facts = append(facts, fields(outer, inner, seen)...)
		}
	}
	return facts
}

// spell writes a type without aliases and parameter names, which no caller depends on.
func spell(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		return "*" + spell(t.Elem())
	case *types.Slice:
		return "[]" + spell(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), spell(t.Elem()))
	case *types.Map:
		return "map[" + spell(t.Key()) + "]" + spell(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + spell(t.Elem())
	case *types.Tuple:
		var parts []string
		for v := range t.Variables() {
			parts = append(parts, spell(v.Type()))
		}
		return strings.Join(parts, ", ")
	case *types.Interface:
		if t.Empty() {
			return "any"
		}
		return types.TypeString(t, shortPath)
	case *types.Named:
		if t.String() == "encoding/json/jsontext.Value" {
			return "encoding/json.RawMessage" // an alias since Go 1.27, and a type of its own in the records of releases
		}
		name, _, _ := strings.Cut(types.TypeString(t, shortPath), "[")
		var args []string
		for arg := range t.TypeArgs().Types() {
			args = append(args, spell(arg))
		}
		if len(args) == 0 {
			return types.TypeString(t, shortPath)
		}
		return name + "[" + strings.Join(args, ", ") + "]"
	case *types.Signature:
		params := spell(t.Params())
		if t.Variadic() {
			params += "..."
		}
		return strings.TrimSuffix("func("+params+") ("+spell(t.Results())+")", " ()")
	default:
		return types.TypeString(t, shortPath)
	}
}
