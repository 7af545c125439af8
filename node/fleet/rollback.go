package fleet

import (
	"context"
	"slices"

	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/internal/base/space"
)

// Undo stops the rollout, and orders nodes that run a version to return to their previous one.
func (is *issuer) Undo(ctx context.Context, q wire.NodesCall) error {
	return is.issue(ctx, q, note.Word, func(o *note.Order) (err error) {
		if o.Nodes, err = is.ledger.findAll(q.Nodes); err != nil {
			return err
		}
		if !is.ledger.knowsVersion(q.Version) || q.Version == "" {
			return notFound("no node is known to run that version; `outrider node list` shows the versions")
		}
		o.Version = q.Version
		return nil
	})
}

// rollBack returns the trial for an order to leave the running version. Nodes do not take
// turns, because the previous version has already passed a trial.
func (u *updater) rollBack(ctx context.Context, undo note.Order, s boot.State) *boot.Trial {
	to := boot.Setup{Settings: s.Proven.Settings}
	if pack, err := note.ReadOrder(u.env.Roster.Root(), s.Previous.Package); err == nil && !u.env.removed(pack) {
		to.Package, to.Root = s.Previous.Package, s.Previous.Root
	}
	t := u.trial(ctx, undo, to)
	t.Rollback = true
	return t
}

// undoProgress returns a node's progress with a rollback, or nil if the rollback does not
// concern it. The node reports the outcome of the previous version's trial.
func undoProgress(r note.Report, undo note.Order) *wire.Progress {
	switch o := r.Update; {
	case !undo.Means(r.Node):
	case o.Order == undo.Number && o.State == note.Done:
		return &wire.Progress{State: note.Back, Why: note.Undone}
	case o.Order == undo.Number && o.State == note.Trying:
		return &wire.Progress{State: note.Trying}
	case o.Order == undo.Number:
		return &wire.Progress{State: note.Refused, Why: o.Why}
	case r.Version == undo.Version, o.State == note.Ready, o.State == note.Trying:
		return &wire.Progress{State: sent}
	}
	return nil
}

// releaseFloor gives up a remotely raised store.free_floor_mb once the disk has filled to that
// floor. Otherwise the node could not store the order that lowers it.
func (u *updater) releaseFloor(s boot.State) *boot.Trial {
	setup := s.Proven
	setup.Settings = slices.DeleteFunc(slices.Clone(setup.Settings), func(p config.Pushed) bool { return p.Key == "store.free_floor_mb" })
	if len(setup.Settings) == len(s.Proven.Settings) {
		return nil
	}
	free, err := space.On(u.env.Home.Place(), 0).Free()
	if err != nil || free >= u.env.Settings.FreeFloor() {
		return nil
	}
	if file, err := u.env.File(); err != nil || free < file.FreeFloor() {
		return nil
	}
	return &boot.Trial{Setup: setup, Fallback: true, Why: note.CannotStore}
}

// closesWebApp reports whether settings take the web app off the network.
func (u *updater) closesWebApp(file config.Config, settings []config.Pushed) bool {
	open := func(c config.Config) bool {
		return slices.ContainsFunc(c.Page.Listeners(), func(l config.PageListener) bool { return l.TLS })
	}
	after, _ := file.With(settings)
	return open(u.env.Settings) && !open(after)
}

// knowsVersion reports whether a node or the newest package has a version.
func (lg *ledger) knowsVersion(version string) bool {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	known := lg.env.Version == version || lg.orders[slot{kind: note.Package}].Version == version
	for _, r := range lg.reports {
		known = known || r.Version == version
	}
	return known
}
