package lang

import "testing"

func TestCountsTakeTheirForms(t *testing.T) {
	for _, c := range []struct {
		code string
		n    int64
		want string
	}{
		{"uk", 1, "1 день"}, {"uk", 3, "3 дні"}, {"uk", 5, "5 днів"}, {"uk", 11, "11 днів"}, {"uk", 21, "21 день"}, {"uk", 1 << 40, "1099511627776 днів"},
		{"fr", 0, "0 jour"}, {"fr", 2, "2 jours"}, {"fr", 10_000_001, "10000001 jours"}, {"es", 0, "0 días"}, {"es", 1, "1 día"}, {"xx", 3, "3 days"},
	} {
		l := Of(c.code)
		if got := l.Count(l.Node["span.d"], c.n); got != c.want {
			t.Errorf("%s: %q, want %q", c.code, got, c.want)
		}
	}
}

// A name that looks like a hole stays as it is.
func FuzzFill(f *testing.F) {
	f.Add("{name} and {n", "{n}")
	f.Fuzz(func(t *testing.T, text, name string) {
		put := func(string) string { return name }
		if got := Fill("<{name}>", put); got != "<"+name+">" {
			t.Errorf("%q became %q", name, got)
		}
		Fill(text, put)
	})
}
