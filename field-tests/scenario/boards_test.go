//go:build field

package scenario_test

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// TestStoryOnThreeBoards is the story with one amd64, one arm64 and one armv7
// node, the latter two under user-mode emulation: what one writes the others
// read, on the wire and sealed inside.
func TestStoryOnThreeBoards(t *testing.T) {
	dir := t.TempDir()
	wrap := map[string][]string{"alpha": {}}
	boards := map[string]string{"alpha": scenario.Binary(t)}
	for _, b := range []struct{ node, arch, emulator string }{
		{"bravo", "arm64", "qemu-aarch64-static"}, {"charlie", "arm", "qemu-arm-static"},
	} {
		emulator, err := exec.LookPath(b.emulator)
		if err != nil {
			t.Fatalf("%s is missing: apt-get install qemu-user-static", b.emulator)
		}
		wrap[b.node], boards[b.node] = []string{emulator}, crossBuild(t, dir, b.arch)
	}
	f := newField(t, t.Context(), boards, wrap)
	play(t, f, 10*time.Minute)
	f.finish(t)
}

func crossBuild(t *testing.T, dir, arch string) string {
	t.Helper()
	bin := filepath.Join(dir, "outrider-"+arch)
	if err := (scenario.Program{Arch: arch}).Build(bin); err != nil {
		t.Fatal(err)
	}
	return bin
}
