package nodecmd

import (
	"context"
	"log/slog"
	"net/http"
	"os"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/doctor"
	"outrider/node/fleet"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/home"
	"outrider/node/internal/admin/hosthelper"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
)

// newSupervisor returns the supervisor of the node whose data directory is dir. The supervisor
// runs each update for a trial period, and rolls it back if it fails. The caller must still
// supply the function that runs the node in this process. settingsFile is empty unless one was
// given.
func newSupervisor(a *cli.App, dir, settingsFile string, log *slog.Logger) *boot.Guard {
	g := &boot.Guard{
		Dir: dir, Version: a.Version, Args: upArgs(a, dir, settingsFile), Env: os.Environ(), Out: a.Out, Err: a.Err, Log: log,
		Busy:    func() bool { return home.Locked(dir) },
		Network: func() (identity.NetworkID, bool) { return home.NetworkOf(dir) },
	}
	g.Program, _ = os.Executable() // on failure, a trial reports that it cannot start
	c := cli.NewClient(dir)
	g.Ask = func(ctx context.Context) (boot.Sign, error) {
		var p wire.Pulse
		_, err := c.Call(ctx, http.MethodGet, "/v1/nodes/pulse", nil, &p)
		return boot.Sign(p), err
	}
	return g
}

// upArgs returns the arguments that start this node again, also under another account.
func upArgs(a *cli.App, dir, settingsFile string) []string {
	args := []string{"up", "--dir", dir}
	if settingsFile != "" {
		args = append(args, "--config", settingsFile)
	}
	if a.JSON {
		args = append(args, "--json")
	}
	return args
}

// expectedVersion returns the version that the node in dir should run: that of an installed
// update, if it is newer than ownVersion, and otherwise ownVersion.
func expectedVersion(dir, ownVersion string) string {
	s, _ := boot.Load(dir)
	if updated := s.Setup().Version(); note.Newer(updated, ownVersion) {
		return updated
	}
	return ownVersion
}

// newBox returns the hooks (a fleet.Box) through which the node restarts, reads and edits its
// settings, and runs the checks of "outrider doctor". The node needs them to report to admins
// and to follow their orders.
func newBox(a *cli.App, dir, file string, c config.Config, restart func()) fleet.Box {
	return fleet.Box{
		Restart: restart, Editor: provision.NewSettingsEditor(a, dir, file), HostHelper: a.Env(hosthelper.SocketVariable),
		File: func() (config.Config, error) {
			c, _, err := datadir.LoadSettingsFile(a, file)
			return c, err
		},
		Examine: func(ctx context.Context) (out []note.Finding) {
			e := doctor.Env{Dir: dir, File: layout.Path(dir, config.FileName), Config: c, Version: a.Version, Folder: inspectDataDir(dir), Running: runningNode(ctx, a, dir)}
			if _, _, err := datadir.LoadSettingsFile(a, file); err != nil {
				e.Mistakes = settingsErrors(err)
			}
			for _, f := range doctor.ForAdmins(doctor.Examine(ctx, e)) {
				out = append(out, note.Finding{ID: f.ID, Fault: f.Severity == doctor.Fault, Sentence: f.Sentence, Cure: f.Cure})
			}
			return out
		},
	}
}
