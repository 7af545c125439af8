package boot

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"outrider/node/config"
	"outrider/node/fleet/note"
	"outrider/node/internal/base/sleep"
	"outrider/store/keep"
)

// stableAfter is how long a node must run for its start to be a success. It is longer
// than systemd's watchdog takes to end a node that hangs.
const stableAfter = 5 * time.Minute

// fallbackWatch is the trial period of a setup that replaces one that fails to start.
var fallbackWatch = time.Minute

// starts counts consecutive starts of the proven setup that did not become stable. It
// has its own file because the running node may write the state at any time.
type starts struct {
	Count      int    `json:"count"`
	AnsweredIn string `json:"answered_in,omitempty"` // the kernel's boot ID, if the last start answered a health check
}

func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, power cuts count as failures
	return string(bytes.TrimSpace(id))
}

func (g *Guard) startsPath() string { return filepath.Join(g.Dir, Folder, "starts") }

func (g *Guard) failedStarts() int {
	var s starts
	if raw, err := os.ReadFile(g.startsPath()); err != nil || json.Unmarshal(raw, &s) != nil {
		return 0
	}
	if s.AnsweredIn != "" && s.AnsweredIn != bootID() { // a working node lost power
		s.Count--
	}
	return max(0, s.Count)
}

// Unstable reports whether the start before the current one has failed, and the node has not yet
// run long enough to rule out a fallback.
func Unstable(dir string) bool { return (&Guard{Dir: dir}).failedStarts() > 1 }

func (g *Guard) saveStarts(s starts) {
	raw, err := json.Marshal(s)
	if s.Count == 0 {
		err = os.Remove(g.startsPath())
	} else if err == nil {
		err = keep.Replace(g.startsPath(), raw)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.Log.Error("cannot save the count of failed starts", "err", err)
	}
}

// runCounted runs the proven setup, and counts failed starts. It records the start as failed
// beforehand, since a failure may also kill this process.
func (g *Guard) runCounted(ctx context.Context, run func(context.Context) error) error {
	count := g.failedStarts() + 1
	begun := time.Now()
	answered := false
	g.saveStarts(starts{Count: count})
	running, ended := context.WithCancel(ctx)
	var observer sync.WaitGroup
	observer.Go(func() {
		for !answered {
			if !sleep.For(running, pollInterval) {
				return
			}
			_, err := g.ask(running, nil)
			answered = err == nil
		}
		g.saveStarts(starts{Count: count, AnsweredIn: bootID()})
		if sleep.For(running, stableAfter) {
			g.saveStarts(starts{})
		}
	})
	err := run(ctx)
	ended()
	observer.Wait()
	switch {
	case err == nil && (answered || time.Since(begun) < firstAnswer.least): // otherwise systemd gave up waiting
		g.saveStarts(starts{})
	case g.failedStarts() > 0:
		g.saveStarts(starts{Count: count}) // still a failure after a reboot
	}
	return err
}

// fallBack tries earlier setups, and keeps the first that works. If none does, the cause
// is not a remote change, and the proven setup stays.
func (g *Guard) fallBack(ctx context.Context, s *State) (over bool, err error) {
	g.Log.Warn("the node has failed to start repeatedly: trying earlier versions and settings")
	for _, setup := range s.fallbacks() {
		s.Begin(Trial{Setup: setup, Fallback: true, Why: note.FailedStarts, Watch: fallbackWatch, Within: firstAnswer.most})
		if over, err = g.runTrial(ctx, s); over || ctx.Err() != nil {
			return true, err
		}
	}
	g.saveStarts(starts{})
	return false, nil
}

// fallbacks lists the setups to try. Settings are given up last, because the node's links may
// depend on them.
func (s State) fallbacks() []Setup {
	ofCore := func(p config.Pushed) bool { return slices.Contains(config.CoreAccess(), p.Key) }
	earlier := slices.DeleteFunc(slices.Clone(s.Previous.Settings), ofCore) // replaced core credentials have been deleted
	for _, p := range s.Proven.Settings {
		if ofCore(p) {
			earlier = append(earlier, p)
		}
	}
	list := []Setup{s.Proven}
	for _, settings := range [][]config.Pushed{s.Proven.Settings, earlier, nil} {
		for _, next := range []Setup{s.Proven, s.Previous, {}} {
			next.Settings = settings
			if !slices.ContainsFunc(list, func(o Setup) bool { return bytes.Equal(o.Package, next.Package) && slices.Equal(o.Settings, settings) }) {
				list = append(list, next)
			}
		}
	}
	return list[1:]
}
