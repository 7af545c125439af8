package config

import (
	"slices"
	"strings"
	"testing"
)

func TestWhatCannotBePushed(t *testing.T) {
	kept := []string{"core.", "position.", "metrics.", "atak.share_with", "atak.feeds", "atak.tls12", "page.ca", "page.allowed_hosts", "page.name"}
	for _, f := range Fields {
		_, err := Default().Push(f.Key, Default().Value(f.Key))
		if (err == nil) != slices.Contains(Pushable(), f.Key) || err == nil && slices.ContainsFunc(kept, func(k string) bool { return strings.HasPrefix(f.Key, k) }) {
			t.Errorf("%s: %v", f.Key, err)
		}
	}
}

func TestPushedValues(t *testing.T) {
	for _, c := range [][3]string{
		{"profile", "wifi", `"wifi"`}, {"profile", `"wifi"`, `"wifi"`}, {"calls.listen", "", `""`}, {"page.mdns", "false", "false"},
		{"mesh.listen", "[::]:7411, 0.0.0.0", `["[::]:7411", "0.0.0.0"]`}, {"gossip.seeds", "", "[]"}, {"gossip.seeds", `["a"]`, `["a"]`},
	} {
		if got, err := Default().Push(c[0], c[1]); err != nil || got.Value(c[0]) != c[2] {
			t.Errorf("%q: %s, %v", c, got.Value(c[0]), err)
		}
	}
}

func TestTheFileHasTheLastWord(t *testing.T) {
	file := Default()
	pushed := []Pushed{{"log.level", `"debug"`, `"info"`}, {"profile", `"wifi"`, `"radio"`}, {"of.a.later.version", "1", ""}}
	if got, inForce := file.With(pushed); got.Log.Level != "debug" || got.Profile != "lan" || len(inForce) != 1 {
		t.Error(inForce)
	}
	if got, inForce := file.With(append(pushed, Pushed{"store.limit_mb", "1", "2048"})); got.Log.Level != "info" || inForce != nil {
		t.Error("settings that are not valid count")
	}
}

// FuzzPush holds that a value changes its own setting alone.
func FuzzPush(f *testing.F) {
	f.Add(uint8(0), "\"lan\"\n[atak]\ntls12 = true")
	f.Add(uint8(3), `["a", "b"]`)
	f.Fuzz(func(t *testing.T, which uint8, value string) {
		key := Pushable()[int(which)%len(Pushable())]
		got, _ := Default().Push(key, value)
		for _, f := range Fields {
			if f.Key != key && got.Value(f.Key) != Default().Value(f.Key) {
				t.Errorf("%s has changed", f.Key)
			}
		}
	})
}
