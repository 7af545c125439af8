package config

import "testing"

func TestSetKeepsOtherLines(t *testing.T) {
	for _, c := range []struct{ file, key, value, want string }{
		{"profile = 'lan' # ours", "profile", "radio", "profile = \"radio\" # ours\n"},
		{"[log]\n", "profile", "radio", "profile = \"radio\"\n[log]\n"},
		{"# ours\n", "atak.enabled", "true", "# ours\n\n[atak]\nenabled = true\n"},
		{"[atak]\n[calls]\n# enabled = true\n", "atak.enabled", "true", "[atak]\nenabled = true\n[calls]\n# enabled = true\n"},
		{"[atak]\n# enabled = false\n\n", "atak.enabled", "true", "[atak]\n# enabled = false\nenabled = true\n\n"},
		{"[mesh]\nlisten = [\n 'a',\n]\n# end\n", "mesh.listen", "[::]:1", "[mesh]\nlisten = [\"[::]:1\"]\n# end\n"},
		{"[store]\nlimit_mb = 'much'\n", "store.limit_mb", "64", "[store]\nlimit_mb = 64\n"},
	} {
		if got, err := Set([]byte(c.file), c.key, []string{c.value}); err != nil || string(got) != c.want {
			t.Errorf("%s in %q: %q, %v", c.key, c.file, got, err)
		}
	}
}

// In any valid file, setting each key to its own value changes nothing, and unsetting
// all of them leaves the defaults.
func FuzzEdit(f *testing.F) {
	for _, seed := range []string{Sample(), "", "log.level = 'warn'", "log = {level = 'warn'}", "\ufeff[ \"log\" ] # x\r\n  level = 'warn'\r\n", "[Log]\nLevel = 'warn'", "[log"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		want, invalid := Parse(file)
		set, unset := file, file
		for _, field := range Fields {
			items, _ := want.Items(field.Key)
			if _, err := encodeValue(field.Key, items); err != nil {
				return // control characters
			}
			var errSet, errUnset error
			set, errSet = Set(set, field.Key, items)
			unset, errUnset = Unset(unset, field.Key)
			if invalid != nil {
				return
			}
			if errSet != nil || errUnset != nil {
				t.Fatal(field.Key, errSet, errUnset)
			}
		}
		if got, err := Parse(set); err != nil || got.Text(false) != want.Text(false) {
			t.Errorf("set: %v\n%s", err, set)
		}
		if got, err := Parse(unset); err != nil || got.Text(false) != Default().Text(false) {
			t.Errorf("unset: %v\n%s", err, unset)
		}
	})
}
