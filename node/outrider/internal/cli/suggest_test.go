package cli

import "testing"

func TestDidYouMean(t *testing.T) {
	for word, want := range map[string]string{"brvao": "bravo", "char": "charlie", "unit3": "unit1 or unit2", "UNIT1": "", "zulu": "", "": ""} {
		if want != "" {
			want = "did you mean " + want + "?"
		}
		if got := didYouMean(word, []string{"", "bravo", "bravo", "charlie", "unit1", "unit2"}); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
}
