package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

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
		a := &app{in: strings.NewReader("")}
		p, err := a.password(t.Context(), filepath.Join("testdata/saved", name+".pw"), "Admin password")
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
		p, err := (&app{}).newPassword(t.Context(), filepath.Join("testdata/saved", name+".pw"), "New password")
		if err != nil || string(p) != want {
			t.Errorf("%s: %q %v", name, p, err)
		}
	}
	_, err := (&app{}).newPassword(t.Context(), "testdata/saved/cp1252.pw", "New password")
	if err == nil || !strings.Contains(err.Error(), "byte 0xe4") || !strings.Contains(err.Error(), "UTF-8") || strings.Contains(err.Error(), "bravo") {
		t.Errorf("an old code page: %v", err)
	}
}

func TestMediaTypes(t *testing.T) {
	for name, want := range map[string]string{
		"photo.jpg": "image/jpeg", "PHOTO.JPEG": "image/jpeg", "map.pdf": "application/pdf", "route.gpx": "application/gpx+xml", "a.unknownending": plainBytes, "maps.tar.xyzzy": plainBytes,
	} {
		if got := mediaTypeOf(name, []byte{0, 1, 2, 0xff}); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
	if got := mediaTypeOf("photo", []byte("\x89PNG\r\n\x1a\n")); got != "image/png" {
		t.Errorf("a picture without an ending is %s", got)
	}
}

func TestATextInAnOldCodePageIsNamed(t *testing.T) {
	a := &app{in: strings.NewReader("meet at the\nGr\xfcne Br\xfccke\n")}
	err := sendText(t.Context(), a, "bravo", []string{"-"}, textFlags{})
	if err == nil || !strings.Contains(err.Error(), "line 2 has the byte 0xfc") || !strings.Contains(err.Error(), "UTF-8") {
		t.Error(err)
	}
}
