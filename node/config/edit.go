package config

import (
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"outrider/offline/typed"
)

// Keys returns the settings that name stands for: one setting, those of a section,
// or all of them if it is empty.
func Keys(name string) ([]string, error) {
	var keys []string
	for _, f := range Fields {
		if name == "" || within(f.Key, name) {
			keys = append(keys, f.Key)
		}
	}
	if keys == nil {
		return nil, noSetting(name)
	}
	return keys, nil
}

func within(key, name string) bool { return key == name || strings.HasPrefix(key, name+".") }

func noSetting(key string) *Error {
	e := &Error{Key: shorten(key), Message: "no such setting", Hint: "outrider config get lists all"}
	if near := nearest(key); near != "" {
		e.Hint = "did you mean " + near + "?"
	}
	return e
}

// Items returns a setting's value without TOML quoting, and whether it is a list.
func (c Config) Items(key string) (items []string, list bool) {
	switch v, _ := leaf(&c, key); v.Kind() {
	case reflect.Slice:
		return slices.Clone(v.Interface().([]string)), true
	case reflect.String:
		return []string{v.String()}, false
	}
	return []string{c.Value(key)}, false
}

// Set returns a settings file with one setting changed and the other lines intact.
// Items are as Items returns them. Neither file need be valid, so that mistakes can
// be repaired and dependent settings changed together: check the result with Parse.
func Set(file []byte, key string, items []string) ([]byte, error) {
	value, err := encodeValue(key, items)
	if err != nil {
		return nil, err
	}
	section, name, nested := strings.Cut(key, ".")
	if !nested {
		section, name = "", key
	}
	text, entries, err := scan(file)
	if err != nil {
		return nil, err
	}
	line := name + " = " + value
	for _, e := range entries {
		if !e.header && e.key == key {
			return []byte(text[:e.start] + line + text[e.end:]), nil
		}
	}
	start, end, found := sectionBody(text, entries, section)
	if !found {
		return []byte(text + "\n[" + section + "]\n" + line + "\n"), nil
	}
	// Below its documented default, if the file has that outside of any value.
	i := strings.Index("\n"+text[start:end], "\n# "+name+" = ")
	if i >= 0 && !slices.ContainsFunc(entries, func(e entry) bool { return e.start < start+i && start+i < e.end }) {
		start = nextLine(text, start+i)
	}
	return []byte(text[:start] + line + "\n" + text[start:]), nil
}

// Unset returns a settings file without a setting, or without those of a section.
// It also removes unknown keys, which keep a node from starting.
func Unset(file []byte, name string) ([]byte, error) {
	text, entries, err := scan(file)
	if err != nil {
		return nil, err
	}
	_, unknown := Keys(name)
	size := len(text)
	for _, e := range slices.Backward(entries) {
		if within(e.key, name) && (!e.header || unknown != nil) {
			text = text[:strings.LastIndexByte(text[:e.start], '\n')+1] + text[nextLine(text, e.end):]
		}
	}
	if unknown != nil && len(text) == size {
		return nil, unknown
	}
	return []byte(text), nil
}

func encodeValue(key string, items []string) (string, error) {
	var c Config
	v, known := leaf(&c, key)
	all := strings.Join(items, " ")
	switch {
	case !known || v.Kind() == reflect.Struct:
		return "", noSetting(key)
	case !utf8.ValidString(all) || strings.ContainsFunc(all, unicode.IsControl):
		return "", &Error{Key: key, Message: "the value must be one line of UTF-8"}
	case v.Kind() == reflect.Slice:
		return literal(reflect.ValueOf(items)), nil
	case len(items) != 1:
		return "", &Error{Key: key, Message: "this setting takes one value"}
	case v.Kind() == reflect.String:
		return quote(all), nil
	case toml.Unmarshal([]byte(key+" = "+all), &c) == nil:
		return c.Value(key), nil
	case v.Kind() == reflect.Bool:
		return "", &Error{Key: key, Message: "the value must be true or false"}
	}
	return "", &Error{Key: key, Message: "the value must be a whole number"}
}

// An entry is where a section header or a key with its value stands in a file.
type entry struct {
	key        string // with its section
	header     bool
	start, end int
}

// scan returns a file as UTF-8 that ends in a newline, and its entries. A file with
// dotted keys or inline tables is first rewritten in sections, with the standard comments.
func scan(file []byte) (text string, entries []entry, err error) {
	if text, err = typed.Text(file); err != nil {
		return rewrite(file)
	}
	if !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	var p unstable.Parser
	p.Reset(slices.Clip([]byte(text)))
	for section := ""; p.NextExpression(); {
		n := p.Expression()
		parts := n.Key()
		parts.Next()
		key := parts.Node()
		name, start := strings.ToLower(string(key.Data)), int(key.Raw.Offset) // the decoder ignores case
		switch {
		case parts.Next(), n.Kind == unstable.KeyValue && n.Value().Kind == unstable.InlineTable:
			return rewrite(file)
		case n.Kind == unstable.KeyValue:
			entries = append(entries, entry{section + name, false, start, int(n.Raw.Offset + n.Raw.Length)})
		default:
			entries = append(entries, entry{name, true, start, start})
			section = name + "."
		}
	}
	if p.Error() != nil {
		return rewrite(file) // Parse names the line
	}
	return text, entries, nil
}

func rewrite(file []byte) (string, []entry, error) {
	c, err := Parse(file)
	if err != nil {
		return "", nil, err
	}
	return scan([]byte(c.Text(true)))
}

// sectionBody finds the lines below a section's header; "" is the top of the file.
func sectionBody(text string, entries []entry, section string) (start, end int, found bool) {
	found = section == ""
	for _, e := range entries {
		if e.header && found {
			return start, e.start, true
		}
		if e.header && e.key == section {
			start, found = nextLine(text, e.end), true
		}
	}
	return start, len(text), found
}

func nextLine(text string, at int) int { return at + strings.IndexByte(text[at:], '\n') + 1 }
