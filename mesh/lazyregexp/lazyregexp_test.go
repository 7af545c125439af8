package lazyregexp

import (
	"os"
	"testing"
)

func panics(f func()) (panicked bool) {
	defer func() { panicked = recover() != nil }()
	f()
	return false
}

func TestOnlyATestProgramCompilesAtOnce(t *testing.T) {
	args := os.Args
	defer func() { os.Args = args }()
	for program, want := range map[string]bool{"outrider": false, "outrider.test": true} {
		os.Args = []string{program}
		if got := panics(func() { New("(") }); got != want {
			t.Errorf("in %s an unused invalid expression panics: %t, want %t", program, got, want)
		}
	}
}

func TestAnExpressionIsCompiledOnce(t *testing.T) {
	digits := New(`^\d+$`)
	if first, second := digits(), digits(); first != second || !first.MatchString("42") {
		t.Errorf("got %p and %p, want one expression that matches 42", first, second)
	}
}
