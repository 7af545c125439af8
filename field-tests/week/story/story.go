// Package story runs a test of scenario.Rig in virtual time. The nodes and commands are
// the product's, on real folders, but run inside one process. Such a test starts no
// program, and its deadlines do not depend on the machine's load.
//
// Updates, pushed settings, kills, the core and the web app need real processes.
package story

import (
	"context"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
	"outrider/field-tests/week"
	"outrider/node/outrider/commandtest"
)

// Version is what the nodes of a story report.
const Version = "0.2.0-story.test"

// childEnv holds the name of the test that this process was started for.
const childEnv = "OUTRIDER_STORY"

// Run calls play in a child process of the test program, in parallel with other tests.
// Whatever the test does before Run happens in both processes.
func Run(t *testing.T, play func(*testing.T, *scenario.Rig)) {
	t.Helper()
	tier.Harness(t)
	if os.Getenv(childEnv) == t.Name() {
		week.AtSite(t, func(t *testing.T, site *week.Site) {
			commandtest.Redirect(site.Dial, site.Adjust)
			play(t, scenario.NewRigOn(t, host{site}))
		})
		return
	}
	t.Parallel()
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+only, "-test.v", "-test.timeout=15m")
	cmd.Env = append(os.Environ(), childEnv+"="+t.Name())
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Fatal("the story did not pass:", err)
	}
}

type host struct{ *week.Site }

func (host) Run(ctx context.Context, args []string, in io.Reader, out, errw io.Writer) int {
	return commandtest.Run(ctx, Version, args, in, out, errw)
}
