package openapi

import (
	"cmp"
	"encoding"
	"encoding/json"
	"path"
	"reflect"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

type object = map[string]any

// schemas derives JSON schemas from Go types, by the rules of encoding/json. A request may
// omit fields but add none, and a response is the reverse, so each has its own components.
type schemas struct {
	components object
	request    bool
}

// content describes the Request or Response of an httpd.Doc.
func (s schemas) content(body any) object {
	var schema object
	switch body := body.(type) {
	case httpd.MediaType:
		return object{string(body): object{"schema": object{"type": "string", "format": "binary"}}}
	case httpd.Fields:
		schema = s.structure(cmp.Or(reflect.TypeOf(body[""]), reflect.TypeFor[struct{}]()))
		for name, value := range body {
			if name != "" {
				schema["properties"].(object)[name] = s.of(reflect.TypeOf(value))
			}
		}
	default:
		schema = s.of(reflect.TypeOf(body))
	}
	return object{"application/json": object{"schema": schema}}
}

func (s schemas) of(t reflect.Type) object {
	zero := reflect.Zero(t)
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return s.of(t.Elem())
	case t == reflect.TypeFor[wire.Time](), t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[wire.TimeOrNull]():
		return object{"type": "string", "format": "date-time", "nullable": true}
	case kind == reflect.Interface, t.Implements(reflect.TypeFor[json.Marshaler]()):
		return object{"nullable": true}
	case kind == reflect.String, t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return object{"type": "string"}
	case kind == reflect.Bool:
		return object{"type": "boolean"}
	case zero.CanInt(), zero.CanUint():
		return object{"type": "integer", "format": "int64"}
	case zero.CanFloat():
		return object{"type": "number", "format": "double"}
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return object{"type": "string", "format": "byte"}
	case kind == reflect.Slice, kind == reflect.Array:
		return object{"type": "array", "items": s.orNull(t.Elem())}
	case kind == reflect.Map:
		return object{"type": "object", "additionalProperties": s.orNull(t.Elem())}
	case t.Name() == "":
		return s.structure(t)
	}
	return s.reference(t)
}

// orNull is for places where a nil value is written, not omitted.
func (s schemas) orNull(t reflect.Type) object {
	schema := s.of(t)
	if k := t.Kind(); k == reflect.Pointer || k == reflect.Slice || k == reflect.Map {
		if schema["$ref"] != nil { // a reference can have no siblings
			schema = object{"type": "object", "allOf": []object{schema}}
		}
		schema["nullable"] = true
	}
	return schema
}

// schemaName returns the name of a type, with its package unless that is wire.
func schemaName(t reflect.Type) string {
	pkg := path.Base(t.PkgPath())
	if pkg == "statement" { // its schemas were released under the names of their aliases
		pkg = "compliance"
	}
	return strings.TrimPrefix(pkg+"."+t.Name(), "wire.")
}

func (s schemas) reference(t reflect.Type) object {
	name := schemaName(t)
	if s.request {
		name += "Input"
	}
	if s.components[name] == nil {
		s.components[name] = object{} // ends the recursion of a type that contains itself
		s.components[name] = s.structure(t)
	}
	return object{"$ref": "#/components/schemas/" + name}
}

func (s schemas) structure(t reflect.Type) object {
	properties := object{}
	schema := object{"type": "object", "properties": properties}
	if required := s.addFields(properties, t); s.request {
		schema["additionalProperties"] = false
	} else if len(required) > 0 {
		schema["required"] = required
	}
	return schema
}

// addFields returns the names of the fields that are always written.
func (s schemas) addFields(properties object, t reflect.Type) (required []string) {
	var embedded []reflect.Type
	for f := range t.Fields() {
		tag, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch name := cmp.Or(tag, f.Name); {
		case f.Anonymous && tag == "":
			embedded = append(embedded, f.Type) // last, since outer fields hide theirs
		case tag == "-" || !f.IsExported() || properties[name] != nil:
		case strings.Contains(options, "omit"):
			properties[name] = s.of(f.Type)
		default:
			properties[name], required = s.orNull(f.Type), append(required, name)
		}
	}
	for _, e := range embedded {
		if e.Kind() == reflect.Pointer {
			s.addFields(properties, e.Elem())
		} else {
			required = append(required, s.addFields(properties, e)...)
		}
	}
	return required
}
