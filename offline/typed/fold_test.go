package typed

import "testing"

func TestFoldLeavesCharactersAfterUnicode15(t *testing.T) {
	// A capital letter and an outlined digit of Unicode 16. Release 4 has indexed both unchanged.
	const text, want = "É\ua7cbß\U0001ccf1Å", "e\ua7cbss\U0001ccf1a"
	if got := string(Fold(text)); got != want {
		t.Errorf("%+q, want %+q", got, want)
	}
}
