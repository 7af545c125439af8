package boot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
	"outrider/store/keep"
)

// Guarded is the environment variable that a Guard sets for its child, to OnTrial or Proven.
const (
	Guarded = "OUTRIDER_GUARDED"
	OnTrial = "trial"
	Proven  = "proven"
)

// maxStarts is how often a trial is begun, and how often in a row a proven setup may fail. A
// limit is needed because a program that crashes the whole machine looks like a power cut.
const maxStarts = 3

// ErrBusy means that another process runs the node.
var ErrBusy = errors.New("another process runs this node")

// A Sign is a node's answer to the supervisor's health check.
type Sign struct {
	Version     string
	Contact     bool // with a neighbour or the core; on trial, one of them has acknowledged the test message
	NotStored   bool // on trial, the test message is not in the store
	DiskFailing bool // a disk error has stopped the store; the node restarts by itself
}

// A Guard is the supervisor. It runs a node with the program and settings that the State in its
// data directory names.
type Guard struct {
	Dir     string
	Version string // of the installed program
	Program string // the installed program's path
	Args    []string
	Env     []string // the environment for a child
	Out     io.Writer
	Err     io.Writer
	Log     *slog.Logger

	// Here runs the installed program's node in this process. It returns nil when the node has
	// stopped for a trial.
	Here func(context.Context) error
	// Ask queries the node through its socket. Up is called at a child's first answer.
	Ask func(context.Context) (Sign, error)
	Up  func()
	// Become drops all privileges that the data directory's owner lacks, because that owner can
	// write the programs that are started from there.
	Become func() error
	// Busy reports whether another process uses the data directory.
	Busy func() bool
	// Network returns the node's network, if this version can read it.
	Network func() (identity.NetworkID, bool)

	trying atomic.Bool
	lock   *os.File
}

// Trying reports whether a trial is in progress. The Guard then deals with a silent node itself.
func (g *Guard) Trying() bool { return g.trying.Load() }

// Run runs the node until ctx ends or it fails outside a trial.
func (g *Guard) Run(ctx context.Context) error {
	defer func() { _ = g.lock.Close() }() // harmless if lock is nil
	for first := true; ctx.Err() == nil; first = false {
		s, err := Load(g.Dir)
		if err != nil {
			g.Log.Error("updates and remote settings are lost: starting the installed program with outrider.toml", "err", err)
		}
		if s.Trial == nil && !first {
			return nil // the node has stopped, and not for a trial
		}
		if err := g.runOnce(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// runOnce starts the node. If a trial fails, it starts the node again with the proven setup.
func (g *Guard) runOnce(ctx context.Context, s State) error {
	if s.Trial == nil && s.Proven.Package == nil && len(s.Proven.Settings) == 0 {
		return g.Here(ctx)
	}
	if err := g.lockDir(); err != nil {
		return err
	}
	if g.awaitDisk(ctx) && ctx.Err() != nil {
		return nil
	}
	if s.Trial != nil {
		if over, err := g.runTrial(ctx, &s); over || ctx.Err() != nil {
			return err
		}
	}
	if g.failedStarts() >= maxStarts {
		if over, err := g.fallBack(ctx, &s); over {
			return err
		}
	}
	return g.runCounted(ctx, func(ctx context.Context) error { return g.runProven(ctx, s) })
}

func (g *Guard) runProven(ctx context.Context, s State) error {
	path, version, why := g.choose(s.Proven)
	if why != "" {
		g.Log.Warn("the installed program runs in place of the update", "why", why, "version", g.Version)
		s.Proven.Package = nil
		s.Proven.Root = nil
		s.Previous.Package = nil
		s.Previous.Root = nil
		if why == note.Damaged {
			s.Update.State, s.Update.Why = note.Back, why
		}
		g.save(s)
	}
	if s.Proven.Package == nil {
		return g.Here(ctx)
	}
	c, err := g.start(path, Proven)
	if err != nil {
		g.Log.Error("the installed program runs: the update cannot be started", "err", err)
		return g.Here(ctx)
	}
	if g.watch(ctx, c, version, nil) == note.Silent {
		c.stop()
		return errors.New("the node did not answer after its start")
	}
	return c.wait(ctx)
}

// runTrial carries out a trial. Unless the trial fails, the node then runs until it exits, and
// over is true.
func (g *Guard) runTrial(ctx context.Context, s *State) (over bool, err error) {
	g.trying.Store(true)
	defer g.trying.Store(false)
	t := s.Trial
	path, version, why := g.choose(t.Setup)
	if why != "" && (!t.Update || t.Rollback) { // settings and rollbacks also work with the installed program
		t.Package = nil
		t.Root = nil
		why = ""
	}
	if why == "" && t.Starts >= maxStarts {
		why = note.Interrupted
	}
	var c *child
	if why == "" {
		t.Starts++
		if err = s.Save(g.Dir); err == nil {
			c, err = g.start(path, OnTrial)
		}
		if err != nil {
			g.Log.Error("cannot start the trial period", "err", err)
			why = note.CannotStart
		}
	}
	if c != nil {
		g.Log.Info("trial begins", "version", version, "update", t.Update)
		why = g.watch(ctx, c, version, t)
		if ctx.Err() != nil { // a clean stop does not count against the trial
			t.Starts--
			g.save(*s)
			return true, c.wait(ctx)
		}
	}
	if why != "" {
		diskFailed := g.awaitDisk(ctx) || isDiskError(err)
		if c != nil {
			c.stop()
		}
		if diskFailed && ctx.Err() != nil {
			return true, nil
		}
		if diskFailed && t.Starts < maxStarts {
			return g.runTrial(ctx, s) // as after a power cut
		}
		g.Log.Warn("rolling back to the previous version and settings", "why", why, "update", t.Update)
	} else {
		g.saveStarts(starts{})
	}
	s.end(why)
	g.save(*s)
	if why != "" {
		return false, nil
	}
	g.Log.Info("trial passed", "version", version, "update", t.Update)
	g.trying.Store(false)
	return true, c.wait(ctx)
}

// save stores s, and only logs a failure, which must not keep the node from running. An unsaved
// step is repeated at the next start.
func (g *Guard) save(s State) {
	if err := s.Save(g.Dir); err != nil {
		g.Log.Error("cannot save the boot state", "err", err)
	}
}

// choose returns a setup's program. If that cannot be used, it returns the installed program
// and the reason.
func (g *Guard) choose(s Setup) (path, version, why string) {
	if s.Package == nil {
		return g.Program, g.Version, ""
	}
	version, p, err := s.program()
	if err == nil && !note.Newer(version, g.Version) {
		return g.Program, g.Version, note.NotNewer
	}
	if err == nil {
		err = errors.Join(g.checkNetwork(s.Root), Check(g.Dir, p))
	}
	if err != nil {
		g.Log.Error("an update is not started", "err", err)
		return g.Program, g.Version, note.Damaged
	}
	_ = os.Chmod(Path(g.Dir, p), 0o700) // a copy may have lost the mode; if this fails and matters, the start fails
	return Path(g.Dir, p), version, ""
}

// checkNetwork checks that a root record is that of the node's network.
func (g *Guard) checkNetwork(record []byte) error {
	root, err := identity.ParseRoot(record)
	if err != nil {
		return err
	}
	if id, known := g.Network(); known && id != root.ID() {
		return identity.ErrForeign
	}
	return nil
}

// lockDir keeps other supervisors out, and returns ErrBusy if the node is already running.
// Otherwise a start that failed for that reason would count against the trial.
func (g *Guard) lockDir() error {
	if g.lock == nil {
		if err := g.Become(); err != nil {
			return err
		}
		f, err := os.Open(filepath.Join(g.Dir, Folder))
		if err != nil {
			return fmt.Errorf("boot: %w", err)
		}
		g.lock = f
		if errors.Is(keep.Lock(f, keep.Try), keep.ErrLocked) {
			return ErrBusy
		}
	}
	if g.Busy() {
		return ErrBusy
	}
	return nil
}
