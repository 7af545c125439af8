package config

import (
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/pelletier/go-toml/v2"
)

// Pushable returns the settings that an admin may change remotely. The others name files,
// devices or servers, decide who receives positions, or weaken access control, so only the
// machine's operator may change them.
func Pushable() []string {
	return []string{
		"profile", "memory_limit_mb", "gossip.listen", "gossip.seeds", "gossip.announce", "mesh.listen", "mesh.advertise", "mesh.broadcast",
		"page.listen", "page.mdns", "page.lock_after", "store.limit_mb", "store.files_limit_mb", "store.reserve_percent", "store.free_floor_mb",
		"atak.enabled", "atak.interval_s", "calls.enabled", "calls.listen", "calls.force_tcp", "log.level", "log.format",
		"log.events", "log.user_ids", "log.usage",
	}
}

// CoreAccess returns the settings for connecting to a core (the optional relay servers). An
// admin's config link for a core replaces all of them together.
func CoreAccess() []string {
	return []string{"core.servers", "core.seed_file", "core.cert_file", "core.key_file", "core.ca_file", "core.pins"}
}

// valueMax bounds a pushed value, in bytes.
const valueMax = 512

// Push returns a copy of c with one of the Pushable settings changed. value is in TOML syntax,
// but a string may omit its quotes and a list its brackets. The result is not validated.
func (c Config) Push(key, value string) (Config, error) {
	return c.override(Pushable(), key, value)
}

// Override is like Push but also accepts the settings of CoreAccess.
func (c Config) Override(key, value string) (Config, error) {
	return c.override(append(Pushable(), CoreAccess()...), key, value)
}

func (c Config) override(allowed []string, key, value string) (Config, error) {
	to, known := leaf(&c, key)
	switch {
	case !known && nearest(key) != "":
		return c, &Error{Key: key, Message: "no such setting", Hint: "did you mean " + nearest(key) + "?"}
	case !slices.Contains(allowed, key):
		return c, &Error{Key: key, Message: "this setting cannot be changed remotely", Hint: "these can: " + strings.Join(Pushable(), ", ")}
	case len(value) > valueMax || strings.ContainsFunc(value, unicode.IsControl):
		return c, &Error{Key: key, Message: "a value is one line of 512 bytes at most"}
	}
	var read Config
	line := []byte(key + " = " + toTOML(to.Kind(), value))
	if err := toml.Unmarshal(line, &read); err != nil {
		return c, wrongKind(key, line, 1)
	}
	from, _ := leaf(&read, key)
	to.Set(from)
	return c, nil
}

// toTOML adds the quotes and brackets that value lacks, for example because a shell removed them.
func toTOML(kind reflect.Kind, value string) string {
	switch {
	case strings.HasPrefix(value, `"`), strings.HasPrefix(value, `["`), value == "[]":
		return value
	case kind == reflect.String:
		return quote(value)
	case kind == reflect.Slice:
		return literal(reflect.ValueOf(strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })))
	}
	return value
}

// A Pushed is a setting that an admin changed remotely. It overrides the settings file.
type Pushed struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	Over  string `json:"over"` // the file's value at the time of the push
}

// With applies the pushed settings to c, which was read from the file. It returns the result
// and the pushed settings that took effect. If the operator changed a setting in the file after
// the push, the file's value wins. If the result is invalid, no pushed setting is applied.
func (c Config) With(list []Pushed) (Config, []Pushed) {
	out, inForce := c, []Pushed(nil)
	ofCore := func(p Pushed) bool { return slices.Contains(CoreAccess(), p.Key) }
	if slices.ContainsFunc(list, func(p Pushed) bool { return ofCore(p) && c.Value(p.Key) != p.Over }) {
		list = slices.DeleteFunc(slices.Clone(list), ofCore) // one core's address must not get another's credentials
	}
	for _, p := range list {
		if next, err := out.Override(p.Key, p.Value); err == nil && c.Value(p.Key) == p.Over {
			out = next
			inForce = append(inForce, p)
		}
	}
	if len(inForce) == 0 || out.Validate() != nil {
		return c, nil
	}
	return out, inForce
}

// Between reports whether the error is a conflict between two settings.
func (e *Error) Between() bool { return e.other != "" }
