package policy

import "testing"

const builderKey = "RWQBAgMEBQYHCNdamAGCsQq31Uv+08lkBzoO4XLz2qYjJa8CGmj3B1Ea"

func TestLimitedAdminsCannotUnpinTheReleaseKey(t *testing.T) {
	full := set(t, Default, "release-key", builderKey)
	for _, withdrawn := range []bool{false, true} {
		next := set(t, Default, "typing", Off)
		next.Sequence = full.Sequence + 1
		next.Withdrawn = withdrawn
		for limited, want := range map[bool]string{false: "", true: builderKey} {
			next.Limited = limited
			if got := Judge([]Version{full, next}).Network().ReleaseKey; got != want {
				t.Errorf("key after a version with withdrawn %v, limited %v = %q, want %q", withdrawn, limited, got, want)
			}
		}
	}
}

func TestReleaseKeyAsTyped(t *testing.T) {
	option, _ := Find("release-key")
	for text, want := range map[string]string{
		" " + builderKey + "\n":                              builderKey,
		"untrusted comment: a key\r\n" + builderKey + "\r\n": builderKey,
		"untrusted comment: a key " + builderKey:             builderKey,
		builderKey + "\n" + builderKey:                       "",
		builderKey[:52]:                                      "",
		"minisign.pub":                                       "",
		"":                                                   "",
	} {
		var c Config
		err := option.Set(&c, text)
		if got := c.Switches.ReleaseKey; got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzReleaseKey(f *testing.F) {
	f.Add("untrusted comment: a key\n" + builderKey)
	option, _ := Find("release-key")
	f.Fuzz(func(t *testing.T, text string) {
		c := Config{Switches: Allowed}
		_ = option.Set(&c, text)
		if err := c.checkSwitches(); err != nil {
			t.Errorf("got %v, want a value that reads back", err)
		}
	})
}
