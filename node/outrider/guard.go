package main

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/doctor"
	"outrider/node/fleet"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/home"
)

// newGuard makes the guard of the node on dir, without what it is to run here.
func newGuard(a *app, dir, file string, log *slog.Logger) *boot.Guard {
	g := &boot.Guard{
		Dir: dir, Version: a.version, Args: []string{"up", "--dir", dir}, Env: os.Environ(), Out: a.out, Err: a.err, Log: log,
		Busy:    func() bool { return home.Locked(dir) },
		Network: func() (identity.NetworkID, bool) { return home.NetworkOf(dir) },
	}
	g.Program, _ = os.Executable() // without it a trial cannot start, and says so
	if file != "" {
		g.Args = append(g.Args, "--config", file)
	}
	if a.json {
		g.Args = append(g.Args, "--json")
	}
	c := newClient(dir)
	g.Ask = func(ctx context.Context) (boot.Sign, error) {
		var p wire.Pulse
		_, err := c.call(ctx, http.MethodGet, "/v1/nodes/pulse", nil, &p)
		return boot.Sign(p), err
	}
	return g
}

// withPushed adds what an admin has pushed to the settings of a file. A node follows a
// trial only under the guard that can end it; other commands show what runs.
func withPushed(c config.Config, dir string, onTrial bool) config.Config {
	s, _ := boot.Load(dir) // the node says so when it starts
	setup := s.Proven
	if onTrial {
		setup = s.Setup()
	}
	c, _ = c.With(setup.Settings)
	return c
}

// loadConfig reads the settings of a file, or those in force in the node's folder.
func loadConfig(a *app, path string) (config.Config, string, error) {
	c, from, err := loadFile(a, path)
	if dir, noDir := a.dir(); err == nil && noDir == nil && path == "" {
		c = withPushed(c, dir, true)
	}
	return c, from, err
}

// expectedVersion is that which the node on dir should have.
func expectedVersion(dir, version string) string {
	s, _ := boot.Load(dir)
	if updated := s.Setup().Version(); note.Newer(updated, version) {
		return updated
	}
	return version
}

// newBox is what the node needs of this program to report and to follow orders.
func newBox(a *app, dir, file string, c config.Config, restart func()) fleet.Box {
	return fleet.Box{
		Restart: restart, Editor: newSettingsEditor(a, dir, file),
		File: func() (config.Config, error) {
			c, _, err := loadFile(a, file)
			return c, err
		},
		Examine: func(ctx context.Context) (out []note.Finding) {
			e := doctor.Env{Dir: dir, File: filepath.Join(dir, config.FileName), Config: c, Version: a.version, Folder: folderOf(dir), Running: runningNode(ctx, a, dir)}
			if _, _, err := loadFile(a, file); err != nil {
				e.Mistakes = mistakesOf(err)
			}
			for _, f := range doctor.Examine(ctx, e) {
				out = append(out, note.Finding{ID: f.ID, Fault: f.Severity == doctor.Fault, Sentence: f.Sentence, Cure: f.Cure})
			}
			return out
		},
	}
}
