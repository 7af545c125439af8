package ptt

import (
	"os"
	"os/exec"
	"testing"
)

// Only the page writes and reads a spurt's voice note, so Node.js runs the tests.
func TestTheFileOfAVoiceNote(t *testing.T) {
	const tests = "testdata/ogg.test.mjs"
	for _, name := range []string{tests, "../../node/web/static/ptt/ogg.mjs"} {
		if _, err := os.ReadFile(name); err != nil { // so that a change of it is not answered from the cache
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "node", tests).CombinedOutput(); err != nil {
		t.Fatalf("node %s: %v (it needs Node.js 26 or later, from https://nodejs.org)\n%s", tests, err, out)
	}
}
