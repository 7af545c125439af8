package policy

import "testing"

func TestM18Previews(t *testing.T) {
	off := Switches{Files: true, Location: true, NoPreviews: true}
	quiet := version(t, FromMesh, adminA, group(1, off, user(1), user(2)))
	if quiet.Later || quiet.Switches != off {
		t.Fatalf("read as %+v", quiet.Config)
	}
	for name, c := range map[string]struct {
		state State
		want  string
	}{
		"no policy":          {Judge(nil), ""},
		"not named":          {Judge([]Version{version(t, FromMesh, adminA, group(1, Allowed, user(1)))}), ""},
		"off":                {Judge([]Version{quiet}), "convoy"},
		"one number for two": {Judge([]Version{quiet, version(t, FromMesh, adminB, group(1, Allowed, user(1)))}), "convoy"},
		"lost":               {State{Lost: true}, Unknown},
	} {
		if r := c.state.Policy(user(1)); r.NoPreview != c.want || r.NoPreviews != (c.want != "") {
			t.Errorf("%s: %+v", name, r)
		}
	}
}
