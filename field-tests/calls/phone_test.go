//go:build field

package calls

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
)

// Two phones at the page of a node elsewhere on the LAN. Their address changes
// in a call, as when somebody walks from one access point to another, with a
// gap in which they have none.
func TestC01PhoneComesBackFromAnotherNetwork(t *testing.T) {
	needWorld(t)
	backHome(t)
	dir, ctx := t.TempDir(), t.Context()
	there := filepath.Join(dir, "outrider")
	if err := os.WriteFile(there, fmt.Appendf(nil, "#!/bin/sh\nexec nsenter --net=%s %s \"$@\"\n", neighbourNet, shared.box.Bin), 0o755); err != nil {
		t.Fatal(err)
	}
	box := scenario.NewRig(t).Alone("bravo", there, neighbourIP, nil)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := box.Init(ctx)
	must(err)
	toml := filepath.Join(box.Dir, "outrider.toml")
	must(os.WriteFile(toml, []byte("[page]\nlisten = [\"127.0.0.1\", \"0.0.0.0\"]\n"), 0o640))
	must(errors.Join(box.CreateNetwork(ctx, "eagle"), box.HostUser(ctx, "alice"), box.HostUser(ctx, "bob"), box.Up(ctx)))
	t.Cleanup(func() {
		if err := box.Stop(); err != nil {
			t.Error(err)
		}
	})

	alice, bob := pair(t, options{url: "https://" + neighbourIP + ":7443/"})
	talking(alice, bob)
	heard(t, 50, alice, bob)
	must(ip("addr", "flush", "dev", "lan0"))
	<-time.After(5 * time.Second) // the way from one access point to the next
	must(ip("addr", "add", "10.8.0.77/24", "dev", "lan0"))
	back := time.Now()
	for _, p := range []*phone{alice, bob} {
		r, _ := p.report()
		wait.Until(t, p.name+" to hear again", func() bool {
			now, ok := p.report()
			if !ok {
				t.Fatalf("the call ended %v after the new address", time.Since(back))
			}
			return now.Opened > r.Opened+50 && now.Speaking && !now.Silent
		})
	}
	t.Logf("speech was back within %v of the new address", time.Since(back).Round(time.Second))
	hangUp(alice, bob)
}
