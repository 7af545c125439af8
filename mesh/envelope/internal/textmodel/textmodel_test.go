package textmodel

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestTheModelIsFrozen(t *testing.T) {
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(weights))); got != "f5a72b90dae2cda50c001585a34a3e1f90783e439aedf8f0a0e71005a62d6067" {
		t.Errorf("the weights have changed to %s: other nodes would read other texts", got)
	}
}

func TestALongTextIsRefused(t *testing.T) {
	if _, ok := Decompress(Compress(strings.Repeat("a", MaxText+1))); ok {
		t.Error("more than MaxText bytes were decompressed")
	}
}

func FuzzCoder(f *testing.F) {
	for _, s := range []string{"", "ok", "HOLD AT 33U UP 0412", "міст відкрито 👍", "\x00\x00\x7f", "\xff\xff\xff\xff", strings.Repeat("q~", MaxText/2)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		valid := func(s string) bool { return len(s) <= MaxText && utf8.ValidString(s) }
		if text, ok := Decompress([]byte(s)); ok && !valid(text) {
			t.Errorf("decompressed to %q", text)
		}
		if !valid(s) {
			return
		}
		if got, ok := Decompress(Compress(s)); !ok || got != s {
			t.Errorf("%q came back as %q", s, got)
		}
	})
}
