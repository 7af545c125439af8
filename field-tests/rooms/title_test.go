package rooms

import (
	"bytes"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestATitleNamesARecipient(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	alice.Run("group", "create", "Convoy", "bob")
	var picture bytes.Buffer
	must(t, png.Encode(&picture, image.NewGray(image.Rect(0, 0, 64, 64))))
	path := filepath.Join(t.TempDir(), "bridge.png")
	must(t, os.WriteFile(path, picture.Bytes(), 0o600))
	for name, command := range map[string][]string{
		"radio check": {"send", "Convoy", "radio check"},
		"route.bin":   {"file", "send", "Convoy", path, "--name", "route.bin"},
		"bridge":      {"photo", "Convoy", path},
	} {
		if out := alice.Run(command...); !strings.Contains(out, "to everybody in Convoy") {
			t.Errorf("%s printed %q, want the group as its recipient", command[0], out)
		}
		bob.Until(name, "inbox", "list", "group:Convoy")
	}
	if _, err := alice.CLI(alice.Ctx, "", "file", "send", "Nobody", path); err == nil || !strings.Contains(err.Error(), "Nobody") {
		t.Errorf("a file to an unknown name: got %v, want an error with that name", err)
	}
}
