package fleet

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/fleet/note"
)

// firstReportWait is how long after signing a whole program is held back for a node that has
// never reported, and whose version is therefore unknown.
const firstReportWait = time.Hour

// heldAtFirst reports whether a file of a package is a program that has a delta. Relays would
// carry it even if nobody wanted it, so the signing node pauses its transfer until a node needs it.
func heldAtFirst(pack note.Order, file note.Program) bool {
	return slices.Contains(pack.Programs, file) && slices.ContainsFunc(pack.Deltas, func(d note.Delta) bool { return d.File.Arch == file.Arch })
}

// holdsBack reports whether this node has paused the transfer of a package's program.
func (e *env) holdsBack(pack note.Order, p note.Program) bool {
	return heldAtFirst(pack, p) && e.Agent.Transfer(p.Root).Rule.State == steer.Paused
}

// needsWhole reports whether a node needs a package's whole program for an architecture. r is
// the node's last report, and zero if there is none.
func needsWhole(r note.Report, pack note.Order, arch string, now time.Time) bool {
	switch {
	case r.Number == 0:
		return now.Sub(time.Unix(pack.Made, 0)).Abs() >= firstReportWait
	case r.Arch != arch, !note.Newer(pack.Version, r.Version):
		return false
	}
	_, hasDelta := pack.Delta(arch, r.Version)
	return !hasDelta || !r.AppliesDeltas || r.NeedsWhole == pack.Number
}

// releasePrograms resumes the transfer of the held programs that some node needs.
func (u *updater) releasePrograms(ctx context.Context, pack note.Order) {
	for _, p := range pack.Programs {
		needs := func(r note.Report) bool { return needsWhole(r, pack, p.Arch, u.env.Clock.Now()) }
		if !u.env.holdsBack(pack, p) || !slices.ContainsFunc(u.ledger.Reports(), needs) {
			continue
		}
		if err := u.env.Agent.Steer(ctx, p.Root, steer.Change{State: new(steer.Going)}); err != nil {
			u.env.Log.Warn("the whole binary of an update is delayed", "err", err)
			continue
		}
		u.env.Log.Info("sending the whole binary of an update: a node has no usable delta, or has never reported", "arch", p.Arch)
		u.env.Wake()
	}
}

// askForVersions requests reports if some node has never sent one. A node of release 2 or 3
// does not say by itself that it needs the whole program.
func (is *issuer) askForVersions(ctx context.Context, adminPassword string) {
	unknown := slices.ContainsFunc(is.ledger.Reports(), func(r note.Report) bool { return r.Number == 0 })
	if !unknown || is.ledger.reportsWanted() {
		return
	}
	if err := is.Ask(ctx, wire.NodesCall{AdminPassword: adminPassword}); err != nil {
		is.env.Log.Warn("cannot ask the nodes for their versions", "err", err)
	}
}

// markHeld marks the programs of a view that this node holds back.
func (e *env) markHeld(view *wire.Update, pack note.Order) {
	for i, shown := range view.Programs {
		p, _ := pack.Program(shown.Arch)
		view.Programs[i].Held = e.holdsBack(pack, p)
	}
}
