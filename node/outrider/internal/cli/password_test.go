package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"outrider/mesh/identity/kdf"
)

// The admin keys in testdata/saved were sealed by version 0.1.0 with the
// password files beside them, marks and all. The same files still open them, and
// so does a clean file where that is what was sealed.
func TestKeysSealedWithTheMarksOfTheirFileOpen(t *testing.T) {
	for _, name := range []string{"mark", "utf16", "cp1252"} {
		sealed, err := os.ReadFile(filepath.Join("testdata/saved", name+".keys"))
		if err != nil {
			t.Fatal(err)
		}
		a := &App{In: strings.NewReader("")}
		p, err := a.Password(t.Context(), filepath.Join("testdata/saved", name+".pw"), "Admin password")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := kdf.Unlock(t.Context(), p, sealed, []byte("outrider/v1/admin-keys\x00")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A password that is chosen now is the one that a person types.
func TestNewPasswordsAreClean(t *testing.T) {
	for name, want := range map[string]string{"mark": "bravo pass word one two", "utf16": "bravo päss word one two"} {
		p, err := (&App{}).NewPassword(t.Context(), filepath.Join("testdata/saved", name+".pw"), "New password")
		if err != nil || string(p) != want {
			t.Errorf("%s: %q %v", name, p, err)
		}
	}
	_, err := (&App{}).NewPassword(t.Context(), "testdata/saved/cp1252.pw", "New password")
	if err == nil || !strings.Contains(err.Error(), "byte 0xe4") || !strings.Contains(err.Error(), "UTF-8") || strings.Contains(err.Error(), "bravo") {
		t.Errorf("an old code page: %v", err)
	}
}

func TestWithoutATerminalTheMissingFlagIsNamed(t *testing.T) {
	c := new(cobra.Command)
	PasswordFlag(c, new(string), "admin-password-file", "the admin password")
	PasswordFlag(c, new(string), "password-file", "the new password")
	if err := c.ParseFlags([]string{"--password-file", "x"}); err != nil {
		t.Fatal(err)
	}
	failure := &Failure{Code: "no_terminal"}
	SuggestPasswordFlags(c, failure)
	if want := "use --admin-password-file for the admin password; - reads standard input"; failure.Hint != want {
		t.Errorf("hint = %q, want %q", failure.Hint, want)
	}
}
