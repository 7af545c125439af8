package agree

import (
	"os"
	"os/exec"
	"testing"

	"outrider/field-tests/tier"
)

// The keys of more than two exist in the page alone, so Node.js runs their tests.
func TestKeysOfAGroup(t *testing.T) {
	tier.Slow(t)
	const tests = "testdata/group.test.mjs"
	for _, name := range []string{tests, "../../node/web/static/call/group.mjs", "../../node/web/static/call/sframe.mjs"} {
		if _, err := os.ReadFile(name); err != nil { // so that a change of it is not answered from the cache
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "node", tests).CombinedOutput(); err != nil {
		t.Fatalf("node %s: %v (it needs Node.js 26 or later, from https://nodejs.org)\n%s", tests, err, out)
	}
}
