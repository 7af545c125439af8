package api

import "testing"

func FuzzCursor(f *testing.F) {
	for _, seed := range []string{"aq3f-mjq0x1", "-1", "a-", "a--1", "a-zzzzzzzzzzzzzz"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := parseCursor(text); err == nil {
			if again, err := parseCursor(c.String()); err != nil || again != c {
				t.Errorf("%v comes back as %v, %v", c, again, err)
			}
		}
	})
}
