package rules

import "testing"

func TestSlipsInTheNameOfAGroup(t *testing.T) {
	groups := []string{"delta", "platoon-1", "headquarters"}
	for name, want := range map[string]string{"detla": "delta", "deltas": "delta", "defualt": "default", "hedquaters": "headquarters", "platon-2": "platoon-1",
		"platoon-2": "", "delta2": "", "echo": ""} {
		if got := similarGroup(name, groups); got != want {
			t.Errorf("%s is like %q, want %q", name, got, want)
		}
	}
}
