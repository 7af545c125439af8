package repo

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// pollingLoop matches a loop that sleeps between two looks, or that runs until a deadline.
	pollingLoop = regexp.MustCompile(`\tfor [^\n]*(; time\.Sleep\(|time\.Now\(\)\.Before\()|\tfor [^\n;]*\{\n\t+time\.Sleep\([^\n]*\n\t+\}`)
	privateRig  = regexp.MustCompile(`scenario\.NewBox(Alone)?\(`)
)

// ownLoops are files whose loops do not wait for a condition.
var ownLoops = []string{
	"field-tests/live/live_test.go", // watches that links stay up
	"field-tests/repo/rig_test.go",  // has examples
	"node/fleet/boot/guard_test.go", // plays a running node
}

func TestTestsShareTheRigAndTheWaitHelper(t *testing.T) {
	for _, loop := range []string{"for ; !ok(); time.Sleep(d) {", "for time.Now().Before(end) {", "for !ok() {\n\t\ttime.Sleep(d)\n\t}"} {
		if !pollingLoop.MatchString("\t" + loop) {
			t.Fatalf("the search does not find %q", loop)
		}
	}
	virtual, polls := map[string]bool{}, map[string][]byte{}
	eachFile(t, func(path string, data []byte) {
		if !strings.HasSuffix(path, "_test.go") {
			return
		}
		if bytes.Contains(data, []byte(`"testing/`+`synctest"`)) {
			virtual[filepath.Dir(path)] = true
		}
		if loop := pollingLoop.Find(data); loop != nil && !slices.Contains(ownLoops, path) {
			polls[path] = loop
		}
		if privateRig.Match(data) {
			t.Errorf("%s makes its own nodes: use scenario.Rig", path)
		}
	})
	for path, loop := range polls {
		if !virtual[filepath.Dir(path)] { // there a sleep may advance virtual time
			t.Errorf("%s polls by itself: use field-tests/wait in place of\n%s", path, loop)
		}
	}
}
