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

// Guarded is set in the environment of a node that a guard has started, to one of
// the two words.
const (
	Guarded = "OUTRIDER_GUARDED"
	OnTrial = "trial"
	Proven  = "proven"
)

// maxStarts is how often a trial is begun, or a proven setup may fail in a row. A program
// that takes the whole box down looks like a power cut.
const maxStarts = 3

// ErrBusy means that another process runs the node.
var ErrBusy = errors.New("another process runs this node")

// A Sign is the answer of a node.
type Sign struct {
	Version   string
	Contact   bool // with a neighbour or the core; on trial, one has acknowledged the test message
	NotStored bool // on trial, the test message is not in the store
}

// A Guard runs a node with what its folder says.
type Guard struct {
	Dir     string
	Version string // of the installed program
	Program string // its path
	Args    []string
	Env     []string // of a child
	Out     io.Writer
	Err     io.Writer
	Log     *slog.Logger

	// Here runs the installed node in this process. It returns nil when the node has
	// ended for a trial.
	Here func(context.Context) error
	// Ask asks the node through its socket, and Up is told of a child's first answer.
	Ask func(context.Context) (Sign, error)
	Up  func()
	// Become drops the rights that the owner of the folder has not: the owner can write
	// what is started from there.
	Become func() error
	// Busy reports whether a process has the folder.
	Busy func() bool
	// Network is the node's, if this version can read that.
	Network func() (identity.NetworkID, bool)

	trying atomic.Bool
	lock   *os.File
}

// Trying reports whether a trial is on. The guard then judges a silent node itself.
func (g *Guard) Trying() bool { return g.trying.Load() }

// Run runs the node until ctx ends or it fails outside a trial.
func (g *Guard) Run(ctx context.Context) error {
	defer func() { _ = g.lock.Close() }() // also if there is none
	for first := true; ctx.Err() == nil; first = false {
		s, err := Load(g.Dir)
		if err != nil {
			g.Log.Error("updates and remote settings are lost: starting the installed program with outrider.toml", "err", err)
		}
		if s.Trial == nil && !first {
			return nil // the node has ended by itself
		}
		if err := g.life(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// life starts the node, and again with the proven setup if a trial fails.
func (g *Guard) life(ctx context.Context, s State) error {
	if s.Trial == nil && s.Proven.Package == nil && len(s.Proven.Settings) == 0 {
		return g.Here(ctx)
	}
	if err := g.take(); err != nil {
		return err
	}
	if s.Trial != nil {
		if over, err := g.try(ctx, &s); over || ctx.Err() != nil {
			return err
		}
	}
	if g.failedStarts() >= maxStarts {
		if over, err := g.fallBack(ctx, &s); over {
			return err
		}
	}
	return g.counted(ctx, func(ctx context.Context) error { return g.runProven(ctx, s) })
}

func (g *Guard) runProven(ctx context.Context, s State) error {
	path, version, why := g.choose(s.Proven)
	if why != "" {
		g.Log.Warn("the installed program runs in place of the update", "why", why, "version", g.Version)
		s.Proven.Package, s.Proven.Root, s.Previous.Package, s.Previous.Root = nil, nil, nil, nil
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

// try carries a trial out. Unless it fails, the node then runs to its end.
func (g *Guard) try(ctx context.Context, s *State) (over bool, err error) {
	g.trying.Store(true)
	defer g.trying.Store(false)
	t := s.Trial
	path, version, why := g.choose(t.Setup)
	if why != "" && (!t.Update || t.Rollback) { // these work with the installed program as well
		t.Package, t.Root, why = nil, nil, ""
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
		if ctx.Err() != nil { // who stops the node in good order says nothing against the trial
			t.Starts--
			g.save(*s)
			return true, c.wait(ctx)
		}
	}
	if why != "" {
		g.Log.Warn("rolling back to the previous version and settings", "why", why, "update", t.Update)
		if c != nil {
			c.stop()
		}
	}
	if why == "" {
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

// save does not keep a node from running: what is not saved is tried again at the
// next start.
func (g *Guard) save(s State) {
	if err := s.Save(g.Dir); err != nil {
		g.Log.Error("cannot save the boot state", "err", err)
	}
}

// choose returns the program of a setup, or the installed one and why.
func (g *Guard) choose(s Setup) (path, version, why string) {
	if s.Package == nil {
		return g.Program, g.Version, ""
	}
	version, p, err := s.program()
	if err == nil && !note.Newer(version, g.Version) {
		return g.Program, g.Version, note.NotNewer
	}
	if err == nil {
		err = errors.Join(g.ours(s.Root), Check(g.Dir, p))
	}
	if err != nil {
		g.Log.Error("an update is not started", "err", err)
		return g.Program, g.Version, note.Damaged
	}
	_ = os.Chmod(Path(g.Dir, p), 0o700) // a copy of the folder may have lost the mode; the start tells if it matters
	return Path(g.Dir, p), version, ""
}

func (g *Guard) ours(record []byte) error {
	root, err := identity.ParseRoot(record)
	if err != nil {
		return err
	}
	if id, known := g.Network(); known && id != root.ID() {
		return identity.ErrForeign
	}
	return nil
}

// take keeps other guards out. A node that cannot start because another one runs
// would be held against its trial.
func (g *Guard) take() error {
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
